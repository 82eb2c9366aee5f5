//! Where things are, which tools are there, and what the header declares, for the tests of
//! the C interface.
// Each test program uses its own part.
#![allow(dead_code)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The root of the repository.
pub(crate) fn root() -> &'static Path {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    folders.find(|folder| folder.join("Cargo.lock").exists()).expect("the package is in the workspace")
}

/// What C programs get as `-I`.
pub(crate) fn include_dir() -> PathBuf {
    root().join("include")
}

/// Whether `tool` is there; without it, what it would have shown is skipped in sight of all.
pub(crate) fn has(tool: &str, would_show: &str) -> bool {
    let is_there = Command::new(tool).arg("--version").output().is_ok();
    if !is_there {
        gossip_testing::skip(&format!("{tool}, for {would_show}"));
    }
    is_there
}

/// What a command prints; it must end well.
pub(crate) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert!(
        output.status.success(),
        "{command:?} ended with {}\n{}{}",
        output.status,
        text(&output.stdout),
        text(&output.stderr)
    );
    text(&output.stdout)
}

/// Compiles a program in C, and links it to the library.
pub(crate) fn compile_c(source: &Path) -> PathBuf {
    let name = source.file_stem().expect("a source has a name");
    let (program, dir) = (Path::new(env!("CARGO_TARGET_TMPDIR")).join(name), library_dir());
    let mut cc = Command::new("cc");
    cc.args(["-std=c23", "-g", "-Wall", "-Wextra", "-Wconversion", "-pedantic", "-Werror"]);
    cc.arg("-I").arg(include_dir()).arg(source).arg("-o").arg(&program);
    run(cc.arg("-L").arg(dir).args(["-lgossip", "-pthread"]).arg(format!("-Wl,-rpath,{}", dir.display())));
    program
}

/// Cargo, without the variables that `cargo test` sets for a test. The build script of ring reads them, so with them
/// the whole library would be built again, and once more by the next command.
fn cargo() -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    for (name, _) in std::env::vars_os() {
        let prefixes = ["CARGO_MANIFEST_", "CARGO_PKG_", "OUT_DIR"];
        if prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            cargo.env_remove(name);
        }
    }
    cargo
}

/// Builds the library of `package` for the profile whose folder is `dir`, unless `tests/run.py` has done so.
pub(crate) fn build(package: &str, dir: &Path) {
    if std::env::var_os("GOSSIP_TEST_BUILT").is_none() {
        let mut build = cargo();
        build.args(["build", "--quiet", "--locked", "--lib", "-p", package, "-p", "gossip-testing"]);
        run(build.args(dir.ends_with("release").then_some("--release")).current_dir(root()));
    }
}

/// The folder that holds the library, freshly built, under the names it is linked and loaded by.
pub(crate) fn library_dir() -> &'static Path {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| {
        // The test is in target/PROFILE/build/PACKAGE/HASH/out.
        let test = std::env::current_exe().expect("the test knows where it is");
        let dir = test.ancestors().nth(5).expect("it is in a target folder").to_owned();
        build("gossip-ffi", &dir);
        assert!(dir.join("libgossip.so").exists(), "{} holds no libgossip.so", dir.display());
        let soname = format!("libgossip.so.{}.{}", version("MAJOR"), version("MINOR"));
        // An existing link stays, because other test programs may be loading the library through it.
        let link = dir.join(soname);
        let made = std::os::unix::fs::symlink("libgossip.so", &link);
        assert!(link.exists(), "{}: {made:?}", link.display());
        dir
    })
}

/// A part of the library's version.
pub(crate) fn version(part: &str) -> &'static str {
    match part {
        "MAJOR" => env!("CARGO_PKG_VERSION_MAJOR"),
        _ => env!("CARGO_PKG_VERSION_MINOR"),
    }
}

/// A function as the header declares it.
#[derive(Debug)]
pub(crate) struct Function {
    /// Its comment, one line after the other.
    pub(crate) comment: String,
    /// The type that it returns.
    pub(crate) returns: String,
    /// Its name.
    pub(crate) name: String,
    /// Its parameters with their types.
    pub(crate) parameters: Vec<String>,
}

impl Function {
    /// Whether it returns a status.
    pub(crate) fn can_fail(&self) -> bool {
        self.returns == "gossip_status_t"
    }

    fn parse(comment: String, declaration: &str) -> Self {
        let words = declaration.replace("GOSSIP_API", "").replace("GOSSIP_NODISCARD", "");
        let (head, rest) = words.split_once('(').expect("a function has parameters");
        let (parameters, _) = rest.rsplit_once(')').expect("they end");
        let (returns, name) = head.rsplit_once([' ', '*']).expect("a function has a type and a name");
        let returns = format!("{}{}", returns.trim(), if head.contains('*') { " *" } else { "" });
        let parameters = parameters.split(',').map(str::trim).filter(|parameter| *parameter != "void");
        let parameters = parameters.map(|words| words.split_whitespace().collect::<Vec<_>>().join(" "));
        Self { comment, returns, name: name.to_owned(), parameters: parameters.collect() }
    }
}

/// Every function of the header, in its order.
pub(crate) fn functions() -> Vec<Function> {
    functions_in(&fs::read_to_string(include_dir().join("gossip/gossip.h")).expect("the header is there"))
}

/// Every function that a header declares, in its order.
pub(crate) fn functions_in(header: &str) -> Vec<Function> {
    let (mut found, mut comment, mut declaration) = (Vec::new(), String::new(), String::new());
    for line in header.lines() {
        if let Some(text) = line.strip_prefix("///") {
            comment.push_str(text.trim_end());
            comment.push('\n');
        } else if line.starts_with("GOSSIP_API") || !declaration.is_empty() {
            declaration.push_str(line);
            declaration.push(' ');
            if line.ends_with(';') {
                found.push(Function::parse(std::mem::take(&mut comment), &declaration));
                declaration.clear();
            }
        } else {
            comment.clear();
        }
    }
    found
}
