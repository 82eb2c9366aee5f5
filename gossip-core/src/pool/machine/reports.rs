//! Which members are asked for their metrics or their lost members, and how this node answers.

// Only the runtime asks for these reports.
#![cfg_attr(not(feature = "net"), allow(dead_code))]

use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::compact;
use crate::base::small_map::SmallMap;
use crate::pool::api::report_format::{ReportKind, encode_lost};
use crate::pool::api::request::{Callee, RequestToAll};
use crate::pool::machine::Machine;
use crate::pool::parts::links::AskedReport;

/// The most members that are asked for their lost members. Any that was running at a death knows of it.
const ASKED_FOR_LOST: usize = 16;

impl Machine {
    /// A request to the other members on this host. The port is the label of their metrics, so each port is asked once.
    pub(crate) fn request_for_metrics(&self) -> RequestToAll {
        let own_port = self.context.swim.addr().port;
        let mut addrs: Vec<_> = self.reporting_peers().collect();
        addrs.retain(|addr| self.context.is_own_host(addr.ip()) && addr.port() != own_port);
        compact::sort_by_key(&mut addrs, |addr| (addr.port(), addr.ip() != self.context.own_host()));
        addrs.dedup_by_key(|addr| addr.port());
        RequestToAll::for_reports(addrs.into_iter().map(Callee::At).collect(), ReportKind::Metrics)
    }

    /// A request to members on as many hosts as possible, because the workers of one host have often started together.
    pub(crate) fn request_for_lost_members(&self) -> RequestToAll {
        let (mut counts, mut ranked) = (SmallMap::new(), Vec::new());
        for addr in self.reporting_peers() {
            let count: &mut usize = counts.entry(addr.ip()).or_default();
            *count += 1;
            ranked.push((*count, addr));
        }
        compact::sort_by_key(&mut ranked, |(place, _)| *place);
        let asked = ranked.into_iter().take(ASKED_FOR_LOST).map(|(_, addr)| Callee::At(addr));
        RequestToAll::for_reports(asked.collect(), ReportKind::LostMembers)
    }

    fn reporting_peers(&self) -> impl Iterator<Item = SocketAddr> {
        self.live_peers()
            .filter(|record| record.runs_this_library())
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
