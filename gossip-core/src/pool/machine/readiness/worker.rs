//! The inputs that concern only a worker. The [verdict](super::verdict) says how its readiness differs.

use std::net::SocketAddr;

use crate::pool::context::TaskKind;
use crate::pool::context::UserKey;
use crate::pool::context::Worker;
use crate::pool::machine::{Machine, RefusingWorker};
use crate::wire::message::{Dead, NodeRecord};

impl Machine {
    pub(in crate::pool::machine) fn become_worker(&mut self, worker: Worker) {
        if worker.is_command {
            self.context.swim.announce_as_command(self.context.now());
        }
        self.context.worker = Some(worker);
        self.begin_own_wait();
        self.rejoin.on_worker(&self.context);
        let outlook = self.rejoin.outlook();
        self.with_map(|map, context| map.on_outlook(context, outlook));
    }

    /// The response to an `Action::FindWorkers`.
    pub(crate) fn try_workers(&mut self, workers: &[SocketAddr]) {
        self.rejoin.try_workers(&mut self.context, workers);
        self.serve_rejoin();
    }

    pub(crate) fn is_worker(&self) -> bool {
        self.context.is_worker()
    }

    pub(crate) fn is_command(&self) -> bool {
        self.context.worker.as_ref().is_some_and(|worker| worker.is_command)
    }

    /// The worker of another application, if that is why a wait for readiness has failed. The evidence can lapse between
    /// the end of the wait and this call, as when the worker looks for its key again.
    pub(crate) fn application_that_ended_wait(&self) -> Option<RefusingWorker> {
        self.startup.refusing_application.or_else(|| self.other_application())
    }

    /// A node in this worker's range of ports that keeps refusing this one, while no ready neighbour has accepted it.
    pub(super) fn other_application(&self) -> Option<RefusingWorker> {
        if self.context.user_key == Some(UserKey::Provisional) {
            return None;
        }
        // Workers on any free port have no neighbours. One that kept running would take another user's seed port at the
        // next restart there, and so keep that user's workers apart.
        let has_only_seed_port = self.context.is_in_worker_range(0) && !self.context.swim.has_peers();
        if has_only_seed_port && self.context.user_key == Some(UserKey::Real) {
            let (addr, error) = self.rejoin.refusing_seed_port(&self.context)?;
            return Some(RefusingWorker { addr, has_other_keys: !error.is_mismatch() });
        }
        let (addr, error) = self.rejoin.neighbour_refusal()?;
        let worker = RefusingWorker { addr, has_other_keys: error.is_of_encryption() };
        self.map.as_ref().is_none_or(|map| !map.is_loading()).then_some(worker)
    }

    /// The program's waits end at once if the worker's ports belong to another application.
    pub(super) fn end_hopeless_waits(&mut self) {
        let Some(worker) = self.other_application() else { return };
        for id in self.context.tasks.of(|kind| kind == TaskKind::Ready) {
            if self.context.own_wait != Some(id) {
                self.startup.refusing_application = Some(worker);
                self.end_wait(id);
            }
        }
    }

    /// The address in `record`, if it describes a neighbour whose leave has arrived first. A starting worker would list that
    /// neighbour, and wait for its map until it is declared dead.
    pub(in crate::pool::machine) fn unlisted_leaver(&self, record: &NodeRecord<'_>) -> Option<SocketAddr> {
        let context = &self.context;
        let is_starting = context.is_worker() && !self.rejoin.is_ready_for_good();
        if !is_starting || !context.swim.has_left_unlisted(&record.name, record.incarnation) {
            return None;
        }
        Some(context.described_member(record)?.addr()).filter(|addr| context.is_local_worker_addr(*addr))
    }

    /// Handles that leave again after the record. The load then asks the neighbour for the map only until it exits.
    pub(in crate::pool::machine) fn repeat_leave(&mut self, addr: SocketAddr, record: &NodeRecord<'_>) {
        let (name, incarnation) = (&*record.name, record.incarnation);
        self.admission.on_gone(&mut self.context, name, incarnation, true);
        let leave = Dead { incarnation, node: name.into(), from: name.into() };
        self.context.swim.handle_gone(self.context.now(), Some(addr), &leave);
    }
}
