//! What the application can ask of a pool. Commands return at once; those that take time
//! give a `TaskId`, and end with exactly one `Action::Done` of that id.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use tracing::{debug, info};

use crate::base::addr::{NodeAddr, Target};
use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::error::{CommandError, fits};
use crate::pool::api::migration::{Migration, MigrationOptions};
use crate::pool::context::TaskKind;
use crate::pool::machine::Machine;
use crate::pool::parts::broadcast;
use crate::pool::parts::migration::coordinator::Coordinator;
use crate::swim::effect::Body;
use crate::swim::explanation::Explanation;
use crate::wire::message::Dead;

/// Longest ack payload: it rides on every ack, beside broadcasts.
const ACK_PAYLOAD_MAX: usize = 512;

impl Machine {
    /// Exchanges states with every one of `seeds`, several at a time. A pool that was left
    /// is entered again, with a new incarnation. Ends with [`Outcome::Join`]; when the time
    /// is up, addresses still open are reported as timed out.
    pub fn join(
        &mut self,
        now: Time,
        seeds: Vec<Target>,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        seeds.iter().try_for_each(|seed| self.context.check_name(seed))?;
        if self.context.swim.has_left() {
            self.cancel_all(|kind| matches!(kind, TaskKind::Leave { .. }));
            self.broadcast.begin_anew(now);
            self.announce_again();
        }
        info!(seeds = seeds.len(), "joining");
        Ok(self.begin_join(TaskKind::Join, seeds, timeout))
    }

    pub(super) fn begin_rejoin(&mut self, targets: Vec<Target>) {
        if !targets.is_empty() {
            debug!(seeds = targets.len(), "joining again");
            let timeout = self.context.config.tcp_timeout.saturating_mul(3);
            self.begin_join(TaskKind::Rejoin, targets, Some(timeout));
        }
    }

    fn begin_join(&mut self, kind: TaskKind, targets: Vec<Target>, timeout: Option<Duration>) -> TaskId {
        if !self.context.swim.has_peers() {
            self.broadcast.on_entry(self.context.now());
        }
        self.with_map(|map, context| map.on_join(context));
        self.push_pull.join(&mut self.context, kind, targets, timeout)
    }

    /// Takes these seeds in place of those of the configuration, and looks for those that are not members.
    /// [`config`](Self::config) names them from now on, for the host that is to look them up.
    pub fn change_seeds(&mut self, now: Time, seeds: Vec<String>) {
        self.at(now);
        self.context.config.seeds = seeds;
        self.rejoin.begin(&mut self.context);
    }

    /// Where the seeds of the configuration are now, the answer to `Action::Resolve`;
    /// `unresolved` have no address. Those that are not members are joined.
    pub fn set_seeds(&mut self, now: Time, targets: Vec<Target>, unresolved: usize) {
        self.at(now);
        self.with_map(|map, context| map.on_join(context));
        let missing = self.rejoin.on_seeds(&mut self.context, targets, unresolved);
        self.begin_rejoin(missing);
    }

    /// Some of these seeds, found while others are still looked up: those that are not members are joined.
    pub fn try_seeds(&mut self, now: Time, targets: Vec<Target>) {
        self.at(now);
        let missing = self.rejoin.on_some_seeds(&mut self.context, targets);
        self.begin_rejoin(missing);
    }

