//! Which members are asked for their metrics or their lost members, and how this node answers.

use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::compact;
use crate::base::small_map::SmallMap;
use crate::pool::api::report_format::{ReportKind, decode_lost, encode_lost};
use crate::pool::api::request::{Callee, RequestEnd, RequestError, RequestToAll};
use crate::pool::exchange::Refusal;
use crate::pool::machine::Machine;
use crate::pool::parts::links::{AskedReport, LinkAction};
use crate::swim::roster::Record;

/// The most members that are asked for their lost members. Any that was running at a death knows of it.
const ASKED_FOR_LOST: usize = 16;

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
        if !asked.is_empty() && !self.context.config.reconnect_timeout.is_zero() {
            let request = RequestToAll::for_reports(asked, ReportKind::LostMembers);
            let timeout = self.context.config.tcp_timeout;
            self.with_links(|links, context| task = Some(links.request_all(context, request, timeout)));
        }
        self.rejoin.report_requests.extend(task);
        self.coordinator.iter_mut().for_each(|coordinator| coordinator.on_inquiry(task));
        if task.is_none() {
            self.advance_migration();
        }
    }

    /// Passes the result of that request to the migration. Returns false if the action is for the host.
    pub(super) fn answer_migration(&mut self, action: &LinkAction) -> bool {
        let LinkAction::AllReplied(task, ends) = action else { return false };
        let Some(place) = self.rejoin.report_requests.iter().position(|it| it == task) else { return false };
        self.rejoin.report_requests.swap_remove(place);
        // An older version can't answer, however often it is asked.
        let is_final = |end: &RequestEnd| match &end.result {
            Err(RequestError::NotTaken(why)) => matches!(why, Refusal::NoLinks | Refusal::UnknownTopic),
            result => result.is_ok(),
        };
        if !ends.iter().any(is_final) {
            self.coordinator.iter_mut().for_each(|coordinator| coordinator.on_inquiry_failed(*task));
            return true;
        }
        let replies = ends.iter().filter_map(|end| end.result.as_ref().ok());
        let reports: Vec<_> = replies.flat_map(|reply| decode_lost(reply)).collect();
        self.coordinator.iter_mut().for_each(|coordinator| coordinator.on_lost_reports(*task, &reports));
        // The error tells the operator to forget them, which must work on this node.
        let own = self.rejoin.lost_names();
        let unknown = reports.into_iter().map(|(member, _)| member).filter(|it| !own.contains_key(it.name()));
        self.rejoin.set_reported(unknown.collect());
        self.advance_migration();
        // The migration has queued requests or its result, so the host must drain the machine once more.
        self.with_links(|links, _| links.mark_changed());
        true
    }

    fn reporting_peers(&self, may_be_asked: impl Fn(&Record) -> bool) -> impl Iterator<Item = SocketAddr> {
        self.live_peers()
            .filter(move |record| record.runs_this_library() && may_be_asked(record))
            .map(|record| record.node.addr.socket_addr())
    }

    /// Answers a `LinkAction::ReportAsked`, or refuses it if there is no report.
    pub(crate) fn send_report(&mut self, asked: AskedReport, report: Option<Bytes>) {
        self.with_links(|links, context| links.send_report(context, asked, report));
    }

    /// It leaves out those that this node has only heard of, or two nodes would keep each other's alive.
    pub(super) fn report_lost_members(&mut self, asked: AskedReport) {
        let report = encode_lost(self.rejoin.own_lost_members());
        self.send_report(asked, Some(report.into()));
    }
}
