//! Assigns keys to members.

use std::ffi::c_void;
use std::slice;

use gossip_core::pool::api::rendezvous::first_owners;

use crate::boundary::entry::or_on_panic;
use crate::boundary::pointers::{bytes, list};
use crate::values::members::gossip_member_t;

/// Orders `count` members for a key, by rendezvous hashing. The first owns the key, and the next ones
/// are its replicas or successors. The order depends only on the key and the names, and is the same in
/// every language and version.
///
/// Writes the indices in `members` of the first `cap` owners to `order`, and returns their number: the
/// smaller of `count` and `cap`. Returns 0 if a pointer or one of the members is NULL, if the key is
/// larger than 20 MiB, or if there are more than 1,048,576 members.
///
/// Memory: borrows `key` and `members` for the call, and allocates nothing. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn gossip_owners(
    key: *const c_void,
    key_len: usize,
    members: *const *const gossip_member_t,
    count: usize,
    order: *mut usize,
    cap: usize,
) -> usize {
    or_on_panic(0, || {
        // SAFETY: the header's rule for bytes.
        let Ok(key) = (unsafe { bytes(key, key_len, "key") }) else { return 0 };
        // SAFETY: the header's rule for arrays.
        let Ok(members) = (unsafe { list(members, count, "members") }) else { return 0 };
        if order.is_null() || members.iter().any(|member| member.is_null()) {
            return 0;
        }
        let wanted = cap.min(count);
        // SAFETY: the caller gives room for `cap` indices. They are initialised before they become a slice.
        let order = unsafe {
            order.write_bytes(0, wanted);
            slice::from_raw_parts_mut(order, wanted)
        };
        let name_at = |index: usize| {
            // SAFETY: it isn't NULL, so by the header's rule it is a valid member.
            let member = unsafe { &*members[index] };
            member.member().name().as_bytes()
        };
        first_owners(key, count, name_at, order)
    })
}
