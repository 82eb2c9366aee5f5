//! The tables between `<!-- generated: NAME -->` and `<!-- end -->` match the source.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;

use gossip_core::internal::base::settings::{ConfigKey, Kind};
use gossip_core::internal::pool::api::settings::KEYS as POOL_KEYS;
use gossip_core::internal::runtime::config::KEYS as NODE_KEYS;
use gossip_core::internal::runtime::metrics::table;
use gossip_core::{Config, ConnectSettings, PoolConfig, Refusal};
use parking_lot::Mutex;

use crate::text::{between, quoted, read, root};

/// Fails if the part `name` of the page `docs/FILE` is not `generated`; with `UPDATE_DOCS`
/// set, rewrites it.
#[track_caller]
pub(crate) fn check(file: &str, name: &str, generated: &str) {
    check_part(&format!("docs/{file}"), &format!("<!-- generated: {name} -->\n"), "<!-- end -->", generated);
}

/// Like `check`, for the text between `begin` and `end` in any file.
#[track_caller]
fn check_part(file: &str, begin: &str, end: &str, generated: &str) {
    // The tests run in parallel, and several of them can rewrite the same file.
    static REWRITING: Mutex<()> = Mutex::new(());

    let _turn = REWRITING.lock();
    let text = read(file);
    let (front, rest) = text.split_once(begin).unwrap_or_else(|| panic!("{file} lacks {begin}"));
    let (_, back) = rest.split_once(end).unwrap_or_else(|| panic!("{file} lacks {end} after {begin}"));
    let fresh = format!("{front}{begin}{generated}{end}{back}");
    if text != fresh {
        assert!(std::env::var_os("UPDATE_DOCS").is_some(), "{file} is stale; run: make docs");
        fs::write(root().join(file), &fresh).unwrap_or_else(|error| panic!("{file}: {error}"));
    }
}

/// The settings that deployments need, the most common ones first.
const FIRST: [&str; 15] = [
    "seeds",
    "key_file",
    "map_file",
    "keys",
    "allow_unencrypted",
    "bind_addr",
    "bind_port",
    "advertise_addr",
    "worker_ports",
    "min_hosts",
    "map_size",
    "log_level",
    "name",
    "meta",
    "preset",
];

/// The default, the range and the meaning of the first settings that belong to neither the node nor the pool.
const OF_THE_CALL: [(&str, [&str; 3]); 2] = [
    (
        "keys",
        [
            "empty",
            "keys in base64, separated by commas",
            "encryption keys, instead of `key_file`. The pool encrypts with the first one. Only `connect` has this setting; \
         in Python, it also accepts a list of raw keys",
        ],
    ),
    (
        "preset",
        [
            "`lan`",
            "lan, wan or local",
            "the pool's [preset](#presets). Only `connect` and `gossip_open` have this setting",
        ],
    ),
];

/// The other settings of a pool by subject. Each row has the beginnings of their names.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Identity and the map", &["name", "framing", "label", "map_"]),
    ("Readiness and calls by topic", &["ready_", "min_", "sticky_", "prefer_"]),
    ("Failure detection", &["crash_", "probe_", "indirect_", "disable_tcp", "awareness_", "suspicion_"]),
    ("Security", &["gossip_verify", "remote_", "next_label", "former_label", "skip_", "cidrs_", "require_"]),
    (
        "Gossip and reconnecting",
        &["gossip_", "retransmit_", "push_pull", "tcp_", "reconnect_", "dead_", "dns_"],
    ),
    (
        "Messages and queues",
        &["broadcast_", "message_", "subscription_", "handoff_", "udp_", "enable_", "query_", "max_"],
    ),
    ("Versions and metrics", &["protocol_", "delegate_", "metric_", "queue_"]),
];

/// A number in the largest of `units` of which it is a whole multiple.
pub(crate) fn with_unit(value: &str, units: &[(u64, &str)]) -> String {
    let number: u64 = value.parse().unwrap();
    match units.iter().find(|(size, _)| number > 0 && number.is_multiple_of(*size)) {
        Some((size, unit)) => format!("{} {unit}", number / size),
        None => number.to_string(),
    }
}

fn shown<C>(key: &ConfigKey<C>, value: &str) -> String {
    match key.kind {
        _ if value.is_empty() => "empty".to_owned(),
        Kind::Duration => with_unit(value, &[(3_600_000, "h"), (60_000, "min"), (1000, "s"), (1, "ms")]),
        Kind::Count if key.unit == "bytes" => with_unit(value, &[(1 << 20, "MiB"), (1, "bytes")]),
        _ => format!("`{value}`"),
    }
}

fn row(cells: &[&str]) -> String {
    let cells: Vec<_> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}

