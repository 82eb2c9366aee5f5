//! Each folder of this crate uses only the folders below it, and no files import each other in a cycle.

#[path = "../../../gossip-core/tests/imports/mod.rs"]
#[allow(dead_code)]
mod imports;

use imports::{Imports, circles};

/// From the bottom up.
const FOLDERS: [&str; 3] = ["boundary", "values", "calls"];

#[test]
fn folders_import_downward_only() {
    let level = |file: &str| {
        let level = FOLDERS.iter().position(|folder| file.split('/').next() == Some(folder));
        level.unwrap_or_else(|| panic!("{file} is outside {FOLDERS:?}"))
    };
    let mut seen = 0;
    for (file, used) in Imports::of_the_crate().iter() {
        for target in used {
            assert!(level(target) <= level(file), "{file} uses {target}");
            seen += 1;
        }
    }
    assert!(seen > 100, "only {seen} imports found");
}

#[test]
fn no_files_import_each_other_in_a_cycle() {
    let imports = Imports::of_the_crate();
    for folder in FOLDERS {
        let files = imports.within(folder);
        assert!(files.len() > 4, "only {} files found in {folder}", files.len());
        assert_eq!(circles(&files), [[""; 0]; 0], "cycles in {folder}");
    }
}
