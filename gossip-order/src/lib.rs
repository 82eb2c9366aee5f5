//! For build scripts: places the functions that a node runs next to each other.
//!
//! An idle node runs about a fifth of the library's code. But Linux maps 64 KiB around each page that a process touches,
//! so scattered functions make nearly all of it resident.
//!
//! `make function-order` records the list. Its names have Rust's default mangling, v0, which tells the instances of
//! a generic function apart. A name that matches nothing only leaves its function where it was.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// Patterns of symbols, in groups with an empty line between them.
const FUNCTIONS: &str = include_str!("../functions.txt");

/// GNU ld needs minutes for so many patterns, and LLD a second. Older versions of LLD are untested.
const LLD_MIN: u32 = 21;

/// Orders the functions in a release build for Linux, if the linker is LLD. That is Rust's default on x86-64.
pub fn apply() {
    if variable("PROFILE") == "release" && variable("CARGO_CFG_TARGET_OS") == "linux" {
        let folder = PathBuf::from(variable("OUT_DIR"));
        let path = folder.join("order.ld");
        // The compiler splits the value of -Wl at commas.
        let option = if path.to_string_lossy().contains(',') { "-T" } else { "-Wl,-T," };
        let argument = format!("{option}{}", path.display());
        let is_supported =
            fs::write(&path, script("main")).is_ok() && lld_version(&argument, &folder) >= Some(LLD_MIN);
        if is_supported && fs::write(&path, script(FUNCTIONS)).is_ok() {
            println!("cargo:rustc-link-arg={argument}");
        }
    }
}

/// With `INSERT`, a linker script adds to the default one.
fn script(functions: &str) -> String {
    let mut script = String::from("SECTIONS { .text.hot : {\n*(\n");
    for name in functions.lines() {
        script += &if name.is_empty() {
            ")\n*(\n".into()
        } else {
            format!(".text.{name}* .text.hot.{name}* .text.unlikely.{name}*\n")
        };
    }
    // A build with a profile gives this prefix to the functions that run most often.
    script + ")\n*(.text.hot.*)\n} } INSERT BEFORE .text;\n"
}

/// Links an empty program with this argument. `None` if that fails, or with another linker.
fn lld_version(argument: &str, folder: &Path) -> Option<u32> {
    fs::write(folder.join("empty.rs"), "fn main() {}").ok()?;
    let mut rustc = Command::new(variable("RUSTC"));
    rustc.args(["empty.rs", "--target", &variable("TARGET"), &format!("-Clink-arg={argument}")]);
    rustc.args(variable("CARGO_ENCODED_RUSTFLAGS").split_terminator('\x1f'));
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    rustc.current_dir(folder).output().ok().filter(|output| output.status.success())?;
    // LLD writes its version into the section .comment.
    let program = fs::read(folder.join("empty")).ok()?;
    String::from_utf8_lossy(&program).rsplit_once("LLD ")?.1.split_once('.')?.0.parse().ok()
}

fn variable(name: &str) -> String {
    env::var(name).unwrap_or_default()
}
