//! Sends the datagrams of a node's machine, and performs its actions.

use std::sync::Arc;

use crate::base::ids::AskId;
use crate::base::time::Time;
use crate::pool::api::action::{Action, Notice, Question};
use crate::pool::api::map::{MapChange, MapView};
use crate::pool::api::request::IncomingRequest;
use crate::sim::app::GuestEvent;
use crate::sim::network::event_queue::NodeReply;
use crate::sim::network::fabric::Fabric;
use crate::sim::node::SimNode;

/// The most bytes that the label, encryption and message types add to a datagram of the application.
const LAYERS_MAX: usize = 320;

/// The length of a pool's prefix.
const PREFIX_MAX: usize = 2;

impl SimNode {
    pub(super) fn transmit(&mut self, fabric: &mut Fabric) {
        let Some(machine) = &mut self.machine else { return };
        let limit = self.pool.config().udp_buffer_size + PREFIX_MAX;
        let from = self.identity.addr.socket_addr();
        let mut bytes = Vec::new();
        while let Some(to) = machine.poll_transmit(fabric.now, &mut bytes) {
            if bytes.len() > limit.max(self.longest_sent + LAYERS_MAX) {
                let length = bytes.len();
                self.violation
                    .get_or_insert_with(|| format!("datagram of {length} bytes, at most {limit} fit"));
            }
            if machine.is_other_host(to.ip()) {
                machine.refuse_other_host(fabric.now, to);
                bytes.clear();
                continue;
            }
            // As in the runtime, a response comes from the address at which the request arrived.
            let asked = self.reply_route.filter(|(peer, _)| *peer == to);
            let from = asked.map_or(from, |(_, ip)| (ip, from.port()).into());
            fabric.send(self.id, from, to, std::mem::take(&mut bytes));
        }
    }

    pub(super) fn act(&mut self, fabric: &mut Fabric, action: Action) {
        match action {
            Action::Open { id, to, opening, deadline } => self.dial(fabric, id, &to, opening, deadline),
            Action::Answer { .. }
            | Action::Say { .. }
            | Action::Settle { .. }
            | Action::Reply { .. }
            | Action::Link { .. }
            | Action::Finish { .. } => {
                if let Some((id, input)) = action.into_exchange() {
                    self.instruct(fabric, id, input);
                }
            }
            Action::Drop { id } => {
                let Some(connection) = self.connections.remove(&id) else { return };
                fabric.abort(connection.stream, connection.side);
                if let Some(machine) = self.machine_mut() {
                    machine.handle_traffic(connection.exchange.traffic());
                }
            }
            Action::Resolve => self.look_up_seeds(fabric),
            Action::Tell(notice) => {
                if let (Notice::Entry(change), Some(_)) = (&notice, &self.observer) {
                    self.map_observer.on_notice(change);
                }
                if let Notice::SeedsTried(tried) = &notice {
                    self.calls.seeds_tried.push(tried.clone());
                }
                if let Some(program) = self.program.as_ref().filter(|_| !self.withholds(&notice)) {
                    program.tell(&notice);
                }
                self.record(fabric, notice);
            }
            Action::Deliver { id, message } => {
                let verdict = match &self.program {
                    Some(program) => program.take(&message),
                    None => self.script.takes_none.map_or(Ok(()), Err),
                };
                if verdict.is_ok() {
                    self.record(fabric, Notice::Message(message));
                }
                self.answer(fabric, self.script.takes_for, NodeReply::Verdict(id, verdict));
            }
            Action::Relabel { labels } => {
                let changed = self.set_labels(fabric, labels).is_ok();
                if let Some(machine) = self.machine_mut() {
                    machine.handle_relabelled(fabric.now, changed);
                }
            }
            Action::Progress { progress, .. } => self.app.progress.push(progress),
            Action::Ask { id, question, deadline } => self.ask(fabric, id, question, deadline),
            Action::Done { id, outcome } => {
                if self.tasks.remove(&id).is_none() {
                    self.fail_invariant(format!("{id:?} is done ({outcome:?}), but was not under way"));
                }
                match self.calls.attempts.remove(&id) {
                    Some(attempt) => self.end_attempt(fabric.now, attempt, &outcome),
                    None => _ = self.app.outcomes.insert(id, outcome),
                }
            }
            Action::BroadcastEnded { id, result } => _ = self.calls.broadcasts.insert(id, result),
            Action::Requested(request) => self.queue_request(fabric, request),
            Action::Withdraw { topic, id } => {
                let queued = self.calls.queues.get_mut(&*topic).and_then(|queue| queue.remove(&id));
                if let (Some(_), Some(machine)) = (queued, self.machine_mut()) {
                    machine.withdrawn(id);
                }
            }
            Action::Replied { id, end } => {
                if self.tasks.remove(&id).is_none() {
                    self.fail_invariant(format!("{id:?} has ended ({end:?}), but was not in progress"));
                }
                self.calls.replies.insert(id, end);
            }
            Action::AllReplied { id, ends } => {
                if self.tasks.remove(&id).is_none() {
                    self.fail_invariant(format!("{id:?} has ended ({ends:?}), but was not in progress"));
                }
                self.calls.gathered.insert(id, ends);
            }
            Action::FillQueues => self.fill_queues(fabric),
            // Only the runtime can write metrics.
            Action::WriteMetrics(kind) => {
                if let Some(machine) = self.machine_mut() {
                    machine.send_metrics(kind, None);
                }
            }
            Action::MapFile(action) => self.work_on_map_file(fabric, action),
            Action::SaveKeys(change) => self.save_keys(fabric, &change),
            Action::ReadKeys => self.read_keys(fabric),
            // A simulated worker has no further pools.
            Action::Forget(_) => {}
            Action::FindWorkers(host) => {
                self.fail_invariant(format!("a pool that is not a further one looks for workers on {host}"));
            }
        }
    }

