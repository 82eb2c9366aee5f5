//! The guarantees of a join that has returned.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use gossip_core::internal::pool::api::action::UserMessage;
use gossip_core::internal::runtime::delegate::Delegate;
use gossip_core::internal::runtime::pool::Pool;

use super::support::*;

/// Takes a moment to merge a state.
#[derive(Default)]
struct Cache(AtomicBool);

impl Delegate for Cache {
    fn merge_remote_state(&self, _: &[u8], _: bool) {
        thread::sleep(Duration::from_millis(20));
        self.0.store(true, SeqCst);
    }
}

#[test]
fn the_state_of_the_seed_is_merged() {
    let (a, at_a, _) = started("a");
    at_a.set_local_state(b"state").unwrap();

    for _ in 0..5 {
        let (b, cache) = (node("b"), Arc::new(Cache::default()));
        let at_b = b.register_pool(quick(1), Some(cache.clone())).unwrap();
        b.start().unwrap();
        at_b.join(&[a.local_addr().to_string()], PATIENCE).unwrap();

        assert!(cache.0.load(SeqCst));
        at_b.leave(PATIENCE).unwrap();
    }
}

/// Merges nothing before the other end of the channel is dropped.
struct Stuck(Mutex<Receiver<()>>);

impl Delegate for Stuck {
    fn merge_remote_state(&self, _: &[u8], _: bool) {
        let _ = self.0.lock().unwrap().recv();
    }
}

#[test]
fn a_callback_that_does_not_return_holds_it_up_until_its_timeout() {
    let (a, at_a, _) = started("a");
    at_a.set_local_state(b"state").unwrap();
    let (release, stuck): (Sender<()>, _) = channel();
    let b = node("b");
    let at_b = b.register_pool(quick(1), Some(Arc::new(Stuck(Mutex::new(stuck))))).unwrap();
    b.start().unwrap();

    let joined = at_b.join(&[a.local_addr().to_string()], Duration::from_secs(1)).unwrap();

    assert_eq!(joined.reached, [a.local_addr()]);
    drop(release);
    b.shutdown(PATIENCE).unwrap();
}

/// Joins the sender of a message, in the callback.
#[derive(Default)]
struct Joiner {
    pool: OnceLock<Pool>,
    has_joined: AtomicBool,
}

impl Delegate for Joiner {
    fn notify_msg(&self, message: &UserMessage) {
        let hour = Duration::from_secs(3600);
        self.pool.get().unwrap().join(&[message.from.to_string()], hour).unwrap();
        self.has_joined.store(true, SeqCst);
    }

    fn merge_remote_state(&self, _: &[u8], _: bool) {}
}

#[test]
fn a_callback_that_joins_does_not_wait_for_the_next_one() {
    let (a, at_a, _) = started("a");
    at_a.set_local_state(b"state").unwrap();
    let (b, joiner) = (node("b"), Arc::new(Joiner::default()));
    assert!(joiner.pool.set(b.register_pool(quick(1), Some(joiner.clone())).unwrap()).is_ok());
    b.start().unwrap();

    at_a.send_best_effort(b.local_addr(), b"join me").unwrap();

    eventually("it has joined", || joiner.has_joined.load(SeqCst));
    drop(a);
}

#[test]
fn a_seed_with_the_same_name_is_an_error_but_the_node_itself_is_not() {
    let ((first, _, _), (second, pool, _)) = (started("ada"), started("ada"));

    let error =
        pool.join(&[first.local_addr().to_string(), second.local_addr().to_string()], PATIENCE).unwrap_err();

    assert!(error.to_string().contains("unique name"), "{error}");
    pool.join(&[second.local_addr().to_string()], PATIENCE).unwrap();
}
