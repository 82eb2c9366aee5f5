//! Guests: applications that the scenario runs itself, such as those in another language.
//!
//! The events of a guest ([`Script::guest`]) are queued, and [`World::run_some`] stops until [`World::hear`] has
//! returned them all. In between, the guest can run any command.
//! A [`quiet`](World::quiet) world reports failures as [`Failure`] values.

use std::panic::{self, AssertUnwindSafe};
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::ids::{AskId, TaskId};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::kinds::EventKinds;
use crate::pool::api::action::{Asks, Reply};
use crate::pool::api::check::CheckedPool;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Machine;
pub use crate::sim::app::GuestEvent;
use crate::sim::app::Script;
use crate::sim::network::event_queue::{NodeInput, NodeReply};
use crate::sim::network::ports::HostId;
pub use crate::sim::report::Failure;
use crate::sim::world::World;

impl World {
    /// Starts a node with a guest that answers the questions in `asks`.
    pub fn spawn_guest(&mut self, name: NodeName, pool: CheckedPool, asks: Asks) -> HostId {
        self.add(None, Some(name), pool, Script { guest: Some(asks), ..Script::default() })
    }

    /// Sets the questions that the guest of `node` answers, from the node's next start on.
    pub fn set_asks(&mut self, node: HostId, asks: Asks) {
        self.nodes[node.index()].script.guest = Some(asks);
    }

    /// Selects the events that the guest of `node` receives. The default is [`EventKinds::ALL`].
    pub fn set_wants(&mut self, node: HostId, wants: EventKinds) {
        self.nodes[node.index()].wants = wants;
    }

    /// Runs until `end`, but stops when an event is queued for a guest, or after `events` events. Returns whether `end`
    /// was reached.
    pub fn run_some(&mut self, end: Time, events: usize) -> bool {
        for _ in 0..events {
            if !self.fabric.guest_events.is_empty() {
                return false;
            }
            if !self.step(end) {
                self.fabric.now = end.max(self.fabric.now);
                self.check_endings();
                return true;
            }
        }
        false
    }

    /// Removes and returns the oldest event that is queued for a guest.
    pub fn hear(&mut self) -> Option<GuestEvent> {
        self.fabric.guest_events.pop_front()
    }

    /// Answers a question at once. The answer is ignored if it is too late, or if the node has restarted since `life`.
    pub fn reply(&mut self, node: HostId, life: u32, ask: AskId, reply: Reply) {
        let answer = NodeReply::Reply(ask, reply);
        self.fabric.schedule_at(self.fabric.now, node, NodeInput::Answer { life, answer });
    }

    /// Answers a question with a refusal. A node whose join is refused gets the `reason`.
    pub fn refuse(&mut self, node: HostId, life: u32, ask: AskId, reason: &str) {
        let answer = NodeReply::Refusal(ask, reason.to_owned());
        self.fabric.schedule_at(self.fabric.now, node, NodeInput::Answer { life, answer });
    }

    /// Queues a [`GuestEvent::Alarm`] with this number after `delay`.
    pub fn alarm(&mut self, delay: Duration, number: u64) {
        self.after(delay, move |world| world.fabric.guest_events.push_back(GuestEvent::Alarm(number)));
    }

    /// Begins a command that completes later, or returns why it was refused.
    pub fn begin(
        &mut self,
        node: HostId,
        run: impl FnOnce(&mut Machine, Time) -> Result<TaskId, CommandError>,
    ) -> Result<TaskId, CommandError> {
        let result = self.nodes[node.index()].begin(&mut self.fabric, None, run);
        self.inspect(node);
        result
    }

    /// Sends a message in a datagram to any address.
    pub fn send_to(&mut self, from: HostId, to: &Target, message: &[u8]) -> Result<(), CommandError> {
        let longest = &mut self.nodes[from.index()].longest_sent;
        *longest = message.len().max(*longest);
        self.command(from, |machine, _| machine.send(to, message))
    }

    /// Makes failures unwind as values for [`Failure::catch`], without printing them.
    #[must_use]
    pub fn quiet(mut self) -> Self {
        self.quiet = true;
        self
    }
}

impl Failure {
    /// Runs a part of a scenario in a [`quiet`](World::quiet) world, and returns its failure. Other panics are not
    /// caught.
    pub fn catch<T>(run: impl FnOnce() -> T) -> Result<T, Self> {
        // After a failure the world is only read, so unwinding can't lead to further harm.
        panic::catch_unwind(AssertUnwindSafe(run)).map_err(|payload| match payload.downcast::<Self>() {
            Ok(failure) => *failure,
            Err(payload) => panic::resume_unwind(payload),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::action::Notice;
    use crate::pool::api::config::PoolConfig;
    use crate::swim::node::State;

    fn guests(seed: u64, asks: Asks) -> (World, [HostId; 2]) {
        let mut world = World::new(seed);
        let pool = PoolConfig::local(1).check().unwrap();
        let nodes = ["a", "b"].map(|name| world.spawn_guest(name.into(), pool.clone(), asks));
        (world, nodes)
    }

    #[test]
    fn time_does_not_advance_while_a_guest_has_queued_events() {
        let (mut world, [a, b]) = guests(1, Asks::default());
        world.join(a, b);
        let end = Time::ZERO + Duration::from_secs(2);
        let mut joined = 0;

        while !world.run_some(end, 1000) {
            let before = world.now();
            assert!(!world.run_some(end, 1000) || world.fabric.guest_events.is_empty());
            while let Some(guest_events) = world.hear() {
                assert_eq!(world.now(), before);
                joined +=
                    usize::from(matches!(guest_events, GuestEvent::Told { notice: Notice::Joined(_), .. }));
            }
        }

        assert_eq!((joined, world.now()), (4, end));
        assert!(world.agreed());
    }

    #[test]
    fn a_guest_is_asked_and_its_answer_counts() {
        for (reply, state) in [(Reply::Admit, Some(State::Alive)), (Reply::Refuse, None)] {
            let (mut world, [a, b]) = guests(2, Asks { admit_merge: true, ..Asks::default() });
            world.join(a, b);
            let mut asked = 0;

            while !world.run_some(Time::ZERO + Duration::from_secs(1), 1000) {
                if let Some(GuestEvent::Asked { host: node, life, ask, .. }) = world.hear() {
                    asked += 1;
                    world.reply(node, life, ask, reply.clone());
                }
            }

            assert!(asked > 0);
            assert_eq!(world.state(b, a), state);
        }
    }

    #[test]
    fn alarms_go_off_in_order_and_on_time() {
        let (mut world, _) = guests(3, Asks::default());
        for (millis, number) in [(20, 1), (10, 2), (20, 3)] {
            world.alarm(Duration::from_millis(millis), number);
        }
        let mut rung = Vec::new();

        while !world.run_some(Time::ZERO + Duration::from_millis(30), 1000) {
            if let Some(GuestEvent::Alarm(number)) = world.hear() {
                rung.push((world.now().as_nanos() / 1_000_000, number));
            }
        }

        assert_eq!(rung, [(10, 2), (20, 1), (20, 3)]);
    }

    #[test]
    fn a_failure_is_a_value_with_seed_and_time() {
        let (world, [a, _]) = guests(4, Asks::default());
        let mut world = world.quiet();

        let failure = Failure::catch(|| {
            world.nodes[a.index()].fail_invariant("made up".to_owned());
            world.inspect(a);
        });

        let what = "a: made up".to_owned();
        assert_eq!(failure, Err(Failure { seed: 4, at: Time::ZERO, what }));
    }
}
