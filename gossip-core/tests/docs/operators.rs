//! The tables in which operators look up warnings and findings are those of the source.

use std::collections::BTreeSet;
use std::fs;

use gossip_core::{Finding, PathState};

use crate::generated::check;
use crate::messages::{message, warnings};
use crate::text::{read, root};

/// The hint in the arguments of a log macro, if it is a constant text.
fn hint(arguments: &str) -> Option<String> {
    let (_, rest) = ["hint: \"", "hint = \""].iter().find_map(|start| arguments.split_once(start))?;
    Some(rest.split_once('"')?.0.split("\\\n").map(str::trim_start).collect())
}

#[test]
fn the_warnings_are_those_of_the_source() {
    let row = |call: &String| {
        let hint = hint(call).unwrap_or_else(|| "(see the record)".to_owned());
        format!("| {} | {hint} |\n", message(call).unwrap())
    };
    let rows: BTreeSet<_> = warnings().iter().map(row).collect();
    check(
        "logging.md",
        "warnings",
        &format!("| warning | hint |\n| --- | --- |\n{}", String::from_iter(rows)),
    );
}

#[test]
fn the_findings_are_those_of_the_source() {
    let rows: Vec<_> = Finding::ALL.iter().map(|it| format!("| `{}` | {it} |\n", it.name())).collect();
    check(
        "troubleshooting.md",
        "findings",
        &format!("| finding | meaning |\n| --- | --- |\n{}", rows.concat()),
    );
}

#[test]
fn every_state_of_a_path_is_explained() {
    let page = read("docs/troubleshooting.md");
    let (_, table) = page.split_once("| path | meaning |").unwrap();
    for path in PathState::ALL {
        assert!(table.contains(&format!("| `{}` |", path.name())), "{path:?}");
    }
}

#[test]
fn code_fences_pair_up() {
    let paths = fs::read_dir(root().join("docs")).unwrap().map(|entry| entry.unwrap().path());
    for path in paths.filter(|path| path.extension().is_some_and(|extension| extension == "md")) {
        let page = fs::read_to_string(&path).unwrap();
        let fences: Vec<_> = page.lines().map(str::trim).filter(|line| line.starts_with("```")).collect();
        assert!(fences.chunks(2).all(|pair| pair.get(1) == Some(&"```")), "{}", path.display());
    }
}
