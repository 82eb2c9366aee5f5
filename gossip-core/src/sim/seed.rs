//! The seeds with which a scenario is run.

use std::ops::Range;
use std::panic::Location;
use std::path::Path;

use crate::sim::world::World;

/// Runs `scenario` in a new world for each of `count` seeds. A failure prints the command that repeats it.
///
/// `GOSSIP_SEED` selects a single seed. `GOSSIP_SIM_SEEDS` replaces `count`, `GOSSIP_SIM_SEEDS_AT_MOST` limits it, and
/// `GOSSIP_SIM_FIRST` sets the first seed.
#[track_caller]
pub fn for_each_seed(count: u64, scenario: impl Fn(&mut World)) {
    let test = this_test(Location::caller());
    for seed in seeds(count) {
        let mut world = World::new(seed);
        world.test = Some(test.clone());
        scenario(&mut world);
        world.check_endings();
    }
}

/// The seeds a scenario runs with; see [`for_each_seed`].
pub fn seeds(count: u64) -> Range<u64> {
    if let Some(one) = number("GOSSIP_SEED") {
        return one..one.saturating_add(1);
    }
    let most = number("GOSSIP_SIM_SEEDS_AT_MOST").unwrap_or(u64::MAX);
    let count = number("GOSSIP_SIM_SEEDS").unwrap_or_else(|| count.min(most));
    let first = number("GOSSIP_SIM_FIRST").unwrap_or(0);
    first..first.saturating_add(count)
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    match text.trim().parse() {
        Ok(number) => Some(number),
        Err(_) => panic!("{variable} is {text:?}, must be a whole number"),
    }
}

/// The command that runs the calling test again. The test harness names threads after their tests.
fn this_test(caller: &Location<'_>) -> String {
    let arguments: Vec<_> = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let package = std::env::var("CARGO_PKG_NAME").ok();
    command(&arguments, package.as_deref(), std::thread::current().name(), Path::new(caller.file()))
}

fn command(arguments: &[String], package: Option<&str>, thread: Option<&str>, file: &Path) -> String {
    let (Some(package), Some(test)) = (package, thread.filter(|&name| name != "main")) else {
        // Not a test under cargo: repeat the whole program.
        let quoted = arguments.iter().map(|word| format!("'{}'", word.replace('\'', r"'\''")));
        return quoted.collect::<Vec<_>>().join(" ");
    };
    let target = test_target(arguments, file).map(|name| format!(" --test {name}")).unwrap_or_default();
    format!("cargo test -p {package}{target} -- --include-ignored --exact {test}")
}

/// `NAME`, if `file` is `tests/NAME.rs` or in `tests/NAME/`, and that integration test is the running program.
fn test_target<'f>(arguments: &[String], file: &'f Path) -> Option<&'f str> {
    let below = file.iter().take_while(|part| *part != "src").skip_while(|part| *part != "tests").nth(1)?;
    let name = Path::new(below).file_stem()?.to_str()?;
    let (program, _hash) = Path::new(arguments.first()?).file_name()?.to_str()?.rsplit_once('-')?;
    (program == name.replace('-', "_")).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_fits_the_package_and_the_kind_of_test() {
        let program = ["deps/my_sim-12ab".to_owned()];
        for (file, target) in [
            ("tests/my-sim.rs", " --test my-sim"),
            ("shop/tests/my_sim/crash.rs", " --test my_sim"),
            ("tests/common/mod.rs", ""),
            ("src/tests/my_sim.rs", ""),
        ] {
            let expected = format!("cargo test -p shop{target} -- --include-ignored --exact a::b");
            assert_eq!(command(&program, Some("shop"), Some("a::b"), Path::new(file)), expected);
        }
        assert_eq!(command(&program, Some("shop"), Some("main"), Path::new("a.rs")), "'deps/my_sim-12ab'");
    }
}
