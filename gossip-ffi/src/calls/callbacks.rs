//! Implements the core's `Delegate` with C callbacks.

use std::cell::RefCell;
use std::ffi::{c_char, c_void};
use std::panic::resume_unwind;
use std::ptr;
use std::time::Duration;

use gossip_core::{
    Asks, CallbackFailed, Delegate, EventKind, EventKinds, MapChange, Member, Migrated, Node, PeerState,
    PoolId, USER_STATE_MAX, UserMessage, Verdict,
};

use crate::boundary::entry::uncancellable;
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{bytes_ptr, c_bytes};
use crate::boundary::signals::{CallbackRun, with_callback_mask};
use crate::boundary::status::Status::GOSSIP_ERR_INVALID_STATE;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::nanos;
use crate::calls::delegate::{OwnedDelegate, gossip_cb_t};
use crate::values::addr::gossip_addr_t;
use crate::values::buffer::gossip_buffer_t;
use crate::values::entries::gossip_entry_t;
use crate::values::event::sender_of;
use crate::values::members::{gossip_member_t, gossip_members_t};
use crate::values::message::gossip_message_t;
use crate::values::reply::gossip_verdict_t;

/// The maximum size of a reason, which goes into one log record.
const REASON_LIMIT: usize = 1024;

thread_local! {
    /// The callbacks that this thread is running, innermost last, each with the failure that it has reported.
    static RUNNING: RefCell<Vec<Option<String>>> = const { RefCell::new(Vec::new()) };
}

/// Records the failure of the current callback. Returns false outside a callback.
fn record_failure(why: String) -> bool {
    let record =
        |running: &RefCell<Vec<_>>| running.borrow_mut().last_mut().map(|failure| *failure = Some(why));
    RUNNING.try_with(record).ok().flatten().is_some()
}

/// Runs a callback. If it reports a failure, this unwinds, so that the core counts and logs it and uses the default
/// answer. Unlike after a panic, a reliable message is still acknowledged.
pub(crate) fn run_callback<T>(callback: impl FnOnce() -> T) -> T {
    // If a callback calls `exit`, thread-local data is destroyed before the `atexit` handlers run.
    let _ = RUNNING.try_with(|running| running.borrow_mut().push(None));
    let done = with_callback_mask(callback);
    if let Ok(Some(Some(why))) = RUNNING.try_with(|running| running.borrow_mut().pop()) {
        // Unlike `panic!` this prints nothing.
        resume_unwind(Box::new(CallbackFailed(why)));
    }
    done
}

impl OwnedDelegate {
    fn user_data(&self) -> *mut c_void {
        self.table().user_data
    }

    fn notify(&self, callback: Option<unsafe extern "C" fn(*mut c_void)>) {
        let Some(callback) = callback else { return };
        // SAFETY: the program's own function, with its own data.
        run_callback(|| unsafe { callback(self.user_data()) });
    }

    fn deliver(&self, message: UserMessage) {
        let Some(callback) = self.table().notify_msg else { return };
        let details = gossip_message_t::from(message);
        let (data, len) = (bytes_ptr(details.bytes()), details.bytes().len());
        // SAFETY: the program's own function, with its own data; `details`, which owns the bytes, outlives the call.
        run_callback(|| unsafe { callback(self.user_data(), data, len, &raw const details) });
    }

    fn notify_of(
        &self,
        callback: Option<unsafe extern "C" fn(*mut c_void, *const gossip_member_t)>,
        member: &Member,
    ) {
        if let Some(callback) = callback {
            let member = gossip_member_t::new(member.clone());
            // SAFETY: the program's own function, with its own data; `member` outlives the call.
            run_callback(|| unsafe { callback(self.user_data(), &raw const member) });
        }
    }
}

impl Delegate for OwnedDelegate {
    fn callback_scope(&self) -> fn(&mut dyn FnMut()) {
        |callbacks| {
            let _run = CallbackRun::begin();
            callbacks();
        }
    }

    fn asks(&self) -> Asks {
        let table = self.table();
        Asks {
            local_state: table.local_state.is_some(),
            admit_alive: table.notify_alive.is_some(),
            admit_merge: table.notify_merge.is_some(),
            allow_stream_ping: table.allow_tcp_ping.is_some(),
        }
    }

