//! All tests of this program share its limit on file descriptors, which is 1,024 in an ordinary login.

use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Enough for the largest test, which holds both ends of 1,200 connections, and for the small ones beside it.
const NEEDED: u64 = 4096;

/// Lets the calling test open hundreds of file descriptors until it drops the result. Such tests take turns.
///
/// If the hard limit is too low, the test is reported as skipped, and then returns.
pub(crate) fn many() -> Option<MutexGuard<'static, ()>> {
    static TURN: Mutex<()> = Mutex::new(());
    let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if maximum.is_some_and(|hard| hard < NEEDED) {
        gossip_testing::machine_lacks(&format!("a hard limit of {NEEDED} file descriptors"));
        return None;
    }
    if current.is_some_and(|soft| soft < NEEDED) {
        setrlimit(Resource::Nofile, Rlimit { current: Some(NEEDED), maximum }).unwrap();
    }
    Some(turn)
}
