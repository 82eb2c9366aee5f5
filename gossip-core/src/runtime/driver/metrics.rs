//! The part of the driver that gives metrics to the other workers of its host.

use std::sync::Arc;

use bytes::Bytes;

use crate::base::compact;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::report_format::{ReportKind, encode_metrics};
use crate::pool::api::request::MAX_REQUEST_LEN;
use crate::pool::machine::links::AskedReport;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::Input;
use crate::runtime::metrics::host::{node_text, render_aside};

/// The most requests that wait for a text. Further ones are refused.
const ASKERS_MAX: usize = 64;

impl Driver {
    /// Requests that arrive while the text is being written share it, so they occupy only one thread.
    pub(super) fn on_metrics_asked(&mut self, now: Time, asked: AskedReport) {
        let kind = asked.kind;
        // Other pools may have other keys. Only the members of a worker's first pool are known to be its own application.
        let may_report_all = self.core.machine.is_worker() && self.shared.first_pool.get().is_none();
        if self.metrics_askers.len() == ASKERS_MAX || kind == ReportKind::AllMetrics && !may_report_all {
            return self.core.machine.send_report(asked, None);
        }
        let is_being_written = self.metrics_askers.iter().any(|other| other.kind == kind);
        self.metrics_askers.push(asked);
        if is_being_written {
            return;
        }
        let inputs = self.shared.resources.inputs.clone();
        let done = move |text: String| _ = inputs.send(Input::Metrics(kind, encode_metrics(&text).into()));
        if kind == ReportKind::AllMetrics {
            let pool = Arc::clone(&self.shared);
            tokio::spawn(compact::task(async move { done(node_text(&pool).await) }));
        } else {
            let stats = self.current_stats(now);
            render_aside(&self.shared, stats, Box::new(done));
        }
    }

    pub(super) fn send_metrics(&mut self, now: Time, kind: ReportKind, report: &Bytes) {
        // If all metrics together are too large, the other worker asks each pool.
        if report.len() > MAX_REQUEST_LEN && kind == ReportKind::Metrics {
            warn_limited!(
                self.limiter, now, "other workers omit the metrics of this one, because they are too large",
                hint: "shorten metric_labels, or use fewer or shorter topics", bytes = report.len()
            );
        }
        for asked in self.metrics_askers.extract_if(.., |asked| asked.kind == kind) {
            self.core.machine.send_report(asked, Some(report.clone()));
        }
    }
}