    fn wants(&self) -> EventKinds {
        let table = self.table();
        let kinds = [
            (table.notify_join.is_some(), EventKind::Joined),
            (table.notify_leave.is_some(), EventKind::Left),
            (table.notify_update.is_some(), EventKind::Updated),
            (table.notify_conflict.is_some(), EventKind::Conflict),
            (table.merge_remote_state.is_some(), EventKind::RemoteState),
            (table.notify_ping_complete.is_some(), EventKind::Pinged),
            (table.notify_isolated.is_some(), EventKind::Isolated),
            (table.notify_healed.is_some(), EventKind::Healed),
            (table.notify_migrated.is_some(), EventKind::Migrated),
            (table.notify_restart.is_some(), EventKind::Restarted),
            (table.notify_suspect.is_some(), EventKind::Suspected),
            (table.notify_broadcast_room.is_some(), EventKind::BroadcastRoom),
            (table.notify_broadcasts_lost.is_some(), EventKind::BroadcastsLost),
            (table.merge_remote_state_from.is_some(), EventKind::RemoteState),
            (table.notify_entry.is_some(), EventKind::Entry),
            (table.notify_declared_dead.is_some(), EventKind::DeclaredDead),
            (table.notify_servers.is_some(), EventKind::Servers),
            // Reliable messages are acknowledged even without a callback.
            (true, EventKind::Message),
            (true, EventKind::Ended),
        ];
        kinds.into_iter().filter_map(|(is_wanted, kind)| is_wanted.then_some(kind)).collect()
    }

    fn notify_join(&self, member: &Member) {
        self.notify_of(self.table().notify_join, member);
    }

    fn notify_leave(&self, member: &Member) {
        self.notify_of(self.table().notify_leave, member);
    }

    fn notify_update(&self, member: &Member) {
        self.notify_of(self.table().notify_update, member);
    }

    fn notify_restart(&self, member: &Member) {
        self.notify_of(self.table().notify_restart, member);
    }

    fn notify_suspect(&self, member: &Member) {
        self.notify_of(self.table().notify_suspect, member);
    }

    fn notify_declared_dead(&self) {
        self.notify(self.table().notify_declared_dead);
    }

    fn notify_servers(&self) {
        self.notify(self.table().notify_servers);
    }

    fn notify_broadcast_room(&self) {
        self.notify(self.table().notify_broadcast_room);
    }

    fn notify_broadcasts_lost(&self) {
        self.notify(self.table().notify_broadcasts_lost);
    }

    fn notify_conflict(&self, existing: &Member, other: &Node) {
        let Some(callback) = self.table().notify_conflict else { return };
        let existing = gossip_member_t::new(existing.clone());
        let other = gossip_member_t::claimant(other.clone());
        // SAFETY: the program's own function, with its own data; both members outlive the call.
        run_callback(|| unsafe { callback(self.user_data(), &raw const existing, &raw const other) });
    }

    fn notify_msg(&self, message: &UserMessage) {
        self.deliver(message.clone());
    }

    // The default would lend the message to `notify_msg`, which clones it.
    fn take(&self, _: PoolId, message: UserMessage) -> Verdict {
        self.deliver(message);
        Ok(())
    }

    fn merge_remote_state(&self, state: &[u8], join: bool) {
        let Some(callback) = self.table().merge_remote_state else { return };
        // SAFETY: the program's own function, with its own data; `state` outlives the call.
        run_callback(|| unsafe { callback(self.user_data(), bytes_ptr(state), state.len(), join.into()) });
    }

    fn merge_remote_state_from(&self, peer: &PeerState) {
        let Some(callback) = self.table().merge_remote_state_from else {
            return self.merge_remote_state(&peer.state, peer.join);
        };
        let (data, len, join) = (bytes_ptr(&peer.state), peer.state.len(), peer.join.into());
        let (name, addr) = (sender_of(peer), gossip_addr_t::from(peer.from));
        // SAFETY: the program's own function, with its own data; the arguments outlive the call.
        run_callback(|| unsafe {
            callback(
                self.user_data(),
                data,
                len,
                join,
                name.as_ptr().cast(),
                name.len() - 1,
                &raw const addr,
            );
        });
    }

    fn notify_ping_complete(&self, member: &Member, rtt: Duration, payload: &[u8]) {
        let Some(callback) = self.table().notify_ping_complete else { return };
        let member = gossip_member_t::new(member.clone());
        let rtt_ns = nanos(Some(rtt));
        // SAFETY: the program's own function, with its own data; the arguments outlive the call.
        run_callback(|| unsafe {
            callback(self.user_data(), &raw const member, rtt_ns, bytes_ptr(payload), payload.len());
        })
    }

    fn notify_isolated(&self) {
        self.notify(self.table().notify_isolated);
    }

    fn notify_healed(&self, returned: usize, missing: usize) {
        let Some(callback) = self.table().notify_healed else { return };
        // SAFETY: the program's own function, with its own data.
        run_callback(|| unsafe { callback(self.user_data(), returned, missing) });
    }

