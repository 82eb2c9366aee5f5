//! The warning about entries of the map with a stamp from the future.

use std::time::{Duration, SystemTime};

use gossip_core::internal::base::limit::Limiter;
use gossip_core::internal::base::time::Time;
use gossip_core::{PoolConfig, Put};

use crate::hosts::{Hosts, joined};
use crate::{SECOND, capture};

const DAY: Duration = Duration::from_secs(86_400);

fn config() -> PoolConfig {
    PoolConfig { map_size: 1 << 20, ..PoolConfig::lan(1) }
}

fn right_time(hosts: &Hosts) -> SystemTime {
    SystemTime::UNIX_EPOCH + 20_000 * DAY + hosts.now.since(Time::ZERO)
}

/// `host` writes `key`, with a clock that is `ahead`.
fn write(hosts: &mut Hosts, host: usize, key: &str, ahead: Duration) {
    let (now, clock) = (hosts.now, right_time(hosts) + ahead);
    let put = Put { own: false, ttl: None };
    hosts.list[host].machine.write_entry(now, clock, key, Some(b"on"), put).unwrap();
}

/// The warnings of `host`, whose clock is right, about the entries that arrive until it may warn again.
fn warnings(hosts: &mut Hosts, host: usize) -> Vec<String> {
    hosts.run_for(Limiter::PERIOD + SECOND);
    capture::begin();
    let clock = right_time(hosts);
    hosts.list[host].machine.check_clocks(clock);
    capture::take("WARN")
}

fn assert_names(warnings: &[String], parts: &[&str]) {
    let is_right = matches!(warnings, [line] if parts.iter().all(|part| line.contains(part)));
    assert!(is_right, "{warnings:#?}");
}

#[test]
fn a_writer_that_inherits_a_stamp_is_not_blamed_for_it() {
    let mut hosts = joined(3, &config());
    write(&mut hosts, 0, "flag", DAY);
    assert_names(&warnings(&mut hosts, 2), &["future time", "=n0"]);

    for writer in [1, 0] {
        write(&mut hosts, writer, "flag", Duration::ZERO);
        write(&mut hosts, writer, "flag", Duration::ZERO);
        assert_eq!(warnings(&mut hosts, 2), [""; 0]);
    }
}

#[test]
fn an_inherited_stamp_hides_no_clock_that_is_wrong_now() {
    let mut hosts = joined(3, &config());
    write(&mut hosts, 0, "flag", DAY);
    warnings(&mut hosts, 2);

    for _ in 0..2 {
        write(&mut hosts, 0, "flag", Duration::ZERO);
        write(&mut hosts, 1, "two\nlines", DAY / 24);
        assert_names(&warnings(&mut hosts, 2), &["key=two\\nlines", "last_writer=n1"]);
    }
}

/// A new member can't tell whose clock made a stamp.
#[test]
fn a_new_member_says_that_the_stamp_may_be_inherited() {
    let mut hosts = Hosts::new(&[config(), config(), config()]);
    hosts.join(1, 0);
    write(&mut hosts, 0, "flag", DAY);
    hosts.run_for(5 * SECOND);
    write(&mut hosts, 1, "flag", Duration::ZERO);
    hosts.run_for(5 * SECOND);

    hosts.join(2, 0);

    assert_names(&warnings(&mut hosts, 2), &["key=flag", "last_writer=n1", "an earlier write"]);
}
