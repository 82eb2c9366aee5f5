//! Compiles the programs that the tests run.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use crate::support::{include_dir, library_dir, root, run};

/// Compiles a C program once, however many tests need it, and links it to the library. Examples
/// use the oldest supported dialect, because users copy them.
pub(crate) fn compile_c(source: &str) -> PathBuf {
    static COMPILED: Mutex<BTreeMap<PathBuf, String>> = Mutex::new(BTreeMap::new());
    let is_example = source.starts_with("examples");
    let dialect = if is_example { "-std=c99" } else { "-std=c23" };
    let dir = library_dir();
    let name = Path::new(source).file_stem().expect("a source has a name");
    // Each test program has its own folder, because they run at the same time.
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(concat!(env!("CARGO_CRATE_NAME"), "-bin"));
    fs::create_dir_all(&folder).expect("the folder can be made");
    let program = folder.join(name);
    let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(other) = compiled.get(&program) {
        assert_eq!(source, other, "two programs of one name");
        return program;
    }
    let mut cc = Command::new("cc");
    cc.args([dialect, "-g", "-Wall", "-Wextra", "-Wconversion", "-pedantic", "-Werror"]);
    cc.arg("-I").arg(include_dir()).arg(root().join(source)).arg("-o").arg(&program);
    cc.arg("-L").arg(dir).args(["-lgossip", "-pthread"]);
    run(cc.arg(format!("-Wl,-rpath,{}", dir.display())));
    compiled.insert(program.clone(), source.to_owned());
    program
}

/// Runs `compiler` with `-o program`, unless the same command has made it and its sources are unchanged.
pub(crate) fn compile_stale(compiler: &mut Command, program: &Path) {
    let beside =
        |suffix: &str| program.with_file_name(format!("{}.{suffix}", program.file_name().unwrap().display()));
    let (sources, made_by) = (beside("d"), beside("command"));
    compiler.args(["-MMD", "-MF"]).arg(&sources).arg("-o").arg(program);
    let command = format!("{compiler:?}");
    let is_fresh = fs::read_to_string(&made_by).is_ok_and(|former| former == command)
        && changed(program).is_some_and(|made| is_older(&sources, made).unwrap_or(false));
    if !is_fresh {
        let _ = fs::remove_file(&made_by);
        run(compiler);
        fs::write(made_by, command).expect("the folder takes a file");
    }
}

/// Whether all files of a list that a compiler wrote are older than `made`.
fn is_older(sources: &Path, made: SystemTime) -> Option<bool> {
    let text = fs::read_to_string(sources).ok()?;
    let (_, files) = text.split_once(": ")?;
    // A backslash escapes a space in a path, and continues a line.
    let files = files.replace("\\ ", "\0");
    let mut files = files.split_whitespace().filter(|word| *word != "\\").map(|file| file.replace('\0', " "));
    Some(files.all(|file| changed(Path::new(&file)).is_some_and(|changed| changed < made)))
}

fn changed(file: &Path) -> Option<SystemTime> {
    fs::metadata(file).ok()?.modified().ok()
}