    fn queue_request(&mut self, fabric: &mut Fabric, request: IncomingRequest) {
        let has_guest = self.script.guest.is_some();
        if has_guest {
            let (node, life, request) = (self.id, self.life, request.clone());
            fabric.guest_events.push_back(GuestEvent::Requested { host: node, life, request });
        }
        if let Some(queue) = self.calls.queues.get_mut(&*request.topic) {
            queue.insert(request.id, request);
        } else if !has_guest {
            self.calls.requests.push(request);
        }
    }

    /// Checks a notice and keeps it for the scenario and for a guest.
    fn record(&mut self, fabric: &mut Fabric, notice: Notice) {
        match self.observer.as_mut().map(|observer| observer.on_notice(&notice)) {
            Some(Ok(())) => {}
            Some(Err(what)) => self.fail_invariant(what),
            None if self.share(fabric, &notice) => return,
            None => {}
        }
        if !self.withholds(&notice) {
            self.tell_guest(fabric, &notice);
        }
        self.app.on_notice(fabric.now, notice);
    }

    /// As in the runtime, a program gets no events of a map that it can't read. The checks still get them.
    fn withholds(&self, notice: &Notice) -> bool {
        matches!(notice, Notice::Entry(_))
            && (self.withholds_map_events || self.machine().is_some_and(|it| it.check_ready().is_err()))
    }

    /// When the node has become ready, one event says that anything may have changed.
    pub(super) fn release_map_events(&mut self, fabric: &mut Fabric) {
        let Some(machine) = &self.machine else { return };
        let was_withheld = std::mem::replace(&mut self.withholds_map_events, machine.check_ready().is_err());
        if was_withheld && !self.withholds_map_events && machine.map().is_ok_and(MapView::is_first_event_sent)
        {
            let notice = Notice::Entry(MapChange::Reload);
            self.program.iter().for_each(|program| program.tell(&notice));
            self.tell_guest(fabric, &notice);
        }
    }

    fn tell_guest(&self, fabric: &mut Fabric, notice: &Notice) {
        if self.script.guest.is_some() && self.wants.want(notice) {
            fabric.guest_events.push_back(GuestEvent::Told {
                host: self.id,
                life: self.life,
                notice: notice.clone(),
            });
        }
    }

    /// Makes the machine share a member's record with the other nodes of a crowd. Returns whether the notice is about a
    /// member.
    fn share(&mut self, fabric: &mut Fabric, notice: &Notice) -> bool {
        if let (Notice::Joined(member) | Notice::Updated(member), Some(machine)) =
            (notice, self.machine_mut())
        {
            let shared = fabric.shared(&member.node);
            if !Arc::ptr_eq(shared, &member.node) {
                machine.share(shared);
            }
        }
        matches!(
            notice,
            Notice::Joined(_)
                | Notice::Updated(_)
                | Notice::Left(_)
                | Notice::Suspected(_)
                | Notice::Conflict { .. }
        )
    }

    fn ask(&mut self, fabric: &mut Fabric, id: AskId, question: Question, deadline: Time) {
        if self.latest_ask >= Some(id) {
            self.fail_invariant(format!("{id:?} was asked after {:?}", self.latest_ask));
        }
        if deadline < fabric.now {
            self.fail_invariant(format!("{id:?} could be answered until {deadline:?} only"));
        }
        self.latest_ask = Some(id);
        self.asks.insert(id, deadline);
        self.app.questions += 1;
        if let Some(program) = &self.program {
            program.ask(id, question, deadline);
        } else if self.script.guest.is_some() {
            fabric.guest_events.push_back(GuestEvent::Asked {
                host: self.id,
                life: self.life,
                ask: id,
                question,
            });
        } else if let Some((wait, reply)) = self.script.consider(&mut self.rng, &question) {
            self.answer(fabric, wait, NodeReply::Reply(id, reply));
        }
    }
}
