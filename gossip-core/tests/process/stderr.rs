//! Warnings go to stderr unless the program has chosen something else.
//!
//! This is a separate program, because its test starts processes.

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::io::Write;
use std::panic::resume_unwind;
use std::process::Command;
use std::sync::Arc;

use gossip_core::{CallbackFailed, LogLevel};
use support::{PATIENCE, node, on_message, quick};

const CHOICE: &str = "GOSSIP_TEST_LOG_CHOICE";

/// A `log` logger that writes to stdout.
struct Logger;

impl log::Log for Logger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        let line = format!("{} {}: {}\n", record.level(), record.target(), record.args());
        std::io::stdout().write_all(line.as_bytes()).unwrap();
    }

    fn flush(&self) {}
}

fn set_logger() {
    log::set_logger(&Logger).unwrap();
    log::set_max_level(log::LevelFilter::Info);
}

fn cause_a_warning_and_an_error(choice: &str) {
    let a = node("a");
    match choice {
        "off" => a.set_log(LogLevel::Off, None).unwrap(),
        "errors" => a.set_log(LogLevel::Error, None).unwrap(),
        "sink" => a.set_log(LogLevel::Warn, Some(Arc::new(|_| {}))).unwrap(),
        "logger" => set_logger(),
        "reused" => rustix::io::fcntl_setfd(std::io::stderr(), rustix::io::FdFlags::CLOEXEC).unwrap(),
        _ => {}
    }
    let delegate = on_message(|message| {
        assert_ne!(message.bytes, "warning", "as a test");
        resume_unwind(Box::new(CallbackFailed("as a test".to_owned())));
    });
    let pool = a.register_pool(quick(1), Some(delegate)).unwrap();
    a.start().unwrap();
    if choice == "late logger" {
        set_logger();
    }
    pool.send_reliable("a", b"warning", PATIENCE).unwrap_err();
    pool.send_reliable("a", b"error", PATIENCE).unwrap();
    a.shutdown(PATIENCE).unwrap();
}

#[test]
fn only_without_other_logging() {
    if let Ok(choice) = std::env::var(CHOICE) {
        return cause_a_warning_and_an_error(&choice);
    }
    for choice in ["nothing", "off", "errors", "sink", "late logger", "logger", "reused"] {
        let mut child = Command::new(std::env::current_exe().unwrap());
        let output =
            child.args(["--exact", "only_without_other_logging"]).env(CHOICE, choice).output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);

        assert!(output.status.success(), "{output:?}");
        let warning = "gossip: warn  gossip_core::runtime::events::callbacks: callback panicked pool=1";
        assert_eq!(text.contains(warning), choice == "nothing", "{choice}: {text}");
        let shows_errors = ["nothing", "errors"].contains(&choice);
        assert_eq!(text.contains("callback failed"), shows_errors, "{choice}: {text}");
        assert!(!text.contains("node started") && !text.contains("udp receive buffer"), "{text}");
        let logged = String::from_utf8_lossy(&output.stdout);
        for line in ["WARN gossip_core::runtime::events::callbacks: callback panicked", "node shut down"] {
            let count = usize::from(choice.ends_with("logger"));
            assert_eq!(logged.matches(line).count(), count, "{choice}: {logged}");
        }
    }
}
