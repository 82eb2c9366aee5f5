//! The settings, metrics and functions that the manual names exist.

use std::collections::BTreeSet;

use gossip_core::internal::pool::api::settings::KEYS as POOL_KEYS;
use gossip_core::internal::runtime::config::KEYS as NODE_KEYS;
use gossip_core::internal::runtime::metrics::table;
use gossip_core::{CheckKind, Config, Finding, Gossip, PathState, PoolConfig};

use crate::pages::pages;
use crate::text::{between, prose, quoted, read};

/// The methods of other languages that the pages for operators mention.
const METHODS: &[&str] = &["set_log"];

/// The functions that the C header declares, and the callbacks of its delegate.
fn functions(header: &str) -> Vec<&str> {
    let code = || header.lines().filter(|line| !line.trim_start().starts_with(['/', '*']));
    let declared = code().filter_map(|line| line.split_once('(')?.0.rsplit([' ', '*']).next());
    let callbacks = code().flat_map(|line| between(line, "(*", ")"));
    declared.filter(|name| name.starts_with("gossip_")).chain(callbacks).collect()
}

/// The text under a heading of the second level, without code blocks.
fn section(file: &str, heading: &str) -> String {
    let page = prose(&read(file));
    let found = page.split("\n## ").find_map(|section| section.strip_prefix(&format!("{heading}\n")));
    found.unwrap_or_else(|| panic!("{file} has no section {heading}")).to_owned()
}

#[test]
fn every_reason_and_every_queue_is_explained() {
    let loopback = vec![[127, 0, 0, 1].into()];
    let node = Gossip::new(Config { bind_addr: loopback, bind_port: 0, ..Config::default() }).unwrap();
    node.register_pool(PoolConfig::lan(1), None).unwrap();
    let pages = read("docs/reference/metrics.md") + &read("design/LIMITS.md");

    let mut seen = 0;
    for line in node.metrics().lines() {
        for label in ["reason=\"", "queue=\""] {
            let Some(value) = between(line, label, "\"").next() else { continue };
            assert!(
                pages.contains(&format!("`{value}`")),
                "docs/reference/metrics.md does not explain {label}{value}\""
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
    let (text, header) = (node.metrics(), read("include/gossip/gossip.h"));
    let known: BTreeSet<_> = between(&text, "reason=\"", "\"")
        .chain(NODE_KEYS.iter().map(|key| key.name))
        .chain(POOL_KEYS.iter().map(|key| key.name))
        .chain(table::all().map(|metric| metric.name))
        .chain(Finding::ALL.iter().map(|finding| finding.name()))
        .chain(CheckKind::ALL.iter().map(|kind| kind.name()))
        .chain(PathState::ALL.iter().map(|path| path.name()))
        .chain(functions(&header))
        .chain(METHODS.iter().copied())
        .collect();
    let prose = prose(&read("docs/operations/troubleshooting.md"))
        + &section("docs/operations/operations.md", "Alerts")
        + &section("docs/reference/advanced-settings.md", "Tuning")
        + &section("docs/reference/limits.md", "Sizes and queues");
    let is_name =
        |name: &&str| name.contains('_') && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let names: Vec<_> =
        quoted(&prose, '`').map(|code| code.split('{').next().unwrap()).filter(is_name).collect();
    for name in &names {
        assert!(known.contains(name), "{name} is no setting, metric, reason or function");
    }
    assert!(names.len() > 60, "only {} names seen", names.len());
}

#[test]
fn every_name_with_the_prefix_of_the_library_exists() {
    let header = read("include/gossip/gossip.h");
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let known: BTreeSet<_> = functions(&header)
        .into_iter()
        .chain(header.split(|c| !is_part(c)).filter(|word| word.ends_with("_t")))
        .chain(POOL_KEYS.iter().map(|key| key.name))
        .chain(table::all().map(|metric| metric.name))
        .collect();
    let mut names = Vec::new();
    for file in pages().into_iter().filter(|file| file.starts_with("docs/")) {
        // The agent has its own metrics, which its tests compare with this section.
        let page = prose(&read(&file)).split("\n## The agent\n").next().unwrap().to_owned();
        let found = quoted(&page, '`').filter_map(|code| code.split(['(', '{']).next());
        let found = found.filter(|name| name.starts_with("gossip_") && name.chars().all(is_part));
        names.extend(found.map(|name| (file.clone(), name.to_owned())));
    }
    assert!(names.len() > 300, "only {} names seen", names.len());
    // A name that ends with `_` is a prefix.
    names.retain(|(_, name)| !name.ends_with('_') && !known.contains(name.as_str()));
    assert!(names.is_empty(), "no function, type, setting or metric has these names: {names:?}");
}

#[test]
fn the_names_of_wire_that_the_manual_shows_are_public() {
    use gossip_core::wire::{label, limits};

    assert_eq!((limits::META_MAX, limits::LABEL_MAX), (512, 255));
    assert_eq!(label::split(b"\xf4\x04shop!"), Ok((&b"shop"[..], &b"!"[..])));
}
