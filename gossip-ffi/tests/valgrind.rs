//! The programs of `tests/c` under valgrind, which finds leaks and invalid accesses in the Rust code too.
//!
//! To check only some of them, set `GOSSIP_TEST_PROGRAMS="headers queue"`.

mod support;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, fs, thread};

use support::compile::compile_c;
use support::{has, programs, progress_of_programs, root};

const LEFT_OUT: [&str; 6] = [
    // These count allocations, memory or threads, and would see those of valgrind.
    "allocations",
    "loading",
    "soak",
    // These depend on the signal masks in /proc, which are valgrind's own.
    "process",
    "sigwait",
    // Valgrind only imitates a limit on file descriptors. At that limit, its `socketpair` returns closed ones.
    "descriptors",
];

/// These end threads and processes in the middle of their work, and so leave memory behind.
const LEAVE_MEMORY: [&str; 3] = ["cancel", "exits", "forks"];

/// The installed suppressions for leaks. Only the release build needs the others, which could hide a bug here.
fn suppressions() -> &'static Path {
    static FILE: OnceLock<PathBuf> = OnceLock::new();
    FILE.get_or_init(|| {
        let installed = fs::read_to_string(root().join("cmake/checkers/valgrind.supp")).expect("it is there");
        let leaks: String =
            installed.split_inclusive("}\n").filter(|entry| entry.contains("Memcheck:Leak")).collect();
        written("leaks.supp", &leaks)
    })
}

fn written(name: &str, text: &str) -> PathBuf {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&file, text).expect("the folder takes a file");
    file
}

/// Compiles a program and runs it under valgrind. The error contains its output.
fn check(source: &str, may_leak: bool) -> Result<(), String> {
    let mut valgrind = Command::new("valgrind");
    // Without fair scheduling, a thread that polls may keep all others from running.
    valgrind.args(["--quiet", "--fair-sched=try", "--error-exitcode=9"]);
    // A test build has no debug information. Reading that of libc would only delay each start.
    valgrind.arg("--read-inline-info=no");
    valgrind.arg(if may_leak { "--leak-check=no" } else { "--leak-check=full" });
    // A forked child loses the memory of its parent's threads. So leaks don't change the exit status, and
    // only those of the first process count.
    valgrind.arg("--errors-for-leak-kinds=none").arg(format!("--suppressions={}", suppressions().display()));
    valgrind.arg(compile_c(source)).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());

    let process = valgrind.spawn().expect("valgrind starts");
    let prefix = format!("=={}==", process.id());
    let ended = process.wait_with_output().expect("valgrind ends");
    let output = String::from_utf8_lossy(&ended.stderr);
    if !ended.status.success() {
        return Err(format!("{source} ended with {}:\n{output}", ended.status));
    }
    if output.lines().any(|line| line.contains(&prefix) && line.contains("lost in loss record")) {
        return Err(format!("{source} leaks; see the lines with {prefix}:\n{output}"));
    }
    Ok(())
}

fn has_tools() -> bool {
    ["cc", "valgrind"].iter().all(|tool| has(tool, "programs under valgrind"))
}

#[test]
fn a_handle_that_is_leaked_or_freed_twice_is_found() {
    if !has_tools() {
        return;
    }
    let mistakes = [
        ("leaked", "if (gossip_interrupt_new(&it) == GOSSIP_OK) gossip_interrupt_free(it);", "leaks;"),
        ("freed_twice", "gossip_interrupt_free(it); gossip_interrupt_free(it);", "Invalid"),
    ];
    for (name, code, expected) in mistakes {
        let text = format!(
            "#include <gossip/gossip.h>\nint main(void) {{ gossip_interrupt_t *it;\n\
             if (gossip_interrupt_new(&it) == GOSSIP_OK) {{ {code} }} }}\n"
        );
        let source = written(&format!("{name}.c"), &text);

        let found = check(source.to_str().expect("the path is text"), false).expect_err(name);

        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn valgrind_finds_nothing_in_the_c_programs() {
    if !has_tools() {
        return;
    }
    let chosen = env::var("GOSSIP_TEST_PROGRAMS").unwrap_or_default();
    let mut names: Vec<_> = chosen.split_whitespace().map(str::to_owned).collect();
    if names.is_empty() {
        names = programs("c");
        names.retain(|name| !LEFT_OUT.contains(&name.as_str()));
    }
    let progress = progress_of_programs(names.len());
    let next = AtomicUsize::new(0);
    let work = || {
        let mut failures = Vec::new();
        while let Some(name) = names.get(next.fetch_add(1, Ordering::Relaxed)) {
            progress.begin(name);
            failures.extend(check(&format!("tests/c/{name}.c"), LEAVE_MEMORY.contains(&name.as_str())).err());
        }
        failures
    };

    // Valgrind runs one thread at a time. With less than a core each, programs could miss their deadlines.
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let failures: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("the programs compile")).collect()
    });

    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
