//! The part of the driver that gives the pool's metrics to the other workers of its host.

use bytes::Bytes;

use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::report_format::encode_metrics;
use crate::pool::api::request::MAX_REQUEST_LEN;
use crate::pool::machine::links::AskedReport;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::Input;
use crate::runtime::metrics::host::render_aside;

/// The most requests that wait for one text. Further ones are refused.
const ASKERS_MAX: usize = 64;

impl Driver {
    /// Requests that arrive while the text is being written share it, so they occupy only one thread.
    pub(super) fn on_metrics_asked(&mut self, now: Time, asked: AskedReport) {
        if self.metrics_askers.len() == ASKERS_MAX {
            return self.core.machine.send_report(asked, None);
        }
        self.metrics_askers.push(asked);
        if self.metrics_askers.len() == 1 {
            let (inputs, stats) = (self.shared.resources.inputs.clone(), self.current_stats(now));
            let done = move |text: String| _ = inputs.send(Input::Metrics(encode_metrics(&text).into()));
            render_aside(&self.shared, stats, Box::new(done));
        }
    }

    pub(super) fn send_metrics(&mut self, now: Time, report: &Bytes) {
        if report.len() > MAX_REQUEST_LEN {
            warn_limited!(
                self.limiter, now, "other workers omit the metrics of this one, because they are too large",
                hint: "shorten metric_labels, or use fewer or shorter topics", bytes = report.len()
            );
        }
        for asked in std::mem::take(&mut self.metrics_askers) {
            self.core.machine.send_report(asked, Some(report.clone()));
        }
    }
}
