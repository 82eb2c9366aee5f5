//! The description of a metric.

use crate::net::port::PortQueues;
use crate::net::stats::PortStats;
use crate::runtime::metrics::lines::Lines;
use crate::runtime::stats::PoolStats;

/// One metric.
#[derive(Debug)]
#[non_exhaustive]
pub struct Metric {
    /// Its name; histograms and timers add `_bucket`, `_sum`, `_count`.
    pub name: &'static str,
    /// Its type.
    pub kind: MetricKind,
    /// Its labels, besides those that the configuration adds.
    pub labels: &'static [&'static str],
    /// What it means.
    pub help: &'static str,
    pub(super) read: Read,
}

/// The type of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricKind {
    /// A number that only rises.
    Counter,
    /// A number as it is now.
    Gauge,
    /// Samples in buckets.
    Histogram,
    /// Only the count and sum of samples, like a timer of memberlist.
    Summary,
}

impl MetricKind {
    /// The name of the type in the Prometheus text.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
            Self::Summary => "summary",
        }
    }
}

/// Where the values of a metric come from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Read {
    Port(fn(&PortReport, &mut Lines)),
    Pool(fn(&PoolStats, &mut Lines)),
}

/// What the metrics of a port are read from.
pub(super) struct PortReport {
    pub(super) stats: PortStats,
    pub(super) queues: PortQueues,
}

/// A row of the table: source, type, name, field and help text. With `by`, the metric has that label, and one line for
/// each listed field or each value that a function returns.
macro_rules! metric {
    (pool $kind:ident $name:ident by $label:ident = $values:ident, $help:literal) => {
        metric!(@ $kind $name ["pool", stringify!($label)] $help, Pool(|pool, lines| {
            lines.each(stringify!($label), $values(pool));
        }))
    };
    (pool $kind:ident $name:ident by $label:ident { $($text:ident: $($field:ident).+,)+ }, $help:literal) => {
        metric!(@ $kind $name ["pool", stringify!($label)] $help, Pool(|pool, lines| {
            lines.each(stringify!($label), [$((stringify!($text), pool.$($field).+)),+]);
        }))
    };
    (port $kind:ident $name:ident by $label:ident { $($text:ident: $($field:ident).+,)+ }, $help:literal) => {
        metric!(@ $kind $name [stringify!($label)] $help, Port(|port, lines| {
            lines.each(stringify!($label), [$((stringify!($text), port.$($field).+)),+]);
        }))
    };
    (pool Histogram $name:ident $($field:ident).+, $help:literal) => {
        metric!(@ Histogram $name ["pool"] $help, Pool(|pool, lines| lines.histogram(&pool.$($field).+)))
    };
    (pool Summary $name:ident $($field:ident).+, $help:literal) => {
        metric!(@ Summary $name ["pool"] $help, Pool(|pool, lines| lines.timer(&pool.$($field).+)))
    };
    (pool $kind:ident $name:ident $($field:ident).+, $help:literal) => {
        metric!(@ $kind $name ["pool"] $help, Pool(|pool, lines| lines.value(pool.$($field).+)))
    };
    (port $kind:ident $name:ident $($field:ident).+, $help:literal) => {
        metric!(@ $kind $name [] $help, Port(|port, lines| lines.value(port.$($field).+)))
    };
    ($topics:ident by topic Counter $name:ident { $($text:ident: $field:ident,)+ }, $help:literal) => {
        metric!(@ Counter $name ["pool", "topic", "outcome"] $help, Pool(|pool, lines| {
            lines.by_topic(&pool.machine.$topics, |lines, topic| {
                lines.each("outcome", [$((stringify!($text), topic.counts.$field)),+]);
            });
        }))
    };
    ($topics:ident by topic Histogram $name:ident $field:ident, $help:literal) => {
        metric!(@ Histogram $name ["pool", "topic"] $help, Pool(|pool, lines| {
            lines.by_topic(&pool.machine.$topics, |lines, topic| lines.histogram(&topic.$field));
        }))
    };
    ($topics:ident by topic Gauge $name:ident $field:ident, $help:literal) => {
        metric!(@ Gauge $name ["pool", "topic"] $help, Pool(|pool, lines| {
            lines.by_topic(&pool.machine.$topics, |lines, topic| lines.value(topic.$field));
        }))
    };
    (hosts Gauge $name:ident $field:ident, $help:literal) => {
        metric!(@ Gauge $name ["pool", "seed_host"] $help, Pool(|pool, lines| {
            pool.machine.$field.iter().for_each(|host| lines.labelled("seed_host", &host.to_string(), 1));
        }))
    };
    (receiver $kind:ident $name:ident $field:ident, $help:literal) => {
        metric!(@ $kind $name [] $help, Port(|port, lines| {
            port.queues.packets.iter().for_each(|queue| lines.value(queue.$field));
        }))
    };
    (listener $kind:ident $name:ident $field:ident, $help:literal) => {
        metric!(@ $kind $name ["listener"] $help, Port(|port, lines| {
            let queues = port.queues.listeners.iter();
            queues.for_each(|(name, queue)| lines.labelled("listener", &name.to_string(), queue.$field));
        }))
    };
    (@ $kind:ident $name:ident [$($label:expr),*] $help:literal, $of:ident($read:expr)) => {
        Metric {
            name: stringify!($name),
            kind: MetricKind::$kind,
            labels: &[$($label),*],
            help: $help,
            read: $crate::runtime::metrics::metric::Read::$of($read),
        }
    };
}
pub(super) use metric;