    fn notify_migrated(&self, migrated: &Migrated) {
        let Some(callback) = self.table().notify_migrated else { return };
        let by = c_text(migrated.by.as_bytes());
        // SAFETY: the program's own function, with its own data; `by` outlives the call.
        run_callback(|| unsafe {
            callback(self.user_data(), migrated.kind as i32, migrated.step as i32, by.as_ptr())
        });
    }

    fn notify_entry(&self, change: &MapChange) {
        let Some(callback) = self.table().notify_entry else { return };
        let entry = gossip_entry_t::changed(change.clone());
        // SAFETY: the program's own function, with its own data; `entry` outlives the call.
        run_callback(|| unsafe {
            callback(self.user_data(), entry.as_ref().map_or(ptr::null(), ptr::from_ref))
        });
    }

    fn notify_overflow(&self, dropped: u64) {
        let Some(callback) = self.table().notify_overflow else { return };
        // SAFETY: the program's own function, with its own data.
        run_callback(|| unsafe { callback(self.user_data(), dropped) });
    }

    fn notify_shutdown(&self) {
        self.notify(self.table().notify_shutdown);
    }

    fn local_state(&self, join: bool) -> Option<Vec<u8>> {
        let callback = self.table().local_state?;
        let mut out = gossip_buffer_t::new(USER_STATE_MAX);
        // SAFETY: the program's own function, with its own data; `out` outlives the call.
        let answer = run_callback(|| unsafe { callback(self.user_data(), join.into(), &raw mut out) });
        (answer == gossip_cb_t::GOSSIP_CB_DONE as i32).then(|| out.into_bytes())
    }

    fn notify_alive(&self, member: &Member) -> Result<(), String> {
        let Some(callback) = self.table().notify_alive else { return Ok(()) };
        let member = gossip_member_t::new(member.clone());
        let mut reason = gossip_buffer_t::new(REASON_LIMIT);
        // SAFETY: the program's own function, with its own data; the arguments outlive the call.
        let answer =
            run_callback(|| unsafe { callback(self.user_data(), &raw const member, &raw mut reason) });
        verdict(answer, reason)
    }

    fn notify_merge(&self, members: &[Member]) -> Result<(), String> {
        let Some(callback) = self.table().notify_merge else { return Ok(()) };
        let members = gossip_members_t::new(members, 0);
        let mut reason = gossip_buffer_t::new(REASON_LIMIT);
        // SAFETY: the program's own function, with its own data; the arguments outlive the call.
        let answer =
            run_callback(|| unsafe { callback(self.user_data(), &raw const members, &raw mut reason) });
        verdict(answer, reason)
    }

    fn allow_tcp_ping(&self, name: &[u8]) -> bool {
        let Some(callback) = self.table().allow_tcp_ping else { return true };
        // SAFETY: the program's own function, with its own data; `name` outlives the call.
        let answer =
            run_callback(|| unsafe { callback(self.user_data(), bytes_ptr(name).cast(), name.len()) });
        // A failed callback must not make the member look dead.
        answer != gossip_verdict_t::GOSSIP_VERDICT_REJECT as i32
    }
}

/// A failed callback rejects.
fn verdict(answer: i32, reason: gossip_buffer_t) -> Result<(), String> {
    if answer == gossip_verdict_t::GOSSIP_VERDICT_ACCEPT as i32 {
        return Ok(());
    }
    let reason = reason.into_bytes();
    Err(if reason.is_empty() && answer != gossip_verdict_t::GOSSIP_VERDICT_REJECT as i32 {
        format!("callback failed with {answer}")
    } else {
        String::from_utf8_lossy(&reason).into_owned()
    })
}

/// Reports that the current callback has failed. The library logs `reason` as an error, counts the
/// failure in `gossip_pool_callback_panics_total`, and gives a question its default answer. A
/// reliable message is still acknowledged. This function doesn't end the callback. `gossip.hpp`
/// calls it for every exception.
///
/// Memory: copies `reason`, which may be NULL. Threads: the callback's. Blocks: no.
/// Status: INVALID_STATE outside the callbacks of a delegate and the handlers of topics.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_callback_failed(reason: *const c_char) -> gossip_status_t {
    uncancellable(None, || {
        // SAFETY: the header's rule for texts.
        let reason = if reason.is_null() { b"" } else { unsafe { c_bytes(reason, "reason") }? };
        if record_failure(String::from_utf8_lossy(reason).into_owned()) {
            return Ok(());
        }
        Err(Failure::new(GOSSIP_ERR_INVALID_STATE, "not called from a callback"))
    })
}
