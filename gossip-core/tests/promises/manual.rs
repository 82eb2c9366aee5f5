//! The limits that the membership rules and the manual give.
//!
//! Everywhere in the campaign, a limit or an exemption has a comment with its source: the number of a rule in
//! `MEMBERSHIP.md`, or a page. Their times are for the preset `lan`, and grow with the settings.

use std::time::Duration;

use gossip_core::PoolConfig;

pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

#[derive(Debug, Clone, Copy, Default)]
pub struct Limits {
    /// Rule 6: after a few round trips
    pub round_trips: Duration,
    /// guides/map.md: about a second
    pub about_a_second: Duration,
    /// Rule 7: `query_timeout` and 10 s
    pub response_valid: Duration,
    /// Rule 8: four times `probe_timeout`
    pub address_check: Duration,
    /// Rule 15: about `reconnect_interval`
    pub reunion: Duration,
    /// memberlist/messages.md: two push/pull intervals
    pub stored: Duration,
    /// The time to fetch a missing broadcast, even without UDP.
    pub repair: Duration,
    /// One attempt of the automatic join: connecting, writing and reading.
    pub attempt: Duration,
    /// A connection that a cut has stalled is given up after `tcp_timeout`.
    pub recovery: Duration,
    /// After a cut, suspicions and health scores may last this long.
    pub aftermath: Duration,
    /// TUNNELS.md: until the nodes have noticed a new firewall
    pub firewall_noticed: Duration,
    /// TUNNELS.md: until a new node has noticed it
    pub tunnel_found: Duration,
    pub gossip_interval: Duration,
    /// How much longer than with the preset `lan` it takes to find a failure.
    slowness: f64,
}

impl Limits {
    pub fn new(config: &PoolConfig, has_far_hosts: bool) -> Self {
        let probes = config.probe_interval.as_secs_f64();
        let slowness = probes * f64::from(config.suspicion_mult) / 4.0;
        Self {
            // A round trip takes up to 160 ms to a far host, and otherwise up to 2 ms.
            round_trips: if has_far_hosts { millis(1500) } else { millis(100) },
            about_a_second: config.gossip_interval * 15 / 2,
            response_valid: config.query_timeout + Duration::from_secs(10),
            address_check: config.probe_timeout * 4,
            reunion: config.reconnect_interval + config.probe_interval * 5,
            stored: config.push_pull_interval * 2,
            repair: config.probe_interval * 10,
            attempt: config.tcp_timeout * 3 + secs(1),
            recovery: config.tcp_timeout,
            aftermath: secs(60).mul_f64(slowness),
            firewall_noticed: config.probe_interval * 2 + config.probe_timeout * 2,
            tunnel_found: config.probe_timeout * 3,
            gossip_interval: config.gossip_interval,
            slowness,
        }
    }

    /// A time that the manual gives for the detection of failures.
    pub fn detection(&self, seconds: u64) -> Duration {
        secs(seconds).mul_f64(self.slowness)
    }
}
