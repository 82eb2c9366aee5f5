//! The part of the driver that sends the machine's datagrams and performs its actions.

use std::net::SocketAddr;
use std::sync::Arc;

use tracing::{debug, trace};

use crate::base::ids::ExchangeId;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::net::error::NetError;
use crate::pool::api::action::kinds::EventKind;
use crate::pool::api::action::{Action, Notice};
use crate::pool::exchange::{Broken, Exchange, ExchangeError, ExchangeNews, Opening, Refusal};
use crate::runtime::driver::input::{Input, Requester};
use crate::runtime::driver::{Driver, nonces};
use crate::runtime::events::subscriber::PendingNotice;
use crate::runtime::node::pool::PoolInner;
use crate::runtime::worker::hairpin::Hairpin;

impl Driver {
    /// Performs the machine's pending sends and actions.
    pub(super) fn drain(&mut self, now: Time) {
        loop {
            while let Some(to) = self.machine.poll_transmit(now, &mut self.datagram) {
                self.transmit(now, to);
                self.datagram.clear();
            }
            let Some(action) = self.machine.poll_action() else { return };
            self.act(now, action);
        }
    }

    pub(super) fn hairpin(&self) -> Option<&Hairpin> {
        if self.address.is_behind_nat() { self.shared.resources.hairpin.as_ref() } else { None }
    }

    /// The address to which this node sends what is meant for `to`.
    fn route(&self, to: SocketAddr) -> SocketAddr {
        self.hairpin().map_or(to, |hairpin| hairpin.route(to))
    }

    #[inline(never)]
    fn transmit(&mut self, now: Time, to: SocketAddr) {
        if self.is_other_host(now, to.ip()) {
            return self.machine.refuse_other_host(now, to);
        }
        let (meant, to) = (to, self.route(to));
        let source = match self.reply_route {
            // A response is sent from the address at which the request arrived.
            Some((peer, asked)) if peer == to => Some(asked),
            _ => self.address.source(to),
        };
        let sender = if self.seed_port_peer == Some(to) {
            self.shared.resources.port.seed_sender()
        } else {
            &self.sender
        };
        let Err(error) = sender.try_send_from(source, &self.datagram, to) else {
            return trace!(%to, bytes = self.datagram.len(), "datagram sent");
        };
        trace!(%to, %error, "datagram not sent");
        self.machine.handle_unsent(meant, || {
            let os_error = error.io_error().and_then(std::io::Error::raw_os_error);
            Broken { text: error.to_string(), os_error }
        });
        self.shared.resources.counters.send_dropped.raise();
        match &error {
            NetError::Closed => {}
            NetError::Send { reason, .. } if reason.kind() == std::io::ErrorKind::WouldBlock => {
                warn_limited!(
                    self.limiter, now, "send buffer full, datagrams are dropped",
                    hint: "check the load on the network interface, or raise gossip_interval", %to
                );
            }
            _ => warn_limited!(
                self.limiter, now, "datagrams cannot be sent",
                hint: "check route, firewall and bind_addr of this host", %to, %error
            ),
        }
    }

    /// Not inlined, so that a drain that finds nothing stays cheap.
    #[inline(never)]
    fn act(&mut self, now: Time, action: Action) {
        match action {
            Action::Open { id, to, opening, deadline } => self.open(now, id, to.addr, opening, deadline),
            Action::Answer { .. }
            | Action::Say { .. }
            | Action::Settle { .. }
            | Action::Reply { .. }
            | Action::Link { .. }
            | Action::Finish { .. } => {
                if let Some((id, input)) = action.into_exchange() {
                    self.streams.instruct(now, id, input);
                }
            }
            Action::Relabel { labels } => {
                let changed = self.relabel(labels);
                if let Err(error) = &changed {
                    debug!(%error, "the label of a migration was refused");
                }
                self.machine.handle_relabelled(now, changed.is_ok());
            }
            Action::Progress { id, progress } => self.calls.progress(id, progress),
            Action::Drop { id } => self.streams.close(now, id),
            Action::Resolve => self.look_up_seeds(),
            Action::Tell(notice) => {
                if let Notice::Migrated(_) = notice {
                    self.shared.update_limit(&self.machine);
                }
                self.emit(notice);
            }
            Action::Deliver { id, message } => {
                if self.wants.contains(EventKind::Message) {
                    let verdict = Some((id, Err(Refusal::Unheard)));
                    self.queue_notice(PendingNotice {
                        notice: Notice::Message(message),
                        verdict,
                        is_missed: false,
                    });
                } else {
                    self.machine.handle_verdict(now, id, Err(Refusal::Unheard));
                }
            }
            Action::Ask { id, question, deadline } => {
                let PoolInner { subscribers, callbacks, .. } = &*self.shared;
                let answer = callbacks.answer_to(id, &question, deadline);
                subscribers.ask(self.shared.id(), question, answer, callbacks);
            }
            Action::Done { id, outcome } => self.calls.end_task(id, outcome),
            Action::BroadcastEnded { id, result } => {
                // The caller's next broadcast must find the new length of the queue.
                self.note_queued();
                self.calls.end_broadcast(id, result);
            }
            Action::Requested(request) => self.queue_request(now, request),
            Action::Withdraw { topic, id } => self.unwanted.entry(topic).or_default().push(id),
            Action::Replied { id, end } => self.calls.end_request(id, end),
            Action::AllReplied { id, ends } => self.calls.end_gathering(id, ends),
            Action::FillQueues => self.take_queue_actions(now),
            Action::WriteMetrics(kind) => self.write_metrics(now, kind),
            Action::SaveKeys(change) => self.change_keys(now, *change, Requester::Migration),
            Action::ReadKeys => self.look_for_newer_keys(),
            Action::MapFile(action) => self.work_on_map_file(now, action),
            Action::FindWorkers(host) => self.machine.try_workers(&self.shared.members_of_first_pool(host)),
            Action::Forget(name) => {
                for inputs in &self.further_pools {
                    let _ = inputs.send(Input::FollowForget(name.clone()));
                }
            }
        }
    }

    /// Not inlined, to keep the large stack frame of an exchange off the path of datagrams.
    #[inline(never)]
    fn open(&mut self, now: Time, id: ExchangeId, to: SocketAddr, opening: Opening, deadline: Time) {
        if self.is_other_host(now, to.ip()) {
            self.machine.refuse_other_host(now, to);
            return self.machine.handle_exchange(now, id, ExchangeNews::Failed(ExchangeError::other_host()));
        }
        let timeout = self.shared.config.tuning().stream_timeout;
        let wire = Arc::clone(self.machine.wire_of(id, to));
        let exchange = Exchange::outbound(now, wire, nonces(), opening, deadline, timeout);
        self.streams.connect(id, exchange, self.route(to));
    }
}
