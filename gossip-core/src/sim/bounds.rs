//! Upper bounds for the protocol's timing, computed from the configuration.
//!
//! The formulas are written here a second time, so that a mistake in the rules doesn't also change the expected values.

use std::time::Duration;

use crate::swim::tuning::Tuning;

/// The shortest and the longest time a suspect has to refute, in a cluster of `nodes`.
pub fn suspicion(tuning: &Tuning, nodes: usize) -> (Duration, Duration) {
    let scale = (nodes.max(1) as f64).log10().max(1.0);
    let least = tuning.probe_interval.mul_f64(f64::from(tuning.suspicion_mult) * scale);
    (least, least * tuning.suspicion_max_timeout_mult)
}

/// The time in which a broadcast reaches every reachable member. Relayed messages need `2 log2(n)` rounds, and the rest
/// is a margin for queueing.
pub fn spread(tuning: &Tuning, nodes: usize) -> Duration {
    tuning.gossip_interval * (8 + 2 * log2(nodes))
}

/// The time in which all members detect a crash in an otherwise healthy network: a member probes the node, the
/// suspicion expires after its maximum timeout, and the death is gossiped.
///
/// Each member probes the node with probability `1/n` in each interval, so all miss it `k` times in a row with
/// probability `e^-k`. For 14 intervals that is one in a million.
pub fn detection(tuning: &Tuning, nodes: usize) -> Duration {
    tuning.probe_interval * 15 + suspicion(tuning, nodes).1 + spread(tuning, nodes)
}

/// The time in which all member lists agree once the faults have ended. It allows a node with the worst health score to
/// probe the remaining failures, suspicions to expire or be refuted, and each node to exchange its state with a few
/// others.
pub fn agreement(tuning: &Tuning, nodes: usize) -> Duration {
    let probing = tuning.probe_interval * 15 * tuning.awareness_max;
    let exchanging = tuning.push_pull_interval * 4 * push_pull_scale(nodes);
    probing + suspicion(tuning, nodes).1 + exchanging + spread(tuning, nodes) + tuning.stream_timeout
}

fn push_pull_scale(nodes: usize) -> u32 {
    if nodes <= 32 { 1 } else { log2(nodes) - 4 }
}

/// The logarithm to base 2, rounded up.
fn log2(nodes: usize) -> u32 {
    nodes.max(1).next_power_of_two().ilog2()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;

    #[test]
    fn the_formulas_give_memberlists_numbers() {
        let checked = PoolConfig::lan(0).check().unwrap();

        let (least, most) = suspicion(checked.tuning(), 100);

        assert_eq!((least, most), (Duration::from_secs(8), Duration::from_secs(48)));
        assert_eq!([32, 33, 64, 65, 128].map(push_pull_scale), [1, 2, 2, 3, 3]);
    }
}
