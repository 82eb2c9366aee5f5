//! Checks the imports between files, and the targets of log records.
//!
//! A folder imports only the folders below it, as the crate's documentation lists them, and only the files of one folder
//! may import each other in a cycle. A build without default features shows that nothing below `net` needs sockets or a
//! runtime.

mod imports;

use imports::{Imports, circles, production, sources};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// Each folder and the folders it may import from, itself aside.
const FLOORS: [(&str, &[&str]); 8] = [
    ("base", &[]),
    ("wire", &["base"]),
    ("mux", &["base"]),
    ("swim", &["base", "wire"]),
    ("pool", &["base", "wire", "mux", "swim"]),
    ("net", &["base", "mux"]),
    ("runtime", &["base", "wire", "mux", "swim", "pool", "net"]),
    ("sim", &["base", "wire", "mux", "swim", "pool", "runtime"]),
];

/// What `swim` may use of `wire`: types and their encoding, no layers.
const SWIM_USES_OF_WIRE: [&str; 3] = ["wire/message", "wire/encode", "wire/decode"];

/// Folders of `pool`, and the others of it that each may name. Hosts are above all of them.
const LAYERS: [(&str, &[&str]); 8] = [
    ("pool/exchange", &[]),
    ("pool/api", &["pool/exchange"]),
    ("pool/context", &["pool/api", "pool/exchange"]),
    ("pool/parts", &["pool/context", "pool/api", "pool/exchange"]),
    ("pool/machine", &["pool/parts", "pool/context", "pool/api", "pool/exchange"]),
    ("pool/core", &["pool/machine", "pool/api", "pool/exchange"]),
    ("runtime", HOSTS_USE),
    ("sim", HOSTS_USE),
];

const HOSTS_USE: &[&str] = &["pool/core", "pool/machine", "pool/api", "pool/exchange"];

fn folder(module: &str) -> &str {
    module.split('/').next().unwrap_or_default()
}

#[test]
fn folders_import_downward_only() {
    let imports = Imports::of_the_crate();
    let mut breaches = Vec::new();
    let mut seen = 0;
    for (file, used) in imports.iter() {
        let Some((_, below)) = FLOORS.iter().find(|(name, _)| *name == folder(file)) else { continue };
        for target in used {
            seen += 1;
            let allowed = folder(target) == folder(file) || below.contains(&folder(target));
            let narrow = folder(file) == "swim" && folder(target) == "wire";
            if !allowed || narrow && !SWIM_USES_OF_WIRE.contains(&target.as_str()) {
                breaches.push(format!("{file} uses {target}"));
            }
        }
    }

    assert!(seen > 100, "only {seen} imports seen: the test looks in the wrong place");
    assert!(breaches.is_empty(), "upward imports:\n{}", breaches.join("\n"));
}

#[test]
fn layers_of_a_pool_name_only_those_below() {
    let imports = Imports::of_the_crate();
    let is_in = |file: &str, layer: &str| Path::new(file).starts_with(layer);
    let mut breaches = Vec::new();
    for (layer, below) in LAYERS {
        let mut files = imports.iter().filter(|(file, _)| is_in(file, layer)).peekable();
        assert!(files.peek().is_some(), "{layer} has no files");
        for (file, used) in files {
            let allowed =
                |target: &&String| is_in(target, layer) || below.iter().any(|other| is_in(target, other));
            let above = used.iter().filter(|target| is_in(target, "pool") && !allowed(target));
            breaches.extend(above.map(|target| format!("{file} uses {target}")));
        }
    }

    assert!(breaches.is_empty(), "imports from above:\n{}", breaches.join("\n"));
}

#[test]
fn a_part_of_a_machine_names_no_other() {
    let part = |file: &str| file.strip_prefix("pool/parts/")?.split('/').next().map(str::to_owned);
    let imports = Imports::of_the_crate().within("pool");
    let mut parts = BTreeSet::new();
    for (file, used) in &imports {
        let Some(own) = part(file) else { continue };
        let others: Vec<_> =
            used.iter().filter(|target| part(target).is_some_and(|other| other != own)).collect();
        assert!(others.is_empty(), "{file} uses {others:?}");
        parts.insert(own);
    }

    assert!(parts.len() > 5, "only {parts:?} seen");
}

#[test]
fn no_cycle_of_imports_leaves_its_folder() {
    let imports = Imports::of_the_crate();

    for name in ["base", "wire", "mux", "swim", "pool", "runtime", "net", "sim"] {
        let within = imports.within(name);
        assert!(within.len() > 4, "only {} files seen in {name}", within.len());
        assert_eq!(circles(&within), [[""; 0]; 0], "files of {name} in circles");
    }
}

#[test]
fn a_cycle_counts_only_between_folders() {
    let cycles = |one: &str, other: &str| {
        let uses = |from: &str, to: &str| (from.to_owned(), BTreeSet::from([to.to_owned()]));
        circles(&[uses(one, other), uses(other, one)].into()).len()
    };

    assert_eq!([cycles("a/b/x", "a/b/y"), cycles("a/b", "a/b/y")], [0, 0]);
    assert_eq!([cycles("a/b/x", "a/c/y"), cycles("a/x", "a/b/y")], [1, 1]);
}

