//! Each folder of the command uses only the folders below it.

#[path = "../../gossip-core/tests/imports/mod.rs"]
#[allow(dead_code)]
mod imports;

use imports::Imports;

/// From the bottom up, as `src/lib.rs` lists them.
const FOLDERS: [&str; 10] =
    ["base", "output", "config", "api", "state", "http", "routes", "daemon", "cli", "fuzzing"];

#[test]
fn folders_of_the_command_import_downward_only() {
    let level = |file: &str| FOLDERS.iter().position(|folder| file.split('/').next() == Some(folder));
    let mut seen = 0;
    for (file, used) in
        Imports::of_the_crate().iter().filter(|(file, _)| !["lib", "main"].contains(&file.as_str()))
    {
        let own = level(file).unwrap_or_else(|| panic!("{file} is outside {FOLDERS:?}"));
        for target in used {
            assert!(level(target) <= Some(own), "{file} uses {target}");
            seen += 1;
        }
    }
    assert!(seen > 100, "only {seen} imports found");
}
