//! The settings, metrics and functions that the manual names exist.

use std::collections::BTreeSet;

use gossip_core::pool::keys::KEYS as POOL_KEYS;
use gossip_core::runtime::config::KEYS as NODE_KEYS;
use gossip_core::runtime::metrics::table;
use gossip_core::{CheckKind, Config, Finding, Gossip, PathState, PoolConfig};

use crate::text::{between, prose, quoted, read};

/// The functions that the pages for operators mention.
const FUNCTIONS: &[&str] = &["add_seeds", "gossip_set_log", "notify_alive", "set_log"];

#[test]
fn every_reason_and_every_queue_is_explained() {
    let loopback = vec![[127, 0, 0, 1].into()];
    let node = Gossip::new(Config { bind_addr: loopback, bind_port: 0, ..Config::default() }).unwrap();
    node.register_pool(PoolConfig::lan(1), None).unwrap();
    let pages = read("docs/metrics.md") + &read("design/LIMITS.md");

    let mut seen = 0;
    for line in node.metrics().lines() {
        for label in ["reason=\"", "queue=\""] {
            let Some(value) = between(line, label, "\"").next() else { continue };
            assert!(
                pages.contains(&format!("`{value}`")),
                "docs/metrics.md does not explain {label}{value}\""
            );
            seen += 1;
        }
    }
    assert!(seen > 100, "only {seen} seen");
}

#[test]
fn the_pages_for_operators_name_metrics_and_settings_that_exist() {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    let node = Gossip::new(Config { bind_addr, bind_port: 0, ..Config::default() }).unwrap();
    node.register_pool(PoolConfig::lan(1), None).unwrap();
    let text = node.metrics();
    let known: BTreeSet<_> = between(&text, "reason=\"", "\"")
        .chain(NODE_KEYS.iter().map(|key| key.name))
        .chain(POOL_KEYS.iter().map(|key| key.name))
        .chain(table::all().map(|metric| metric.name))
        .chain(Finding::ALL.iter().map(|finding| finding.name()))
        .chain(CheckKind::ALL.iter().map(|kind| kind.name()))
        .chain(PathState::ALL.iter().map(|path| path.name()))
        .chain(FUNCTIONS.iter().copied())
        .collect();
    let limits = read("docs/limits.md").split("\n## Rare cases").next().unwrap().to_owned();
    let (deployment, configuration) = (prose(&read("docs/deployment.md")), read("docs/configuration.md"));
    let alerts = between(&deployment, "\n## Alerts", "\n## ").next().unwrap();
    let (_, tuning) = configuration.split_once("\n## Tuning").unwrap();
    let prose = prose(&read("docs/troubleshooting.md")) + alerts + tuning + &limits;
    let is_name =
        |name: &&str| name.contains('_') && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let names: Vec<_> =
        quoted(&prose, '`').map(|code| code.split('{').next().unwrap()).filter(is_name).collect();
    for name in &names {
        assert!(known.contains(name), "{name} is no setting, metric, reason or function");
    }
    assert!(names.len() > 60, "only {} names seen", names.len());
}
