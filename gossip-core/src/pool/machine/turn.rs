//! The order of the parts: what they do after each input, and what they leave to the end of the driver's turn.

use crate::base::time::Time;
use crate::pool::api::action::{Action, Notice};
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::selection::Progress;
use crate::pool::machine::Machine;
use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::pool::parts::links::Links;

/// What a machine borrows from its driver at the end of a turn, because other pools or threads use it too.
pub trait DriverTables {
    /// Runs `work` with the node's table of watches and this pool's number in it. Then passes on the table's signals.
    fn with_watches(&mut self, work: &mut dyn FnMut(&mut WatchTable, Watcher));

    /// How far the program has read a subscription.
    fn progress(&self, id: SubscriptionId) -> Progress;

    /// Whether the driver has performed all earlier actions on the queues of subscriptions. Publications wait until then.
    fn can_fill_queues(&self) -> bool {
        true
    }
}

/// How far the pool is from its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Running,
    Stopping,
    Stopped,
}

impl Machine {
    /// Does one step of the work that the inputs of a turn have left, and returns false if there is none. The calls,
    /// results and publications of one turn thus share frames. Drain the machine before each call.
    ///
    /// Each step may give work to an earlier one, so the next call begins with the first again.
    pub fn end_turn(&mut self, now: Time, tables: &mut dyn DriverTables) -> bool {
        self.flush_publications(now, tables)
            || self.flush_links(now)
            || self.retry_broadcasts(now)
            || self.serve_crashes(now, tables)
            || self.ask_driver(now)
            || self.close_links()
            // The last call of `poll_action` may have caused a datagram.
            || self.has_datagrams()
    }

    /// The pool is about to end. In its last turn, it confirms the results that it has received, and refuses queued requests.
    pub fn stop(&mut self) {
        self.stage = Stage::Stopping;
    }

    /// Links are closed last, so that they still carry what this turn has produced.
    fn close_links(&mut self) -> bool {
        if self.stage != Stage::Stopping {
            return false;
        }
        self.stage = Stage::Stopped;
        self.with_links(Links::on_stop);
        true
    }

    /// Queues the next action for the driver's files or its other pools, or returns false.
    fn ask_driver(&mut self, now: Time) -> bool {
        let action = if let Some(change) = self.participant.to_save.take() {
            Action::SaveKeys(Box::new(change))
        } else if self.poll_lockout(now) {
            Action::ReadKeys
        } else if let Some(host) = self.rejoin.take_hidden_host() {
            Action::FindWorkers(host)
        } else if let Some(name) = self.rejoin.take_forgotten(&self.context) {
            Action::Forget(name)
        } else if let Some(action) = self.map_file_action(now) {
            Action::MapFile(action)
        } else {
            return false;
        };
        self.later_actions.push_back(action);
        true
    }

    /// The next thing for the driver to do.
    pub fn poll_action(&mut self) -> Option<Action> {
        loop {
            self.advance_parts();
            if self.has_queued_actions()
                && let Some(action) = self.next_queued_action()
            {
                match action {
                    Action::Done { id, .. } if self.unawaited_join == Some(id) => continue,
                    // Another part may have closed a connection on which only a hello has arrived.
                    Action::Drop { id } => {
                        self.with_links(|links, context| links.on_end(context, id, None));
                        self.tunnels.on_end(&mut self.context, id);
                    }
                    _ => {}
                }
                return Some(action);
            }
            if let Some(action) = self.later_actions.pop_front() {
                return Some(action);
            }
            if self.take_broadcast_room() {
                return Some(Action::Tell(Notice::BroadcastRoom));
            }
            if let Some((id, input)) = self.tunnels.poll_input() {
                return Some(Action::Link { id, input });
            }
            if !self.links.has_actions() {
                return None;
            }
            let action = self.links.poll_action(&mut self.context)?;
            if let Some(action) = self.route_link_action(action) {
                return Some(action);
            }
        }
    }

    fn has_queued_actions(&self) -> bool {
        self.context.waiting() > 0 || self.crashes.as_ref().is_some_and(|crashes| crashes.delays_joins())
    }

    fn next_queued_action(&mut self) -> Option<Action> {
        match &mut self.crashes {
            Some(crashes) => crashes.poll_action(&mut self.context),
            None => self.context.poll_action(),
        }
    }

    /// Lets the parts react to what the latest input has changed. It runs before every action, so each step begins with
    /// an inlined check for work.
    fn advance_parts(&mut self) {
        self.route_effects();
        self.serve_rejoin();
        self.serve_map();
        self.serve_roll();
        self.check_readiness();
        self.note_served();
        self.update_map_access();
        self.end_leaves();
        self.serve_roll();
        self.announce_topics();
        self.route_effects();
        self.notify_of_servers();
        self.update_listing();
        if self.generation != self.context.layers.generation() {
            self.follow_layers();
        }
    }

    /// The keys or the labels have changed. A connection keeps those with which it began.
    #[cold]
    fn follow_layers(&mut self) {
        self.generation = self.context.layers.generation();
        self.sending.close_idle(&mut self.context, None);
        self.receiving.close_idle(&mut self.context);
        self.with_links(Links::on_layers_changed);
        self.tunnels.on_layers_changed(&mut self.context);
        self.services.wake();
        self.announce_topics();
    }
}
