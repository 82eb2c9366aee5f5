//! What a program hands in from outside: configuration texts, addresses, sizes of structs. Any of
//! them is taken or refused, with a reason and without a change.

#[path = "support/settings.rs"]
mod settings;

use std::ffi::{CString, c_void};
use std::ptr;
use std::sync::atomic::{AtomicUsize, Ordering};

use gossip::boundary::status::gossip_status_code_t::*;
use gossip::calls::delegate::{gossip_delegate_init, gossip_delegate_t};
use gossip::calls::register::gossip_register_pool;
use proptest::prelude::*;
use settings::{Key, is};

/// Text that is nearly right more often than chance would have it.
fn value() -> impl Strategy<Value = CString> {
    let near = r"(-?[0-9]{1,22}|true|false|[0-9.:/,\[\]%a-f]{0,40}|(label:|prefix|bare|label)[ -~]{0,300}|[ -~]{0,40}|\PC{0,60})";
    let any = proptest::collection::vec(1..=255_u8, 0..300);
    prop_oneof![near.prop_map(String::into_bytes), any].prop_map(|mut bytes| {
        bytes.retain(|byte| *byte != 0);
        CString::new(bytes).expect("it has no NUL")
    })
}

/// Texts for some keys, one in two of them unknown.
fn texts() -> impl Strategy<Value = Vec<(Key, CString)>> {
    let key = prop_oneof![any::<usize>().prop_map(Key::At), value().prop_map(Key::Named)];
    proptest::collection::vec((key, value()), 1..24)
}

proptest! {
    #[test]
    fn any_text_for_a_node_is_taken_or_refused(texts in texts()) {
        settings::of_a_node(&texts);
    }

    #[test]
    fn any_text_for_a_pool_is_taken_or_refused(preset in 0..4, texts in texts()) {
        settings::of_a_pool(preset, &texts);
    }

    #[test]
    fn an_address_is_refused_or_reads_as_it_is_written(text in value()) {
        settings::address(&text);
    }

    #[test]
    fn any_size_of_a_delegate_is_taken_or_refused_and_nothing_behind_it_is_read(
        room in 0..9000_usize, claims_more in any::<bool>(), tail in proptest::option::weighted(0.3, any::<prop::sample::Index>()),
    ) {
        static DESTROYED: AtomicUsize = AtomicUsize::new(0);
        unsafe extern "C" fn count(_: *mut c_void) {
            DESTROYED.fetch_add(1, Ordering::Relaxed);
        }
        let known = size_of::<gossip_delegate_t>();
        let fence = Fence::new();
        // It ends where memory does: to look behind it is a crash. It begins with its size.
        let room = room.max(size_of::<usize>()).next_multiple_of(align_of::<gossip_delegate_t>());
        let size = if claims_more { usize::MAX - room } else { room };
        // SAFETY: `room` is not more than the fence has.
        let delegate: *mut gossip_delegate_t = unsafe { fence.end().sub(room) }.cast();
        // SAFETY: all of it lies in front of the fence.
        unsafe { (&raw mut (*delegate).struct_size).write(size) };
        let has_destroy = room >= std::mem::offset_of!(gossip_delegate_t, destroy) + size_of::<usize>();
        if has_destroy {
            // SAFETY: as has just been asked.
            unsafe { (&raw mut (*delegate).destroy).write(Some(count)) };
        }
        let is_newer = match tail {
            Some(index) if room > known => {
                // SAFETY: behind what is known, in front of the fence.
                unsafe { delegate.cast::<u8>().add(known + index.index(room - known)).write(1) };
                true
            }
            _ => false,
        };
        let before = DESTROYED.load(Ordering::Relaxed);

        // SAFETY: it has the room that it claims, or an impossible size.
        let status = unsafe { gossip_register_pool(None, None, delegate, None, None) };

        let destroyed = DESTROYED.load(Ordering::Relaxed) - before;
        // SAFETY: the same room; an impossible size is refused first.
        let initialised = unsafe { gossip_delegate_init(delegate, size) };
        if initialised == 0 {
            let expected = if is_newer { GOSSIP_ERR_ABI_MISMATCH } else { GOSSIP_ERR_NULL_ARG };
            prop_assert_eq!(status, expected as i32);
            prop_assert_eq!(destroyed, usize::from(has_destroy));
        } else {
            prop_assert!(is(initialised, &[GOSSIP_ERR_INVALID_ARG]) && is(status, &[GOSSIP_ERR_INVALID_ARG]));
            prop_assert_eq!(destroyed, 0);
        }
        prop_assert_eq!(initialised == 0, size >= 3 * size_of::<usize>() && size <= 4096, "{}", size);
    }
}

/// Memory behind which there is none.
struct Fence(*mut u8);

impl Fence {
    const ROOM: usize = 64 * 1024;

    fn new() -> Self {
        let (access, kind) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        // SAFETY: new memory, wherever it fits.
        let start = unsafe { libc::mmap(ptr::null_mut(), 2 * Self::ROOM, access, kind, -1, 0) };
        assert_ne!(start, libc::MAP_FAILED);
        // SAFETY: the second half of it.
        assert_eq!(unsafe { libc::mprotect(start.byte_add(Self::ROOM), Self::ROOM, libc::PROT_NONE) }, 0);
        Self(start.cast())
    }

    fn end(&self) -> *mut u8 {
        // SAFETY: the middle of it.
        unsafe { self.0.add(Self::ROOM) }
    }
}

impl Drop for Fence {
    fn drop(&mut self) {
        // SAFETY: made in `new`; nothing of it is used any more.
        unsafe { libc::munmap(self.0.cast(), 2 * Self::ROOM) };
    }
}
