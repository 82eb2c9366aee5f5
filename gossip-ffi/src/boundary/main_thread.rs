//! Reads from `/proc` what the main thread does with signals (proc(5)).

use std::ffi::{c_long, c_ulong};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;

/// A set of signals. The lowest bit is signal 1.
pub(crate) type Signals = u64;

/// The signals of the main thread at one moment.
pub(crate) struct Sample {
    /// The mask that Linux shows. During `sigwait` it lacks the awaited signals, although the program blocks them.
    pub(crate) shown: Signals,
    /// The signals that it waits for with `sigwait`. `None` if that is unknown: a running thread may be just entering
    /// or leaving the call, and after `setuid` a process can't read the files.
    pub(crate) awaited: Option<Signals>,
    /// The signals that have a handler.
    pub(crate) caught: Signals,
}

/// `None` without `/proc`.
pub(crate) fn sample() -> Option<Sample> {
    let before = Status::read()?;
    let awaited = awaited();
    // Otherwise the mask and the system call may belong to different moments.
    let is_same_sleep = Status::read()? == before;
    Some(Sample { shown: before.blocked, awaited: awaited.filter(|_| is_same_sleep), caught: before.caught })
}

#[derive(Debug, PartialEq, Eq)]
struct Status {
    blocked: Signals,
    caught: Signals,
    /// How often the thread has gone to sleep.
    sleeps: Option<u64>,
}

impl Status {
    fn read() -> Option<Self> {
        // The file contains the name of the process, which may not be UTF-8.
        Self::parse(&String::from_utf8_lossy(&fs::read("/proc/self/status").ok()?))
    }

    fn parse(status: &str) -> Option<Self> {
        let field = |name, radix| {
            let value = status.lines().find_map(|line| line.strip_prefix(name))?;
            u64::from_str_radix(value.trim(), radix).ok()
        };
        Some(Self {
            blocked: field("SigBlk:", 16)?,
            caught: field("SigCgt:", 16)?,
            sleeps: field("voluntary_ctxt_switches:", 10),
        })
    }
}

/// The set that the main thread has passed to `sigwait`. It is empty if the thread sleeps in another system call.
fn awaited() -> Option<Signals> {
    let (call, first_argument) = parse_call(&fs::read_to_string("/proc/self/syscall").ok()?)?;
    if !is_sigwait(call) {
        return Some(0);
    }
    // The program may free the set at any moment. Reading it through a file can't fault.
    let mut set = [0; size_of::<Signals>()];
    File::open("/proc/self/mem").ok()?.read_exact_at(&mut set, first_argument).ok()?;
    Some(Signals::from_ne_bytes(set))
}

/// The number and the first argument of a system call. `None` for a thread that isn't asleep in one.
fn parse_call(line: &str) -> Option<(c_long, u64)> {
    let mut words = line.split_whitespace();
    let call = words.next()?.parse().ok().filter(|call| *call >= 0)?;
    let first_argument = u64::from_str_radix(words.next()?.strip_prefix("0x")?, 16).ok()?;
    Some((call, first_argument))
}

/// `sigwait`, `sigwaitinfo` and `sigtimedwait` make the same system call.
fn is_sigwait(call: c_long) -> bool {
    // rt_sigtimedwait_time64, which only 32-bit systems have.
    const TIME64: c_long = 421;
    #[cfg(target_os = "linux")]
    if call == libc::SYS_rt_sigtimedwait {
        return true;
    }
    c_ulong::BITS == 32 && call == TIME64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_blocked_and_caught_signals() {
        let status = "Name:\tcat\nSigBlk:\t0000000000004000\nSigIgn:\t0000000000001000\nSigCgt:\t0000000000000002\n\
                      voluntary_ctxt_switches:\t19\nnonvoluntary_ctxt_switches:\t3\n";

        assert_eq!(Status::parse(status), Some(Status { blocked: 0x4000, caught: 2, sleeps: Some(19) }));
        assert_eq!(Status::parse("Name:\tcat\n"), None);
    }

    #[test]
    fn only_a_sleeping_thread_has_a_system_call() {
        assert_eq!(parse_call("128 0x7ffe10 0x0 0x0 0x8 0x0 0x0 0x7ffe00 0x7f00\n"), Some((128, 0x7ffe10)));
        assert_eq!(parse_call("running\n"), None);
        assert_eq!(parse_call("-1 0x7ffe00 0x7f00\n"), None);
    }
}