/// Programs filter their logs by these targets. A file that moves keeps its target in a constant `LOG`.
const LOG_TARGETS: &str = "
    base::settings::warnings net::accept_loop net::dns net::port net::seed_port net::sniff net::srv net::udp
    pool::context pool::context::calls::sent pool::context::calls::served pool::context::changes
    pool::machine::commands pool::machine::exchanges pool::machine::inbound pool::machine::layers
    pool::machine::leave pool::machine::map_file pool::machine::minimums pool::machine::readiness
    pool::machine::seeds pool::machine::services pool::parts::admission pool::parts::broadcast
    pool::parts::broadcast::receiving pool::parts::broadcast::repair pool::parts::crashes::accepted
    pool::parts::crashes::checks pool::parts::crashes::lack pool::parts::crashes::opened
    pool::parts::links::dispatch pool::parts::links::inbox pool::parts::links::outbound pool::parts::map
    pool::parts::map::saving pool::parts::map::spreading pool::parts::map::streams pool::parts::member_log
    pool::parts::messages::receiving pool::parts::messages::sending pool::parts::migration::coordinator
    pool::parts::migration::participant pool::parts::migration::stage pool::parts::publications::cursors
    pool::parts::publications::subscriber pool::parts::publications::subscriptions pool::parts::push_pull
    pool::parts::push_pull::joins pool::parts::rejoin::blocked_ports pool::parts::rejoin::isolation
    pool::parts::rejoin::lost pool::parts::rejoin::lost_hosts pool::parts::rejoin::seed_hints
    pool::parts::rejoin::seeds pool::parts::services pool::parts::tunnels::blocks
    runtime::address runtime::answer runtime::callbacks
    runtime::driver runtime::driver::inbound runtime::driver::keys runtime::driver::map_saves
    runtime::driver::metrics runtime::driver::seeds runtime::key_file runtime::launch runtime::map_file
    runtime::map_file::journal::merging runtime::map_file::journal::write_queue runtime::map_file::rescue
    runtime::map_file::sharing runtime::map_file::strangers runtime::node runtime::node::exposure
    runtime::stream runtime::threads::wait_group swim::alarm swim::alive swim::arrivals::newcomers
    swim::arrivals::takeover swim::own::announce swim::own::deaths swim::probes::probe
    swim::suspicions::contact swim::suspicions::crash swim::suspicions::decline swim::suspicions::reports
    swim::suspicions::roll_call";

/// The target of each log record in the code of `file`.
fn log_targets(file: &str, code: &str) -> Vec<String> {
    let constant =
        code.split_once("const LOG: &str = \"gossip_core::").and_then(|(_, rest)| rest.split('"').next());
    let mut targets = Vec::new();
    for call in ["error!(", "warn!(", "warn_limited!(", "info!(", "debug!(", "trace!("] {
        for arguments in code.split(call).skip(1).map(str::trim_start) {
            if let Some(literal) = arguments.strip_prefix("target: \"gossip_core::") {
                targets.extend(literal.split('"').next().map(str::to_owned));
                continue;
            }
            let uses_constant = arguments.starts_with("target: LOG");
            assert_eq!(uses_constant, constant.is_some(), "{file} logs under two targets");
            targets.push(constant.map_or_else(|| file.replace('/', "::"), str::to_owned));
        }
    }
    targets
}

#[test]
fn log_targets_stay_when_files_move() {
    let targets: BTreeSet<_> = sources().iter().flat_map(|(file, code)| log_targets(file, code)).collect();

    let lost: Vec<_> = LOG_TARGETS.split_whitespace().filter(|target| !targets.contains(*target)).collect();

    assert!(lost.is_empty(), "nothing logs under {lost:?}");
}

#[test]
fn every_log_target_is_listed() {
    // This file only defines a macro.
    let files = sources().into_iter().filter(|(file, _)| file != "base/limit");
    let mut targets: BTreeSet<_> = files.flat_map(|(file, code)| log_targets(&file, &code)).collect();

    targets.retain(|target| LOG_TARGETS.split_whitespace().all(|listed| listed != target));

    assert!(targets.is_empty(), "add {targets:?} to LOG_TARGETS");
}

#[test]
fn only_unit_tests_are_left_out_of_a_file() {
    let text = "#[cfg(test)]\nmod tests;\nuse a;\n#[cfg(test)]\nmod tests {\n    use b;\n}\nuse c; // use d;";

    let code = production(text);

    assert_eq!(
        ["a", "b", "c", "d"].map(|name| code.contains(&format!("use {name}"))),
        [true, false, true, false]
    );
}

#[test]
fn the_crate_forbids_unsafe_code() {
    let lib = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/lib.rs")).unwrap();

    assert!(lib.contains("#![forbid(unsafe_code)]"));
}
