//! Checks the imports between files.
//!
//! A folder imports only the folders below it, as the crate's documentation lists them, and only the files of one folder
//! may import each other in a cycle. The protocol uses no crate for sockets, threads or the system.

mod imports;

use imports::{Imports, circles};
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

/// Folders of `pool`, and the others of it that each may name. Drivers are above all of them.
const LAYERS: [(&str, &[&str]); 7] = [
    ("pool/exchange", &[]),
    ("pool/api", &["pool/exchange"]),
    ("pool/context", &["pool/api", "pool/exchange"]),
    ("pool/parts", &["pool/context", "pool/api", "pool/exchange"]),
    ("pool/machine", &["pool/parts", "pool/context", "pool/api", "pool/exchange"]),
    ("runtime", DRIVERS_USE),
    ("sim", DRIVERS_USE),
];

const DRIVERS_USE: &[&str] = &["pool/machine", "pool/api", "pool/exchange"];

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

/// With these, the same inputs could give different outputs.
const SYSTEM_CRATES: [&str; 13] = [
    "arc_swap",
    "crossbeam_channel",
    "gethostname",
    "getrandom",
    "gossip_os",
    "if_addrs",
    "memmap2",
    "nix",
    "once_cell",
    "parking_lot",
    "rustix",
    "socket2",
    "tokio",
];

#[test]
fn the_protocol_uses_no_crate_for_the_system() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut paths = Vec::from(["base", "wire", "mux", "swim", "pool"].map(|name| source.join(name)));
    let (mut seen, mut breaches) = (0, Vec::new());
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        seen += 1;
        let text = fs::read_to_string(&path).unwrap();
        let words = text.split(|letter: char| !letter.is_alphanumeric() && !"_:".contains(letter));
        let roots = words.filter_map(|word| Some(word.split_once("::")?.0));
        for name in roots.filter(|root| SYSTEM_CRATES.contains(root)) {
            breaches.push(format!("{} uses {name}", path.display()));
        }
    }

    assert!(seen > 100, "only {seen} files seen: the test looks in the wrong place");
    assert!(breaches.is_empty(), "{}", breaches.join("\n"));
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