/// The row of a key, with the values of other presets where they differ from the default.
fn key_row<C>(key: &ConfigKey<C>, default: &C, presets: &[(&str, C)]) -> String {
    let usual = (key.get)(default);
    let mut defaults = shown(key, &usual);
    for (name, preset) in presets {
        let value = (key.get)(preset);
        if value != usual {
            let _ = write!(defaults, "; `{name}`: {}", shown(key, &value));
        }
    }
    row(&[&format!("`{}`", key.name), &defaults, &key.range.to_string(), key.about])
}

/// The default, the range and the meaning of the key `name`, if it is one of `keys`.
fn describe<C>(keys: &[ConfigKey<C>], config: &C, name: &str) -> Option<[String; 3]> {
    let key = keys.iter().find(|key| key.name == name)?;
    Some([shown(key, &(key.get)(config)), key.range.to_string(), key.about.to_owned()])
}

/// Each variable of `connect`, by its setting.
fn variables() -> BTreeMap<String, String> {
    let source = read("gossip-core/src/runtime/worker/connect/environment.rs");
    let list = between(&source, "\nconst VARIABLES", "\n];").next().unwrap();
    let texts: Vec<_> = quoted(list, '"').map(str::to_owned).collect();
    let mut variables: BTreeMap<_, _> =
        texts.as_chunks().0.iter().cloned().map(|[variable, setting]| (setting, variable)).collect();
    // One variable has both the address and the port.
    variables.insert("bind_port".to_owned(), variables["bind_addr"].clone());
    variables
}

#[test]
fn the_first_settings_are_those_of_the_source() {
    let worker = ConnectSettings::read("shop", &[], []).unwrap();
    let mut variables = variables();
    let mut table =
        String::from("| setting | default | variable | range | meaning |\n| --- | --- | --- | --- | --- |\n");
    for name in FIRST {
        let of_call = || OF_THE_CALL.iter().find(|row| row.0 == name).map(|row| row.1.map(str::to_owned));
        let [default, range, meaning] = describe(NODE_KEYS, &worker.node, name)
            .or_else(|| describe(POOL_KEYS, &worker.pool, name))
            .or_else(of_call)
            .unwrap_or_else(|| panic!("{name} is no setting"));
        let variable =
            variables.remove(name).map_or_else(|| "none".to_owned(), |variable| format!("`{variable}`"));
        table += &row(&[&format!("`{name}`"), &default, &variable, &range, &meaning]);
    }
    assert!(variables.is_empty(), "add the settings of {variables:?} to FIRST");
    check("reference/settings.md", "first", &table);
}

#[test]
fn the_advanced_settings_are_those_of_the_source() {
    const HEAD: &str = "| setting | default | range | meaning |\n| --- | --- | --- | --- |\n";

    let mut node = HEAD.to_owned();
    for key in NODE_KEYS.iter().filter(|key| !FIRST.contains(&key.name)) {
        node += &key_row(key, &Config::default(), &[]);
    }
    check("reference/advanced-settings.md", "node", &node);

    let presets = [("wan", PoolConfig::wan(0)), ("local", PoolConfig::local(0))];
    // The `name` among the first settings is that of the node.
    let mut left: Vec<_> =
        POOL_KEYS.iter().filter(|key| key.name == "name" || !FIRST.contains(&key.name)).collect();
    let mut pool = String::new();
    for (title, beginnings) in GROUPS {
        let _ = write!(pool, "\n### {title}\n\n{HEAD}");
        for beginning in beginnings {
            for key in left.extract_if(.., |key| key.name.starts_with(beginning)) {
                pool += &key_row(key, &PoolConfig::lan(0), &presets);
            }
        }
    }
    assert!(left.is_empty(), "add {left:?} to a group");
    check("reference/advanced-settings.md", "pool", &(pool + "\n"));
}

/// The rows of the settings that differ between `usual` and `worker`.
fn differences<C>(keys: &[ConfigKey<C>], usual: &C, worker: &C) -> String {
    let rows = keys.iter().filter_map(|key| {
        let [usual, worker] = [usual, worker].map(|config| shown(key, &(key.get)(config)));
        (usual != worker).then(|| row(&[&format!("`{}`", key.name), &usual, &worker]))
    });
    rows.collect()
}

#[test]
fn the_defaults_of_connect_are_those_of_the_source() {
    const HEAD: &str = "| setting | in a node of your own | with `connect` |\n| --- | --- | --- |\n";

    let worker = ConnectSettings::read("shop", &[], []).unwrap();
    let of_node = differences(NODE_KEYS, &Config::default(), &worker.node);
    let of_pool = differences(POOL_KEYS, &PoolConfig::lan(1), &worker.pool);
    check("reference/settings.md", "connect", &format!("{HEAD}{of_node}{of_pool}"));
}

