//! Ends the turns of a node: after each input, or in a world with long turns after a random number of them.

use std::time::Duration;

use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::selection::Progress;
use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::pool::machine::{DriverTables, Machine};
use crate::sim::network::event_queue::NodeInput;
use crate::sim::network::fabric::Fabric;
use crate::sim::network::ports::HostId;
use crate::sim::node::publications::SimQueues;
use crate::sim::node::watches::lend_watches;
use crate::sim::node::{LATENESS, SimNode};

/// The limits of a turn's inputs, of which each turn draws one. The last is that of the runtime.
const TURN_LENGTHS: [usize; 4] = [1, 2, 8, 64];

/// With [long turns](crate::sim::World::set_long_turns), a turn waits at most this long for further inputs.
pub const TURN_TIME_MAX: Duration = Duration::from_micros(100);

#[derive(Debug)]
pub(super) struct Turn {
    rng: Rng,
    /// When the open turn ends at the latest, and how many more inputs it may have.
    open: Option<(Time, usize)>,
    /// If false, the machine's events lag behind its member list.
    pub(super) is_drained: bool,
}

impl Turn {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: Rng::from_seed(seed), open: None, is_drained: true }
    }
}

struct Tables<'a> {
    fabric: &'a mut Fabric,
    node: HostId,
    life: u32,
    subscriptions: &'a SimQueues,
}

impl DriverTables for Tables<'_> {
    fn with_watches(&mut self, work: &mut dyn FnMut(&mut WatchTable, Watcher)) {
        lend_watches(self.fabric, self.node, self.life, work);
    }

    fn progress(&self, id: SubscriptionId) -> Progress {
        self.subscriptions.progress(id)
    }
}

impl SimNode {
    /// Drains the machine after an input, and ends the turn unless that may have another one.
    pub(super) fn end_input(&mut self, fabric: &mut Fabric) {
        if self.prolong_turn(fabric) { self.drain(fabric) } else { self.end_turn(fabric) }
    }

    /// Counts an input, and returns whether the turn may have another one.
    pub(super) fn prolong_turn(&mut self, fabric: &mut Fabric) -> bool {
        // A command for a paused node takes effect at once.
        if !fabric.has_long_turns || self.is_paused() {
            return false;
        }
        let Turn { rng, open, .. } = &mut self.turn;
        let (_, inputs_left) = open.get_or_insert_with(|| {
            let further_inputs = TURN_LENGTHS[rng.below(TURN_LENGTHS.len())] - 1;
            let end = fabric.now + rng.up_to(TURN_TIME_MAX);
            if further_inputs > 0 {
                fabric.schedule_at(end, self.id, NodeInput::EndOfTurn);
            }
            (end, further_inputs)
        });
        if *inputs_left == 0 {
            return false;
        }
        *inputs_left -= 1;
        true
    }

    /// Ends the turn if its time is up. The event may be that of an earlier turn.
    pub(super) fn end_open_turn(&mut self, fabric: &mut Fabric) {
        if self.turn.open.is_some_and(|(end, _)| end <= fabric.now) {
            self.end_turn(fabric);
        }
    }

    /// Lets the machine finish its work, and then sets the timer.
    pub(crate) fn end_turn(&mut self, fabric: &mut Fabric) {
        self.turn.open = None;
        loop {
            self.drain(fabric);
            let Some(machine) = &mut self.machine else { return };
            let now = fabric.now;
            let subscriptions = &self.calls.subscriptions;
            if !machine.end_turn(now, &mut Tables { fabric, node: self.id, life: self.life, subscriptions }) {
                break;
            }
        }
        let due = self.machine().and_then(Machine::poll_timeout);
        if due != self.timer.map(|(due, _)| due) && !self.is_paused() {
            self.timer = due.map(|due| (due, fabric.now.max(due + self.lateness.up_to(LATENESS))));
            if let Some((_, fires)) = self.timer {
                fabric.schedule_at(fires, self.id, NodeInput::Timer);
            }
        }
    }

    fn drain(&mut self, fabric: &mut Fabric) {
        self.turn.is_drained = true;
        loop {
            self.transmit(fabric);
            let Some(action) = self.machine_mut().and_then(Machine::poll_action) else {
                return self.release_map_events(fabric);
            };
            self.act(fabric, action);
        }
    }
}
