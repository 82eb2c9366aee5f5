//! The struct of callbacks, and how it is copied.

use std::ffi::{c_char, c_void};
use std::mem::{MaybeUninit, offset_of};
use std::ptr;
use std::slice;

use crate::boundary::entry::uncancellable;
use crate::boundary::failure::Failure;
use crate::boundary::status::Status::{GOSSIP_ERR_ABI_MISMATCH, GOSSIP_ERR_INVALID_ARG};
use crate::boundary::status::gossip_status_t;
use crate::values::addr::gossip_addr_t;
use crate::values::buffer::gossip_buffer_t;
use crate::values::entries::gossip_entry_t;
use crate::values::members::{gossip_member_t, gossip_members_t};
use crate::values::message::gossip_message_t;

/// The callbacks of a pool. `gossip_register_pool` copies the struct. Set `struct_size`; every
/// other field may be NULL. Later versions only append fields.
///
/// Callbacks run on threads of the library, with no lock held, and may call any function of this
/// header. Only a shutdown that would wait for the calling callback is refused, with DEADLOCK. A
/// slow callback delays only the later callbacks of its pool. Arguments are valid until the
/// callback returns. Callbacks must not unwind: in C++, catch all exceptions and call
/// `gossip_callback_failed`.
///
/// Notifications run one at a time, in the order of the events. The four questions (`local_state`,
/// `notify_merge`, `notify_alive` and `allow_tcp_ping`) run on another thread, and must answer
/// within `query_timeout_ms`. The answer 0 means that the callback failed, because many languages
/// return 0 when a callback throws.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub struct gossip_delegate_t {
    /// `sizeof(gossip_delegate_t)`. It must cover at least the first three fields, up to and
    /// including `destroy`, and must not end inside a field.
    pub struct_size: usize,
    /// The first argument of every callback. The library doesn't dereference it.
    pub user_data: *mut c_void,
    /// Called exactly once, after the last callback has returned. It is also called if
    /// `gossip_register_pool` fails, unless `struct_size` is invalid.
    pub destroy: Option<unsafe extern "C" fn(user_data: *mut c_void)>,

    /// A member has joined or rejoined. Also called for this node when it starts.
    pub notify_join: Option<unsafe extern "C" fn(user_data: *mut c_void, member: *const gossip_member_t)>,
    /// A member has left or was declared dead. Its state says which.
    pub notify_leave: Option<unsafe extern "C" fn(user_data: *mut c_void, member: *const gossip_member_t)>,
    /// A member has changed its metadata, or this node its own address.
    pub notify_update: Option<unsafe extern "C" fn(user_data: *mut c_void, member: *const gossip_member_t)>,
    /// The node `other` claims the name of `existing`, and was refused.
    pub notify_conflict: Option<
        unsafe extern "C" fn(
            user_data: *mut c_void,
            existing: *const gossip_member_t,
            other: *const gossip_member_t,
        ),
    >,
    /// A message or broadcast has arrived. `message` has its sender and other details.
    pub notify_msg: Option<
        unsafe extern "C" fn(
            user_data: *mut c_void,
            data: *const u8,
            len: usize,
            message: *const gossip_message_t,
        ),
    >,
    /// The state of another node has arrived. `join` is 1 if it came with a join.
    pub merge_remote_state:
        Option<unsafe extern "C" fn(user_data: *mut c_void, data: *const u8, len: usize, join: i32)>,
    /// `member` has acknowledged a direct probe, with this ack payload.
    pub notify_ping_complete: Option<
        unsafe extern "C" fn(
            user_data: *mut c_void,
            member: *const gossip_member_t,
            rtt_ns: i64,
            payload: *const u8,
            len: usize,
        ),
    >,
    /// `dropped` events were dropped because the callbacks didn't keep up (`message_queue_depth`).
    /// Membership changes are never dropped.
    pub notify_overflow: Option<unsafe extern "C" fn(user_data: *mut c_void, dropped: u64)>,
    /// The pool has been shut down. Only `destroy` follows.
    pub notify_shutdown: Option<unsafe extern "C" fn(user_data: *mut c_void)>,

    /// Appends the state for a push/pull to `out`, and returns `GOSSIP_CB_DONE`. If it returns
    /// anything else or is late, the state of `gossip_pool_set_local_state` is sent.
    pub local_state:
        Option<unsafe extern "C" fn(user_data: *mut c_void, join: i32, out: *mut gossip_buffer_t) -> i32>,
    /// Decides whether to merge these members in a join. Returns a `gossip_verdict_t`, and may
    /// write a `reason` for the log. Any other answer, or a late one, rejects them.
    pub notify_merge: Option<
        unsafe extern "C" fn(
            user_data: *mut c_void,
            members: *const gossip_members_t,
            reason: *mut gossip_buffer_t,
        ) -> i32,
    >,
    /// Decides whether a new or changed node may be a member. Returns a `gossip_verdict_t`, and may
    /// write a `reason` for the log. Any other answer, or a late one, rejects it.
    pub notify_alive: Option<
        unsafe extern "C" fn(
            user_data: *mut c_void,
            member: *const gossip_member_t,
            reason: *mut gossip_buffer_t,
        ) -> i32,
    >,
    /// Decides whether a member that doesn't respond over UDP may be pinged over TCP. Returns a
    /// `gossip_verdict_t`. Any other answer, or a late one, allows it.
    pub allow_tcp_ping:
        Option<unsafe extern "C" fn(user_data: *mut c_void, name: *const c_char, len: usize) -> i32>,

    /// This node can't reach any other member or seed. It keeps trying.
    pub notify_isolated: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    /// This node is no longer isolated, or `returned` lost members are back. `missing` members are
    /// still lost.
    pub notify_healed: Option<unsafe extern "C" fn(user_data: *mut c_void, returned: usize, missing: usize)>,
    /// The member `by` has changed this node's keys, encryption or label. `kind` is a
    /// `gossip_migration_kind_t` and `step` a `gossip_step_t`. A pool with a `key_file` has already
    /// saved its keys. Save any other change yourself, or the node can't rejoin after a restart.
    pub notify_migrated:
        Option<unsafe extern "C" fn(user_data: *mut c_void, kind: i32, step: i32, by: *const c_char)>,
    /// The process of a member was restarted, so it has lost its state. Only members that run this
    /// library are recognised.
    pub notify_restart: Option<unsafe extern "C" fn(user_data: *mut c_void, member: *const gossip_member_t)>,
    /// A member has become suspect.
    pub notify_suspect: Option<unsafe extern "C" fn(user_data: *mut c_void, member: *const gossip_member_t)>,
    /// The broadcast queue has room again after it refused a broadcast.
    pub notify_broadcast_room: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    /// This node may have missed broadcasts: see GOSSIP_EVENT_BROADCASTS_LOST.
    pub notify_broadcasts_lost: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    /// If set, it is called instead of `merge_remote_state`, and also receives the sender as
    /// `gossip_event_state_sender` returns it.
    pub merge_remote_state_from: Option<
        unsafe extern "C" fn(
            user_data: *mut c_void,
            data: *const u8,
            len: usize,
            join: i32,
            name: *const c_char,
            name_len: usize,
            addr: *const gossip_addr_t,
        ),
    >,
    /// The shared map has changed. If `entry` is NULL, read the whole map: see GOSSIP_EVENT_ENTRY.
    pub notify_entry: Option<unsafe extern "C" fn(user_data: *mut c_void, entry: *const gossip_entry_t)>,
    /// Other members had declared this node dead: see GOSSIP_EVENT_DECLARED_DEAD.
    pub notify_declared_dead: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    /// The servers of some topic have changed: see GOSSIP_EVENT_SERVERS.
    pub notify_servers: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
}

