//! Which members are asked for their metrics or their lost members, and how this node answers.

use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::compact;
use crate::base::ids::TaskId;
use crate::base::small_map::SmallMap;
use crate::pool::api::action::Action;
use crate::pool::api::report_format::{ReportKind, decode_lost, encode_lost};
use crate::pool::api::request::{Callee, RequestEnd, RequestError, RequestToAll};
use crate::pool::context::CallOwner;
use crate::pool::exchange::Refusal;
use crate::pool::machine::Machine;
use crate::pool::parts::links::AskedReport;
use crate::swim::roster::Record;

/// The most members that are asked for their lost members. Any that was running at a death knows of it.
const ASKED_FOR_LOST: usize = 16;

/// The most requests that wait for the metrics. Further ones are refused.
const METRICS_ASKERS_MAX: usize = 64;

impl Machine {
    /// A request to the other members on this host. The port is the label of their metrics, so each port is asked once.
    pub(crate) fn request_for_metrics(&self) -> RequestToAll {
        let own_port = self.context.swim.addr().port;
        let mut addrs: Vec<_> = self.reporting_peers(|_| true).collect();
        addrs.retain(|addr| self.context.is_own_host(addr.ip()) && addr.port() != own_port);
        compact::sort_by_key(&mut addrs, |addr| (addr.port(), addr.ip() != self.context.own_host()));
        addrs.dedup_by_key(|addr| addr.port());
        RequestToAll::for_reports(addrs.into_iter().map(Callee::At).collect(), ReportKind::Metrics)
    }

    pub(crate) fn request_for_lost_members(&self) -> RequestToAll {
        RequestToAll::for_reports(self.witnesses_of_losses(|_| true), ReportKind::LostMembers)
    }

    /// Members on as many hosts as possible, because the workers of one host have often started together.
    fn witnesses_of_losses(&self, may_be_asked: impl Fn(&Record) -> bool) -> Vec<Callee> {
        let (mut counts, mut ranked) = (SmallMap::new(), Vec::new());
        for addr in self.reporting_peers(may_be_asked) {
            let count: &mut usize = counts.entry(addr.ip()).or_default();
            *count += 1;
            ranked.push((*count, addr));
        }
        compact::sort_by_key(&mut ranked, |(place, _)| *place);
        ranked.into_iter().take(ASKED_FOR_LOST).map(|(_, addr)| Callee::At(addr)).collect()
    }

    /// Asks for the lost members that this node has never listed. Without a `reconnect_timeout`, it doesn't care for any.
    pub(super) fn inquire_for_migration(&mut self) {
        let Some(coordinator) = &self.coordinator else { return };
        let asked = self.witnesses_of_losses(|record| coordinator.takes_part(&record.node.name));
        let mut task = None;
        if self.has_links && !asked.is_empty() && !self.context.config.reconnect_timeout.is_zero() {
            let request = RequestToAll::for_reports(asked, ReportKind::LostMembers);
            let timeout = self.context.config.tcp_timeout;
            task = Some(self.with_links(|links, context| {
                links.request_all(context, CallOwner::Migration, request, timeout)
            }));
        }
        self.coordinator.iter_mut().for_each(|coordinator| coordinator.on_inquiry(task));
        if task.is_none() {
            self.advance_migration();
        }
    }

    /// Passes the result of that request to the migration.
    pub(super) fn end_inquiry(&mut self, task: TaskId, ends: &[RequestEnd]) {
        // An older version can't answer, however often it is asked.
        let is_final = |end: &RequestEnd| match &end.result {
            Err(RequestError::NotTaken(why)) => matches!(why, Refusal::NoLinks | Refusal::UnknownTopic),
            result => result.is_ok(),
        };
        if !ends.iter().any(is_final) {
            self.coordinator.iter_mut().for_each(|coordinator| coordinator.on_inquiry_failed(task));
            return;
        }
        let replies = ends.iter().filter_map(|end| end.result.as_ref().ok());
        let reports: Vec<_> = replies.flat_map(|reply| decode_lost(reply)).collect();
        self.coordinator.iter_mut().for_each(|coordinator| coordinator.on_lost_reports(task, &reports));
        // The error tells the operator to forget them, which must work on this node.
        let own = self.rejoin.lost_names();
        let unknown = reports.into_iter().map(|(member, _)| member).filter(|it| !own.contains_key(it.name()));
        self.rejoin.set_reported(unknown.collect());
        self.advance_migration();
    }

    fn reporting_peers(&self, may_be_asked: impl Fn(&Record) -> bool) -> impl Iterator<Item = SocketAddr> {
        self.live_peers()
            .filter(move |record| record.runs_this_library() && may_be_asked(record))
            .map(|record| record.node.addr.socket_addr())
    }

    pub(super) fn on_report_asked(&mut self, asked: AskedReport) {
        if asked.kind == ReportKind::LostMembers {
            // Members that this node has only heard of are left out, or two nodes would keep each other's alive.
            let report = encode_lost(self.rejoin.own_lost_members());
            return self.send_report(asked, Some(report.into()));
        }
        if self.metrics_askers.len() == METRICS_ASKERS_MAX {
            return self.send_report(asked, None);
        }
        // Requests that arrive while the text is being written share it, so they occupy only one thread of the driver.
        if self.metrics_askers.iter().all(|other| other.kind != asked.kind) {
            self.context.act(Action::WriteMetrics(asked.kind));
        }
        self.metrics_askers.push(asked);
    }

    /// The response to an [`Action::WriteMetrics`]. Without a report, the requests are refused.
    pub fn send_metrics(&mut self, kind: ReportKind, report: Option<&Bytes>) {
        let askers: Vec<_> = self.metrics_askers.extract_if(.., |asked| asked.kind == kind).collect();
        for asked in askers {
            self.send_report(asked, report.cloned());
        }
    }

    fn send_report(&mut self, asked: AskedReport, report: Option<Bytes>) {
        self.with_links(|links, context| links.send_report(context, asked, report));
    }
}