fn type_by_name(name: &str) -> &'static str {
    match name.rsplit('_').next() {
        Some("total") => "counter",
        Some("seconds") if !name.ends_with("_age_seconds") => "histogram",
        _ => "gauge",
    }
}

#[test]
fn the_metrics_are_those_of_the_source() {
    let part_of = |name: &str| match name {
        name if name.starts_with("memberlist_") => "memberlist",
        name if name.starts_with("gossip_pool_") => "pools",
        _ => "port",
    };
    for part in ["memberlist", "pools", "port"] {
        // Only memberlist's names don't show the type.
        let has_types = part == "memberlist";
        let head = if has_types {
            "| name | type | meaning |\n| --- | --- | --- |\n"
        } else {
            "| name | meaning |\n| --- | --- |\n"
        };
        let mut rows = String::from(head);
        for metric in table::all().filter(|metric| part_of(metric.name) == part) {
            // Every metric of a pool has the label `pool`; the page says so once.
            let labels: Vec<_> =
                metric.labels.iter().copied().filter(|&label| label != "pool" || part == "port").collect();
            let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
            let (name, kind, help) = (metric.name, metric.kind.word(), metric.help);
            if has_types {
                let _ = writeln!(rows, "| `{name}{labels}` | {kind} | {help} |");
            } else {
                assert_eq!(kind, type_by_name(name), "{name} breaks the rule in docs/reference/metrics.md");
                let _ = writeln!(rows, "| `{name}{labels}` | {help} |");
            }
        }
        check("reference/metrics.md", part, &rows);
    }
}

#[test]
fn the_statuses_are_those_of_the_header() {
    let header = read("include/gossip/gossip.h");
    let (before, _) = header.split_once("} gossip_status_code_t;").unwrap();
    let (_, enumerators) = before.rsplit_once("typedef enum {\n").unwrap();
    let mut rows = String::from("| status | number | retriable | meaning |\n| --- | ---: | --- | --- |\n");
    let mut comment = Vec::new();
    for line in enumerators.lines().map(str::trim) {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text);
            continue;
        }
        let (name, number) = line.trim_end_matches(',').split_once(" = ").unwrap();
        let text = std::mem::take(&mut comment).join(" ");
        let (meaning, retriable) = text.strip_suffix(" Retriable.").map_or((&*text, "no"), |it| (it, "yes"));
        let _ = writeln!(rows, "| `{name}` | {number} | {retriable} | {meaning} |");
    }
    assert!(rows.contains("| yes |"), "the header marks no status as retriable");
    check("reference/statuses.md", "statuses", &rows);
}

#[test]
fn the_refusals_of_each_language_and_the_manual_are_those_of_the_core() {
    let source = read("gossip-core/src/pool/exchange/error.rs");
    let variants = between(&source, "pub enum Refusal {\n", "\n}").next().unwrap();
    let count = variants.matches("#[error(").count() - variants.matches("#[doc(hidden)]").count();
    assert_eq!(Refusal::NAMES.len(), count, "add the new reason to Refusal::NAMES");

    let (mut c, mut cpp, mut python, mut rows) = (String::new(), String::new(), String::new(), Vec::new());
    for (refusal, _) in Refusal::NAMES {
        let (number, name) = refusal.listed();
        let (upper, rust) = (name.to_uppercase(), format!("{refusal:?}").replace("(0)", ""));
        let find = |next| variants.split_once(&format!("    {rust}{next}"));
        let (before, _) = find(',').or_else(|| find('(')).unwrap();
        // Its doc comment must have one line.
        let meaning = between(before, "/// ", "\n").last().unwrap();
        let _ = writeln!(c, "    /// {meaning}\n    GOSSIP_REFUSAL_{upper} = {number},");
        let _ = writeln!(cpp, "    {name} = GOSSIP_REFUSAL_{upper},");
        let _ = writeln!(python, "    {upper} = \"{name}\"\n    \"\"\"{meaning}\"\"\"");
        let is_alike = rust.to_lowercase() == name.replace('_', "");
        let in_rust = if is_alike { String::new() } else { format!(" (Rust: `{rust}`)") };
        rows.push(format!("| `{upper}`{in_rust} | {meaning} |\n"));
    }
    rows.sort();
    check(
        "reference/statuses.md",
        "refusals",
        &format!("| reason | meaning |\n| --- | --- |\n{}", rows.concat()),
    );
    check_part("gossip-ffi/src/values/error.rs", "// generated: refusals\n", "    // end", &c);
    check_part("include/gossip/errors.hpp", "// generated: refusals\n", "    // end", &cpp);
    check_part("bindings/python/src/gossip/errors.py", "# generated: refusals\n", "    # end", &python);
}
