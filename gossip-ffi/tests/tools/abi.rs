//! Programs that were compiled against the last release run with this library: `abidiff`
//! compares the header with that of the release, or of the commit in `GOSSIP_TEST_RELEASE`.
//!
//! Functions and enumerators may be added, and so may callbacks at the end of the delegate. Any other change needs a
//! new library: raise the minor version (from 1.0 the major version) and `GOSSIP_ABI_VERSION`.
//!
//! That the library is what the header says is shown by `exports.rs` and `layout.rs`.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{functions_in, has, include_dir, root, run};

const DELEGATE_END: &str = "\n} gossip_delegate_t;";

fn header() -> String {
    fs::read_to_string(include_dir().join("gossip/gossip.h")).expect("the header is there")
}

fn released_header() -> Option<String> {
    let mut history = Command::new("python3");
    history.arg(root().join("tests/compat/history.py")).arg("abi");
    let output = history.args(std::env::var_os("GOSSIP_TEST_RELEASE")).output().expect("Python runs");
    if !output.status.success() {
        gossip_testing::skip(&format!("the release: {}", String::from_utf8_lossy(&output.stderr).trim_end()));
        return None;
    }
    let tree = PathBuf::from(String::from_utf8_lossy(&output.stdout).trim_end());
    Some(fs::read_to_string(tree.join("include/gossip/gossip.h")).expect("the release has a header"))
}

/// Whether the versions allow breaking changes, because both the library's name and the ABI's number are new.
fn is_new_library(former: &str, later: &str) -> bool {
    let differs = |definition: &str| {
        let [former, later] = [former, later]
            .map(|header| header.lines().find(|line| line.contains(definition)).expect("it is defined"));
        former != later
    };
    differs("GOSSIP_ABI_VERSION =")
        && (differs("#define GOSSIP_VERSION_MAJOR") || differs("#define GOSSIP_VERSION_MINOR"))
}

/// What `header` declares, as a library in which no function does anything: its types are C's alone, while
/// libgossip's own describe all of Rust's. The tags of structs are left out, because a binary doesn't contain them.
fn stub(name: &str, header: &str) -> PathBuf {
    let mut source = String::new();
    for line in header.lines() {
        let is_tagged = line.starts_with("typedef struct ") && line.ends_with('{');
        source += if is_tagged { "typedef struct {" } else { line };
        source.push('\n');
    }
    for function in functions_in(header) {
        let parameters =
            if function.parameters.is_empty() { "void".into() } else { function.parameters.join(", ") };
        let (returns, name) = (&function.returns, &function.name);
        writeln!(source, "{returns} {name}({parameters}) {{ __builtin_trap(); }}").expect("a text grows");
    }
    // No signature names an enumeration: they cross as numbers.
    for part in header.split("typedef enum {").skip(1) {
        let name =
            part.split_once("\n} ").and_then(|(_, rest)| rest.split_once(';')).expect("it has a name").0;
        writeln!(source, "{name} abi_{name};").expect("a text grows");
    }
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let (path, library) = (folder.join(format!("{name}.c")), folder.join(format!("{name}.so")));
    fs::write(&path, source).expect("the folder takes a file");
    let mut cc = Command::new("cc");
    cc.args(["-std=c11", "-g", "-gdwarf-4", "-shared", "-fPIC", "-Wno-unused-parameter"]);
    run(cc.arg(&path).arg("-o").arg(&library));
    library
}

/// `later` without the callbacks that follow the last one of `former`.
fn without_new_callbacks(former: &str, later: &str) -> String {
    let mut header = later.to_owned();
    loop {
        let end = header.find(DELEGATE_END).expect("the header has a delegate");
        let (front, callback) = header[..end].rsplit_once("(*").expect("the delegate has a callback");
        if former.contains(&format!("(*{})", callback.split(')').next().unwrap_or_default())) {
            return header;
        }
        let line = front.rfind('\n').expect("it is not the first line");
        header.replace_range(line..end, "");
    }
}

/// The changes between two headers, except for additions. `name` keeps the files of the tests apart.
fn differences(name: &str, former: &str, later: &str) -> Option<String> {
    let mut abidiff = Command::new("abidiff");
    abidiff.arg("--no-added-syms").arg(stub(&format!("{name}_former"), former));
    abidiff.arg(stub(name, &without_new_callbacks(former, later)));
    let told = abidiff.output().expect("it runs");
    let words = String::from_utf8_lossy(&told.stdout).into_owned() + &String::from_utf8_lossy(&told.stderr);
    // Bits: 1 and 2 are errors, 4 a change, 8 one that certainly breaks programs.
    match told.status.code() {
        Some(0) => None,
        Some(code) if code & 3 == 0 => Some(words),
        _ => panic!("abidiff: {words}"),
    }
}

#[test]
fn a_program_of_the_last_release_runs_with_this_library() {
    if !has("cc", "the binary interface") || !has("abidiff", "the binary interface") {
        return;
    }
    let Some(former) = released_header() else { return };
    if is_new_library(&former, &header()) {
        return;
    }

    if let Some(words) = differences("abi", &former, &header()) {
        panic!("programs break; gossip-ffi/tests/tools/abi.rs says what to do\n{words}");
    }
}

#[test]
fn what_breaks_programs_is_found_and_what_does_not_is_allowed() {
    if !has("cc", "the binary interface") || !has("abidiff", "the binary interface") {
        return;
    }
    let header = header();
    let breaks = |name: &str, from: &str, to: &str| {
        assert!(header.contains(from), "the header has no {from}");
        differences(name, &header, &header.replacen(from, to, 1)).is_some()
    };

    assert!(breaks("abi_field", "    size_t struct_size;", "    size_t struct_size;\n    size_t another;"));
    assert!(breaks("abi_callback", "uint64_t dropped);", "uint32_t dropped);"));
    assert!(breaks("abi_code", "GOSSIP_ERR_CLOSED = -5", "GOSSIP_ERR_CLOSED = -99"));
    assert!(breaks("abi_gone", "gossip_abi_version(void)", "gossip_abi_version_now(void)"));
    assert!(breaks(
        "abi_type",
        "gossip_listener_kind(const gossip_listener_t *",
        "gossip_listener_kind(const gossip_t *"
    ));
    assert!(!breaks(
        "abi_new_code",
        "GOSSIP_ERR_NOT_TAKEN = -35,",
        "GOSSIP_ERR_NOT_TAKEN = -35, GOSSIP_ERR_LATER = -36,"
    ));
    assert!(!breaks("abi_new_callback", DELEGATE_END, &format!("\n    void (*later)(void);{DELEGATE_END}")));
    let later = "void gossip_later(void) {}\n\nGOSSIP_API uint32_t gossip_abi_version(void);";
    assert!(!breaks("abi_new", "GOSSIP_API uint32_t gossip_abi_version(void);", later));
}