/// The return value of `local_state`.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_cb_t {
    /// The callback failed.
    GOSSIP_CB_FAILED = 0,
    /// The buffer holds the answer, which may be empty.
    GOSSIP_CB_DONE = 1,
}

/// Zeroes a delegate and sets its `struct_size`, for languages without struct initialisers. Pass
/// `sizeof(gossip_delegate_t)` as `size`.
///
/// Memory: writes `size` bytes to `delegate`. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for an invalid size.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_delegate_init(
    delegate: *mut gossip_delegate_t,
    size: usize,
) -> gossip_status_t {
    uncancellable(None, || {
        if delegate.is_null() {
            return Err(Failure::null("delegate"));
        }
        check_size("size", size)?;
        // SAFETY: the caller says that `size` bytes are there, and the size is one that a
        // delegate can have, so `struct_size` lies within them.
        unsafe {
            ptr::write_bytes(delegate.cast::<u8>(), 0, size);
            (&raw mut (*delegate).struct_size).write(size);
        }
        Ok(())
    })
}

/// The fields that every version has.
const MIN_SIZE: usize = offset_of!(gossip_delegate_t, notify_join);
/// A larger size is probably uninitialised memory.
const MAX_SIZE: usize = 4096;

fn check_size(name: &'static str, size: usize) -> Result<(), Failure> {
    // All fields are as large as a pointer, so other sizes would cut one.
    if (MIN_SIZE..=MAX_SIZE).contains(&size) && size.is_multiple_of(size_of::<*const ()>()) {
        return Ok(());
    }
    let rule = format!("is {size}, must be sizeof(gossip_delegate_t)");
    Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, name, rule))
}

/// Calls `destroy` when it is dropped.
#[derive(Debug)]
pub(crate) struct OwnedDelegate {
    table: gossip_delegate_t,
}