    /// Leaves the pool. Ends when every member has acknowledged it or doesn't respond and all earlier
    /// broadcasts have been sent, or after `timeout`. The node keeps responding. Joins and updates in progress
    /// are cancelled. Leaving twice is not an error.
    pub fn leave(&mut self, now: Time, timeout: Option<Duration>) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        self.cancel_all(|kind| {
            matches!(kind, TaskKind::Join | TaskKind::Rejoin | TaskKind::Update | TaskKind::Migration)
        });
        let id = self.context.begin(TaskKind::Leave { gossiped: false }, timeout);
        let again = self.context.swim.has_left();
        if !again {
            info!("leaving");
            self.context.swim.leave(now, Some(id));
            self.with_map(|map, context| map.on_leave(context));
        }
        if again || !self.context.swim.has_peers() {
            self.context.finish(id, Outcome::Left);
        }
        Ok(id)
    }

    /// Announces new metadata, at most [`meta_limit`](Self::meta_limit) bytes. Ends when that has been sent often enough.
    pub fn update(
        &mut self,
        now: Time,
        meta: Bytes,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        fits("metadata", meta.len(), self.context.meta_limit())?;
        if self.context.swim.has_left() {
            return Err(CommandError::HasLeft);
        }
        let id = self.context.begin(TaskKind::Update, timeout);
        debug!(meta = meta.len(), "announcing new metadata");
        self.context.swim.announce(now, Some(&meta), Some(id));
        if !self.context.swim.has_peers() {
            self.context.finish(id, Outcome::Updated);
        }
        Ok(id)
    }

    /// Tells others that this node is at `addr` from now on; false if that lies in no allowed network. A node
    /// that has left tells it when it enters again.
    ///
    /// Members ask the former address first, which does not answer.
    pub fn move_to(&mut self, now: Time, addr: NodeAddr) -> bool {
        self.at(now);
        if !self.context.swim.allows(addr.ip) {
            return false;
        }
        self.context.swim.set_addr(addr);
        if !self.context.swim.has_left() {
            self.announce_again();
        }
        true
    }

    fn announce_again(&mut self) {
        let meta = self.context.swim.meta();
        self.context.swim.announce(self.context.now(), (!meta.is_empty()).then_some(&*meta), None);
    }

    /// Whether this host has lost the address of this node: what does not work then is not blamed on firewalls.
    pub fn miss_address(&mut self, is_lost: bool) {
        self.context.swim.set_address_lost(is_lost);
    }

    /// Hands a message to every member, by the pool's [mode](crate::pool::config::BroadcastMode). At most
    /// [`broadcast_limit`](Self::broadcast_limit) bytes. Refused after a leave: no member hears it.
    pub fn broadcast(&mut self, now: Time, message: &[u8]) -> Result<(), CommandError> {
        self.broadcast_named(now, b"", message)
    }

    /// Broadcasts a message that replaces this node's older ones of the same name. An older one that is still
    /// queued is not sent, and a member that has the newer one doesn't receive it. The name has at most 255
    /// bytes, and counts towards the size limit of a relayed broadcast. An empty name replaces nothing.
    pub fn broadcast_named(&mut self, now: Time, name: &[u8], message: &[u8]) -> Result<(), CommandError> {
        self.at(now);
        self.broadcast.send(&mut self.context, name, message)
    }

    /// The longest broadcast that fits a datagram, relayed or not; one with a name has that much less.
    pub fn broadcast_limit(&self) -> usize {
        broadcast::limit(&self.context)
    }

    /// The longest metadata: 512 bytes, or what lets the own announcement fit a datagram.
    pub fn meta_limit(&self) -> usize {
        self.context.meta_limit()
    }

    /// The longest message that fits a datagram of its own.
    pub fn message_limit(&self) -> usize {
        self.context.message_limit()
    }

    /// Sends one user datagram. At most [`message_limit`](Self::message_limit) bytes.
    pub fn send(&mut self, to: &Target, message: &[u8]) -> Result<(), CommandError> {
        fits("message", message.len(), self.context.message_limit())?;
        broadcast::check_mark(&self.context, message)?;
        self.context.check_name(to)?;
        let record = to.name.as_ref().and_then(|name| self.context.swim.roster().get(name.as_bytes()));
        let crc = record.is_some_and(|record| record.node.understands(5));
        self.context.swim.post(to.addr, crc, Body::User(Bytes::copy_from_slice(message)));
        Ok(())
    }

    /// This many user messages may be in progress at a time: each has a connection of its own.
    pub fn set_sends_max(&mut self, max: usize) {
        self.sending.set_max(max);
    }

    /// Sends a user message over a stream. Ends with [`Outcome::Sent`] when the receiver has
    /// acknowledged it or closed the connection normally, or with how that failed.
    pub fn send_reliable(
        &mut self,
        now: Time,
        to: Target,
        message: Bytes,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        self.at(now);
        self.sending.send(&mut self.context, to, message, timeout)
    }

    /// Pings `to` once, directly. Without a timeout it waits for `probe_timeout`.
    pub fn ping(&mut self, now: Time, to: Target, timeout: Option<Duration>) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        self.context.check_name(&to)?;
        let task = self.context.begin(TaskKind::Ping, None);
        let name = to.name.unwrap_or_else(|| "".into());
        let timeout = timeout.unwrap_or(self.context.config.probe_timeout);
        self.context.swim.ping(now, task, to.addr, name, timeout);
        Ok(task)
    }

    /// Checks the network path to `to`, for at most `timeout`. Ends with [`Outcome::Examined`]. A second call
    /// meanwhile fails with [`CommandError::DoctorBusy`].
    pub fn doctor(&mut self, now: Time, to: Target, timeout: Duration) -> Result<TaskId, CommandError> {
        self.at(now);
        self.doctor.begin(&mut self.context, to, timeout)
    }

    /// Moves the whole pool, step by step; see [`migration`](crate::pool::migration). Ends with
    /// [`Outcome::Migrated`], which says how far it came, also when the time is up.
    pub fn migrate(
        &mut self,
        now: Time,
        to: Migration,
        options: MigrationOptions,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        self.at(now);
        let begun = Coordinator::begin(&mut self.context, &self.participant, to, options, timeout)?;
        let task = begun.task;
        self.coordinator = Some(Box::new(begun));
        self.migrate_on();
        Ok(task)
    }

    pub(super) fn migrate_on(&mut self) {
        let Some(coordinator) = &mut self.coordinator else { return };
        if coordinator.go_on(&mut self.context, &mut self.participant, &self.rejoin.lost_names()) {
            self.end_migration();
        }
    }

    fn end_migration(&mut self) {
        if let Some(coordinator) = self.coordinator.take() {
            coordinator.end(&mut self.context);
        }
    }

    /// Publishes the state given to others in push/pulls, at most 20 MiB.
    pub fn set_local_state(&mut self, state: Bytes) -> Result<(), CommandError> {
        self.push_pull.set_local_state(state)
    }

    /// Publishes the bytes that ride on each ack of a ping, at most 512.
    pub fn set_ack_payload(&mut self, payload: Bytes) -> Result<(), CommandError> {
        fits("ack payload", payload.len(), ACK_PAYLOAD_MAX)?;
        self.ack_payload = Some(payload);
        Ok(())
    }

    /// Never pings these nodes over TCP, in place of those named before; a silent one is then
    /// judged by datagrams alone.
    pub fn disable_tcp_pings_for(&mut self, names: BTreeSet<NodeName>) {
        self.tcp_pings.disable_for(names);
    }

    /// Why the member of that name is in its state.
    pub fn explain(&self, now: Time, name: &NodeName) -> Result<Explanation, CommandError> {
        let explanation = self.context.swim.explain(now, name.as_bytes());
        explanation.ok_or_else(|| CommandError::UnknownMember(name.clone()))
    }

    /// Ends the search for a member that will not return, on all members. One that still answers stays: it is asked
    /// first.
    pub fn forget(&mut self, now: Time, name: &NodeName) -> Result<(), CommandError> {
        let now = self.at(now);
        let context = &mut self.context;
        let known = context.swim.roster().get(name.as_bytes());
        if let Some(record) = known.filter(|record| record.state.is_live()) {
            let node = Cow::Borrowed(name.as_bytes());
            let dead = Dead { incarnation: record.incarnation, node: node.clone(), from: node };
            context.swim.hear_gone(now, None, &dead);
            self.rejoin.on_goodbye(context, name.as_bytes(), dead.incarnation);
        } else if !self.rejoin.forget(context, name.as_bytes()) {
            return Err(CommandError::UnknownMember(name.clone()));
        }
        Ok(())
    }

    /// Cancels a command and its exchanges, with [`Outcome::Cancelled`]. Anything that it has already sent
    /// stays in effect.
    pub fn abandon(&mut self, id: TaskId) {
        self.push_pull.close_join(&mut self.context, id);
        self.cancel(id);
    }

    fn cancel_all(&mut self, overtaken: fn(TaskKind) -> bool) {
        self.context.tasks.of(overtaken).into_iter().for_each(|id| self.cancel(id));
    }

    fn cancel(&mut self, id: TaskId) {
        let context = &mut self.context;
        let kind = context.tasks.kind(id);
        match kind {
            Some(TaskKind::Join | TaskKind::Rejoin) => self.push_pull.forget_join(id),
            Some(TaskKind::Migration) => {
                self.coordinator.take().into_iter().for_each(|begun| begun.stop(context))
            }
            Some(TaskKind::Doctor) => self.doctor.cancel(context),
            Some(TaskKind::Send) => self.sending.cancel(context, id),
            Some(TaskKind::Ping) => context.swim.cancel_ping(id),
            Some(TaskKind::Leave { .. } | TaskKind::Update) | None => {}
        }
        context.finish(id, Outcome::Cancelled);
        if kind == Some(TaskKind::Rejoin) {
            self.rejoin.on_joined(context, None);
        }
    }

    pub(super) fn task_expired(&mut self, id: TaskId) {
        let is_handing_over = self.map.as_ref().is_some_and(|map| map.is_handing_over());
        let context = &mut self.context;
        match context.tasks.kind(id) {
            Some(TaskKind::Migration) => self.end_migration(),
            Some(TaskKind::Join | TaskKind::Rejoin) => {
                self.end_arrivals(Some(id));
                if self.map.as_ref().is_some_and(|map| map.delays(id)) {
                    self.push_pull.close_join(&mut self.context, id);
                    self.push_pull.forget_join(id);
                    return self.context.finish(id, Outcome::TimedOut);
                }
                self.push_pull.end_join(&mut self.context, id);
            }
            Some(TaskKind::Send) => self.sending.on_timer(context, id),
            // All have been told, and some have not said that they heard it.
            Some(TaskKind::Leave { gossiped: true }) if !is_handing_over => context.finish(id, Outcome::Left),
            _ => context.finish(id, Outcome::TimedOut),
        }
    }

    /// The last other member is gone, so leaves and updates have nothing left to wait for.
    pub(super) fn end_unheard(&mut self) {
        let context = &mut self.context;
        let leaving = context.tasks.of(|kind| matches!(kind, TaskKind::Leave { .. }));
        let updates = context.tasks.of(|kind| kind == TaskKind::Update);
        leaving.into_iter().for_each(|id| context.finish(id, Outcome::Left));
        updates.into_iter().for_each(|id| context.finish(id, Outcome::Updated));
    }

    /// What `task` announced has been gossiped often enough, or was replaced.
    pub(super) fn announcement_finished(&mut self, id: TaskId) {
        let context = &mut self.context;
        match context.tasks.kind(id) {
            Some(TaskKind::Leave { .. }) => {
                context.tasks.insert(id, TaskKind::Leave { gossiped: true });
                self.end_leaves();
            }
            Some(TaskKind::Update) => context.finish(id, Outcome::Updated),
            _ => {}
        }
    }

    /// Ends a leave if all members have our goodbye, and all that the application has told them before is sent. What
    /// was sent last goes on being gossiped as long as the goodbye is.
    pub(super) fn end_leaves(&mut self) {
        let is_handing_over = self.map.as_ref().is_some_and(|map| map.is_handing_over());
        if !self.context.swim.is_goodbye_heard() || is_handing_over || self.broadcast.waiting() > 0 {
            return;
        }
        let is_quiet = !self.broadcast.has_news();
        let is_over = |kind| matches!(kind, TaskKind::Leave { gossiped } if gossiped || is_quiet);
        let over = self.context.tasks.of(is_over);
        over.into_iter().for_each(|id| self.context.finish(id, Outcome::Left));
    }
}
