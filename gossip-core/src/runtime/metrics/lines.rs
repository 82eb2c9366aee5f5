//! The lines of the text format, version 0.0.4.
//!
//! <https://github.com/prometheus/docs/blob/main/docs/instrumenting/exposition_formats.md>

use std::fmt::{Display, Write};

use crate::base::histogram::{Histogram, Scale, Seconds};
use crate::base::printable::is_unfit;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::topics::TopicStats;

/// Milliseconds in a second: the unit of timers in Go's metrics library.
const MILLIS: f64 = 1000.0;

/// The text so far, and the metric that is being written.
#[derive(Default)]
pub(crate) struct Lines {
    text: String,
    /// The metric's name, type and help text.
    metric: [&'static str; 3],
    is_described: bool,
    /// The rendered labels that every line gets.
    common: String,
}

/// The labels that all lines of a pool have, rendered. The metric's `own` labels replace configured ones of the same
/// name, which only `topic` can have. So does the port of a `worker`.
pub(super) fn common(pool: &PoolConfig, own: &[&str], worker: Option<u16>) -> String {
    let mut labels = String::new();
    label(&mut labels, "pool", &pool.id.to_string());
    if let Some(port) = worker {
        label(&mut labels, "worker", &port.to_string());
    }
    let is_replaced = |name: &str| own.contains(&name) || worker.is_some() && name == "worker";
    for (name, value) in pool.metric_labels.iter().filter(|(name, _)| !is_replaced(name)) {
        label(&mut labels, name, value);
    }
    labels
}

impl Lines {
    /// Begins a metric. Its help text and type are written before its first line.
    pub(super) fn begin(&mut self, metric: [&'static str; 3]) {
        self.metric = metric;
        self.is_described = false;
    }

    pub(super) fn set_common(&mut self, labels: &str) {
        labels.clone_into(&mut self.common);
    }

    pub(super) fn finish(self) -> String {
        self.text
    }

    /// The metric's only value.
    pub(crate) fn value(&mut self, value: impl Display) {
        self.line("", None, value);
    }

    /// A value with one more label.
    pub(crate) fn labelled(&mut self, name: &str, text: &str, value: impl Display) {
        self.line("", Some((name, text)), value);
    }

    /// Values with a label each.
    pub(crate) fn each<'t, V>(&mut self, name: &str, values: impl IntoIterator<Item = (&'t str, V)>)
    where
        V: Display,
    {
        for (text, value) in values {
            self.labelled(name, text, value);
        }
    }

    /// Calls `write` for each topic. The lines that it writes get the label `topic`.
    pub(crate) fn by_topic(&mut self, topics: &[TopicStats], write: impl Fn(&mut Self, &TopicStats)) {
        let len = self.common.len();
        for stats in topics {
            label(&mut self.common, "topic", &printable(&stats.topic));
            write(self, stats);
            self.common.truncate(len);
        }
    }

    pub(crate) fn histogram<S: Scale>(&mut self, histogram: &Histogram<S>) {
        for (upper, count) in histogram.cumulative() {
            self.line("_bucket", Some(("le", &upper.to_string())), count);
        }
        self.line("_bucket", Some(("le", "+Inf")), histogram.count());
        self.line("_sum", None, histogram.sum());
        self.line("_count", None, histogram.count());
    }

    /// Durations in milliseconds, like the timers of Go's metrics library but without quantiles.
    pub(crate) fn timer(&mut self, durations: &Histogram<Seconds>) {
        self.line("_sum", None, durations.sum() * MILLIS);
        self.line("_count", None, durations.count());
    }

    fn line(&mut self, suffix: &str, own: Option<(&str, &str)>, value: impl Display) {
        let [name, kind, help] = self.metric;
        if !std::mem::replace(&mut self.is_described, true) {
            let _ = writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}");
        }
        let mut labels = self.common.clone();
        if let Some((name, text)) = own {
            label(&mut labels, name, text);
        }
        // Writing to a string cannot fail.
        let _ = match labels.is_empty() {
            true => writeln!(self.text, "{name}{suffix} {value}"),
            false => writeln!(self.text, "{name}{suffix}{{{labels}}} {value}"),
        };
    }
}

/// Writes control characters as `\u{1b}`, because the format has an escape only for the line feed. They would end a
/// string of C, or control a terminal. Different topics stay different.
fn printable(topic: &str) -> String {
    let mut text = String::new();
    for letter in topic.replace("\\u{", "\\u{5c}u{").chars() {
        if is_unfit(letter) && letter != '\n' {
            text.extend(letter.escape_unicode());
        } else {
            text.push(letter);
        }
    }
    text
}

/// Appends a label to others.
fn label(labels: &mut String, name: &str, value: &str) {
    if !labels.is_empty() {
        labels.push(',');
    }
    labels.push_str(name);
    labels.push_str("=\"");
    for letter in value.chars() {
        match letter {
            '\\' => labels.push_str("\\\\"),
            '"' => labels.push_str("\\\""),
            '\n' => labels.push_str("\\n"),
            letter => labels.push(letter),
        }
    }
    labels.push('"');
}
