//! The C programs of `tests/c`, and the example of a daemon, under AddressSanitizer with
//! UndefinedBehaviorSanitizer, and under ThreadSanitizer.
//!
//! What is instrumented is the C side and, by the allocator that both share, the heap: a C
//! program that uses what it freed or leaks a handle is caught, and so is a callback that
//! races with its program. The Rust side can't be instrumented by a stable compiler; valgrind
//! looks at it in `valgrind.rs`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::daemon::{Program, patient_source};
use crate::support::compile::compile_stale;
use crate::support::{has, include_dir, library_dir, programs, progress_of_programs, root};

/// Programs that end threads and processes in the middle of their work, and so leave memory behind.
const LEAVE_MEMORY: [&str; 3] = ["cancel", "exits", "forks"];

/// A sanitizer, what it is told, and a program in which it must find something.
struct Sanitizer {
    name: &'static str,
    flag: &'static str,
    options: (&'static str, &'static str),
    /// Programs that it can't run.
    beyond: &'static [&'static str],
    defect: &'static str,
}

const ADDRESS: Sanitizer = Sanitizer {
    name: "address",
    flag: "-fsanitize=address,undefined",
    // It takes what a cancelled thread leaves on its stack for a defect when it puts away its own signal stack:
    // github.com/google/sanitizers/issues/1399. A stack that is too small ends the program without that, too.
    options: ("ASAN_OPTIONS", "detect_leaks=1:use_sigaltstack=0"),
    // `loading`, `soak` and `allocations` count memory and threads, and the sanitizers have their own.
    beyond: &["loading", "soak", "allocations"],
    defect: "#include <stdlib.h>\n\
             int main(void) { volatile char *it = malloc(1); free((void *)it); return it[0] & 0; }\n",
};

/// Rust's locks and atomics are unknown to it, so programs use the file that is installed for it.
const THREAD: Sanitizer = Sanitizer {
    name: "thread",
    flag: "-fsanitize=thread",
    options: (
        "TSAN_OPTIONS",
        concat!(
            "ignore_noninstrumented_modules=1 suppressions=",
            env!("CARGO_MANIFEST_DIR"),
            "/../cmake/checkers/tsan.supp"
        ),
    ),
    // The children of `process`, `forks` and `exits` have threads, which the sanitizer does not allow after a fork.
    beyond: &["process", "forks", "exits", "loading", "soak", "allocations"],
    defect: "#include <pthread.h>\nstatic int shared;\n\
             static void *count(void *it) { shared++; return it; }\n\
             int main(void) { pthread_t a, b; pthread_create(&a, 0, count, 0); pthread_create(&b, 0, count, 0);\n\
             pthread_join(a, 0); pthread_join(b, 0); return 0; }\n",
};

impl Sanitizer {
    fn compile(&self, source: &Path) -> Command {
        let dir = library_dir();
        let mut cc = Command::new("cc");
        cc.args(["-std=c23", "-g", self.flag, "-fno-sanitize-recover=all"]);
        cc.arg("-I").arg(include_dir()).arg(source);
        cc.arg("-L").arg(dir).args(["-lgossip", "-pthread"]).arg(format!("-Wl,-rpath,{}", dir.display()));
        cc
    }

    fn program(&self, source: &Path) -> PathBuf {
        let name = source.file_stem().expect("a source has a name").to_string_lossy();
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{}", self.name))
    }

    fn run(&self, source: &Path) -> Output {
        let (key, value) = self.options;
        let leaves = LEAVE_MEMORY.iter().any(|name| source.file_stem().is_some_and(|stem| stem == *name));
        let value = if leaves { format!("{value}:detect_leaks=0") } else { value.to_owned() };
        Command::new(self.program(source)).env(key, value).output().expect("it runs")
    }

    /// Whether it is there, and finds what it must find.
    fn works(&self) -> bool {
        let source = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("defect_{}.c", self.name));
        fs::write(&source, self.defect).expect("the folder takes a file");
        if !has("cc", self.name) {
            return false;
        }
        if !self
            .compile(&source)
            .arg("-o")
            .arg(self.program(&source))
            .output()
            .expect("cc runs")
            .status
            .success()
        {
            gossip_testing::skip(&format!("a compiler with {}", self.flag));
            return false;
        }
        assert!(!self.run(&source).status.success(), "{} finds nothing in {}", self.name, self.defect);
        true
    }

    fn finds_nothing_in_the_daemon(&self) {
        let source = root().join("examples/c/daemon.c");
        let path = &self.program(&source);
        compile_stale(&mut self.compile(&source), path);
        let daemon = Program { path, variables: &[self.options] };
        daemon.stops_beside_a_stalled_client();
        daemon.stops_before_it_is_ready();
        daemon.reports_mistakes();

        let path = &self.program(patient_source());
        compile_stale(&mut self.compile(patient_source()), path);
        let patient = Program { path, variables: &[self.options] };
        patient.serves_and_stops_in_order();
        patient.answers_beside_many_stalled_clients();
    }

    fn finds_nothing(&self) {
        if !self.works() {
            return;
        }
        let mut names = programs("c");
        names.retain(|name| !self.beyond.contains(&name.as_str()));
        let progress = progress_of_programs(names.len() + 1);
        progress.begin("daemon");
        self.finds_nothing_in_the_daemon();
        for name in names {
            progress.begin(&name);
            let source = root().join(format!("tests/c/{name}.c"));
            compile_stale(&mut self.compile(&source), &self.program(&source));
            let ended = self.run(&source);
            let told = String::from_utf8_lossy(&ended.stderr);
            assert!(
                ended.status.success(),
                "{} by {}:
{told}",
                source.display(),
                self.name
            );
        }
    }
}

#[test]
fn the_address_sanitizer_finds_nothing_in_the_c_programs() {
    ADDRESS.finds_nothing();
}

#[test]
fn the_thread_sanitizer_finds_nothing_in_the_c_programs() {
    THREAD.finds_nothing();
}
