//! Assigns keys to members.

use std::ffi::c_void;
use std::slice;

use gossip_core::internal::pool::api::rendezvous::first_owners;

use crate::boundary::entry::or_on_panic;
use crate::boundary::pointers::{bytes, list};
use crate::values::members::{gossip_member_t, gossip_members_t};

/// Orders `count` members for a key, by rendezvous hashing. The first owns the key, and the next ones
/// succeed it, even if they run on its host. The order depends only on the key and the names, and is the
/// same in every language and version.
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

/// Like `gossip_owners`, for a snapshot such as that of `gossip_pool_servers`. Writes the first `cap`
/// owners of the key to `owners`, and returns their number: the smaller of `cap` and the size of the
/// snapshot. Returns 0 if a pointer is NULL, or if the key is larger than 20 MiB.
///
/// Memory: the owners live as long as `members`; borrows `key` for the call. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn gossip_members_owners(
    members: Option<&gossip_members_t>,
    key: *const c_void,
    key_len: usize,
    owners: *mut *const gossip_member_t,
    cap: usize,
) -> usize {
    or_on_panic(0, || {
        // SAFETY: the header's rule for bytes.
        let Ok(key) = (unsafe { bytes(key, key_len, "key") }) else { return 0 };
        let Some(members) = members.map(gossip_members_t::as_slice) else { return 0 };
        if owners.is_null() {
            return 0;
        }
        let mut order = vec![0; cap.min(members.len())];
        first_owners(key, members.len(), |index| members[index].member().name().as_bytes(), &mut order);
        for (place, index) in order.iter().enumerate() {
            // SAFETY: the caller gives room for `cap` pointers, and there are no more owners than that.
            unsafe { owners.add(place).write(&raw const members[*index]) };
        }
        order.len()
    })
}
