//! The part of the driver that gives metrics to the other workers of its host.

use std::sync::Arc;

use bytes::Bytes;

use crate::base::compact;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::report_format::{ReportKind, encode_metrics};
use crate::pool::api::request::MAX_REQUEST_LEN;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::Input;
use crate::runtime::metrics::host::{node_text, render_aside};

impl Driver {
    pub(super) fn write_metrics(&mut self, now: Time, kind: ReportKind) {
        // Other pools may have other keys. Only the members of a worker's first pool are known to be its own application.
        let may_report_all = self.machine.is_worker() && self.shared.first_pool.get().is_none();
        if kind == ReportKind::AllMetrics && !may_report_all {
            return self.machine.send_metrics(kind, None);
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
        self.machine.send_metrics(kind, Some(report));
    }
}
