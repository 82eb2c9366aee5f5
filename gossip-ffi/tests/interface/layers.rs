//! Each folder of this crate uses only the folders below it.

#[path = "../../../gossip-core/tests/imports/mod.rs"]
#[allow(dead_code)]
mod imports;

use imports::Imports;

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
