//! The metrics as text for Prometheus, generated from one table.
//!
//! [`table`] lists the name, type, help text and source of each metric. `docs/reference/metrics.md` is generated from it too.
//! memberlist's own metrics have the names that its Prometheus sink gives them, so that existing dashboards work. All
//! others follow the conventions of Prometheus.

pub(crate) mod host;
mod lines;
mod metric;
pub mod table;

use std::sync::Arc;

use lines::Lines;
use metric::{PortReport, Read};

use crate::net::port::Port;
use crate::pool::api::config::PoolConfig;
use crate::runtime::driver::input::Command;
use crate::runtime::node::commands::PendingReply;
use crate::runtime::node::pool::PoolInner;
use crate::runtime::stats::PoolStats;

/// The metrics of `port`, if it is given, and of `pools`. All drivers are asked before the first is waited for.
pub(crate) async fn text(port: Option<&Port>, pools: &[Arc<PoolInner>]) -> String {
    let port = port.map(|port| PortReport { stats: port.stats(), queues: port.queues() });
    let asked: Vec<_> = pools.iter().map(|pool| (pool, PendingReply::begin(pool, Command::Stats))).collect();
    let mut pools = Vec::with_capacity(asked.len());
    for (pool, asked) in asked {
        let answer = async { asked?.answer().await }.await;
        // If the driver has ended, use its last counters.
        let driver_stats = answer.unwrap_or_else(|_| pool.last_stats.lock().clone());
        pools.push((pool.config.config(), pool.stats(driver_stats)));
    }
    render(port.as_ref(), &pools, None)
}

/// The metrics of a simulated pool.
pub fn pool_text(config: &PoolConfig, stats: PoolStats) -> String {
    render(None, &[(config, stats)], None)
}

/// The metrics of a pool, with `port` as the label `worker`.
pub fn worker_text(config: &PoolConfig, stats: PoolStats, port: u16) -> String {
    render(None, &[(config, stats)], Some(port))
}

/// The metrics of a worker's port and listeners, with `number` as the label `worker`.
fn port_text(port: &Port, number: u16) -> String {
    render(Some(&PortReport { stats: port.stats(), queues: port.queues() }), &[], Some(number))
}

fn render(port: Option<&PortReport>, pools: &[(&PoolConfig, PoolStats)], worker: Option<u16>) -> String {
    let mut lines = Lines::default();
    for metric in table::all() {
        lines.begin([metric.name, metric.kind.word(), metric.help]);
        match metric.read {
            Read::Port(read) => port.iter().for_each(|port| {
                lines.set_common(&worker.map(|number| format!("worker=\"{number}\"")).unwrap_or_default());
                read(port, &mut lines);
            }),
            Read::Pool(read) => pools.iter().for_each(|(config, pool)| {
                lines.set_common(&lines::common(config, metric.labels, worker));
                read(pool, &mut lines);
            }),
        }
    }
    lines.finish()
}
