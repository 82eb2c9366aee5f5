//! The limits that the manual gives.
//!
//! Everywhere in the campaign, a limit or an exemption has a comment with the page and the words that allow it. A test
//! looks each of these quotations up. The manual gives its times for the preset `lan`; they grow with the settings.

use std::fs;
use std::path::Path;
use std::time::Duration;

use gossip_core::PoolConfig;

use crate::elsewhere::read_sources;

pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

#[derive(Debug, Clone, Copy, Default)]
pub struct Limits {
    /// joining.md: "After a few round trips"
    pub round_trips: Duration,
    /// map.md: "about a second"
    pub about_a_second: Duration,
    /// joining.md: "four times `probe_timeout`"
    pub address_check: Duration,
    /// joining.md: "about `reconnect_interval`"
    pub reunion: Duration,
    /// messages.md: "two push/pull intervals"
    pub stored: Duration,
    /// The time to fetch a missing broadcast, even without UDP.
    pub repair: Duration,
    /// One attempt of the automatic join: connecting, writing and reading.
    pub attempt: Duration,
    /// A connection that a cut has stalled is given up after `tcp_timeout`.
    pub recovery: Duration,
    /// After a cut, suspicions and health scores may last this long.
    pub aftermath: Duration,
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
            address_check: config.probe_timeout * 4,
            reunion: config.reconnect_interval + config.probe_interval * 5,
            stored: config.push_pull_interval * 2,
            repair: config.probe_interval * 10,
            attempt: config.tcp_timeout * 3 + secs(1),
            recovery: config.tcp_timeout,
            aftermath: secs(60).mul_f64(slowness),
            gossip_interval: config.gossip_interval,
            slowness,
        }
    }

    /// A time that the manual gives for the detection of failures.
    pub fn detection(&self, seconds: u64) -> Duration {
        secs(seconds).mul_f64(self.slowness)
    }
}

/// The words of a text, without the markup of links and emphasis.
fn words(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some((before, link)) = rest.split_once("](") {
        plain += before;
        rest = link.split_once(')').map_or("", |(_, after)| after);
    }
    plain += rest;
    plain.replace(['[', '*'], "").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_quotations_are_in_the_manual() {
    let core = Path::new(env!("CARGO_MANIFEST_DIR"));
    let sources = read_sources(&core.join("tests/promises")) + &read_sources(&core.join("src/sim"));
    let comments = sources.lines().filter_map(|line| line.trim().strip_prefix("//"));
    let quotations: Vec<_> = comments.filter_map(|comment| comment.split_once(".md: \"")).collect();
    let mut missing = quotations.clone();
    missing.retain(|(page, quotation)| {
        let page = core.join(format!("../docs/{}.md", page.trim_start_matches(['/', ' '])));
        !words(&fs::read_to_string(page).unwrap()).contains(&words(quotation.trim_end_matches('"')))
    });

    assert!(!quotations.is_empty());
    assert!(
        missing.is_empty(),
        "the manual has changed; update these comments, and check their limits: {missing:#?}"
    );
}