// SAFETY: `table` holds function pointers and `user_data`. The header requires that they can be
// used on the library's threads, by one notification and one question at a time, and that
// `destroy` can run on any thread. Rust never dereferences `user_data`.
unsafe impl Send for OwnedDelegate {}
// SAFETY: as above; a shared reference allows only the same calls.
unsafe impl Sync for OwnedDelegate {}

impl OwnedDelegate {
    /// Copies the delegate at `pointer`, unless it is NULL. Fields beyond `struct_size` become NULL. A delegate
    /// that sets fields of a later version is refused.
    ///
    /// # Safety
    /// `pointer` is NULL or holds `struct_size` bytes.
    pub(crate) unsafe fn read(pointer: *const gossip_delegate_t) -> Result<Option<Self>, Failure> {
        if pointer.is_null() {
            return Ok(None);
        }
        // SAFETY: not NULL, and every version begins with `struct_size`.
        let size = unsafe { (&raw const (*pointer).struct_size).read() };
        check_size("delegate.struct_size", size)?;
        let known = size.min(size_of::<gossip_delegate_t>());
        let mut table = MaybeUninit::<gossip_delegate_t>::zeroed();
        // SAFETY: `known` bytes are there on both sides. All-zero bytes are a valid table
        // (no callbacks), and so is every prefix of it that C has written.
        let delegate = unsafe {
            ptr::copy_nonoverlapping(pointer.cast::<u8>(), table.as_mut_ptr().cast(), known);
            Self { table: table.assume_init() }
        };
        // SAFETY: `struct_size` bytes are there, and `known` is not more.
        let unknown = unsafe { slice::from_raw_parts(pointer.cast::<u8>().add(known), size - known) };
        if unknown.iter().any(|byte| *byte != 0) {
            let message = format!("delegate uses callbacks that this library ({known} bytes) does not have");
            return Err(Failure::new(GOSSIP_ERR_ABI_MISMATCH, message));
        }
        Ok(Some(delegate))
    }

    pub(crate) fn table(&self) -> &gossip_delegate_t {
        &self.table
    }
}

impl Drop for OwnedDelegate {
    fn drop(&mut self) {
        if let Some(destroy) = self.table.destroy {
            // SAFETY: the program passed `destroy` for this purpose. The delegate is dropped once,
            // after its last callback.
            unsafe { destroy(self.table.user_data) };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    unsafe extern "C" fn count(user_data: *mut c_void) {
        // SAFETY: the tests below pass a counter that outlives the delegate.
        unsafe { &*user_data.cast::<AtomicUsize>() }.fetch_add(1, Ordering::Relaxed);
    }

    /// A delegate of a later version, with one more callback.
    #[repr(C)]
    struct Later {
        table: gossip_delegate_t,
        more: usize,
    }

    fn later(destroyed: &AtomicUsize, size: usize, more: usize) -> Later {
        // SAFETY: a delegate of zeros has no callbacks.
        let mut table: gossip_delegate_t = unsafe { MaybeUninit::zeroed().assume_init() };
        table.struct_size = size;
        table.user_data = ptr::from_ref(destroyed).cast_mut().cast();
        table.destroy = Some(count);
        Later { table, more }
    }

    fn read(delegate: &Later) -> Result<Option<OwnedDelegate>, Failure> {
        // SAFETY: the tests claim no size above that of `Later`, or an impossible one.
        unsafe { OwnedDelegate::read(ptr::from_ref(delegate).cast()) }
    }

    #[test]
    fn callbacks_beyond_struct_size_are_null() {
        let destroyed = AtomicUsize::new(0);
        let mut delegate = later(&destroyed, MIN_SIZE, 0);
        delegate.table.notify_join = None;

        let owned = read(&delegate).unwrap().unwrap();

        assert!(owned.table().notify_msg.is_none());
        drop(owned);
        assert_eq!(destroyed.load(Ordering::Relaxed), 1);
    }

    #[test]
    fn a_larger_struct_is_refused_only_if_it_sets_unknown_callbacks() {
        let destroyed = AtomicUsize::new(0);

        assert!(read(&later(&destroyed, size_of::<Later>(), 0)).is_ok());
        let refused = read(&later(&destroyed, size_of::<Later>(), 1)).unwrap_err();

        assert_eq!(refused.status, GOSSIP_ERR_ABI_MISMATCH);
        assert_eq!(destroyed.load(Ordering::Relaxed), 2, "destroy is called in both cases");
    }

    #[test]
    fn an_invalid_struct_size_is_refused() {
        let destroyed = AtomicUsize::new(0);

        for size in [0, MIN_SIZE - 1, MIN_SIZE + 1, size_of::<gossip_delegate_t>() - 4, MAX_SIZE + 8] {
            let refused = read(&later(&destroyed, size, 0)).unwrap_err();

            assert_eq!(refused.status, GOSSIP_ERR_INVALID_ARG, "{size}");
        }
        assert_eq!(destroyed.load(Ordering::Relaxed), 0);
    }
}
