//! Members: immutable snapshots, and the views of one member that callbacks receive.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use gossip_core::{Member, Node, State, View};

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::pointers::{
    bytes, copy_out, required, terminated, terminated_ptr, write_handle, write_out,
};
use crate::boundary::status::gossip_status_t;
use crate::values::addr::gossip_addr_t;

/// A snapshot of the members of a pool. It is immutable and thread-safe. Its members are valid
/// until it is freed.
pub struct gossip_members_t {
    list: Arc<List>,
}

/// A sorted list, which the snapshots of one version share.
struct List {
    members: Box<[gossip_member_t]>,
    version: u64,
}

/// Caches a pool's last list, so that repeated snapshots are cheap.
#[derive(Default)]
pub(crate) struct ListCache(Mutex<Option<(Arc<View>, Arc<List>)>>);

/// A member. It is valid as long as its snapshot or event, or until its callback returns.
pub struct gossip_member_t {
    member: Member,
    /// Created on first use: most snapshots are only counted or searched.
    texts: OnceLock<Texts>,
}

/// NUL-terminated copies for C.
struct Texts {
    name: Box<[u8]>,
    meta: Box<[u8]>,
    addr: Box<[u8]>,
}

/// The states of a member, as in memberlist.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_state_t {
    /// It responds to pings, as far as this node knows.
    GOSSIP_STATE_ALIVE = 0,
    /// It has failed a probe, and will be declared dead unless it refutes that in time.
    GOSSIP_STATE_SUSPECT = 1,
    /// It was declared dead.
    GOSSIP_STATE_DEAD = 2,
    /// It has left.
    GOSSIP_STATE_LEFT = 3,
}

impl gossip_member_t {
    pub(crate) fn new(member: Member) -> Self {
        Self { member, texts: OnceLock::new() }
    }

    /// The refused node of a name conflict.
    pub(crate) fn claimant(node: Node) -> Self {
        Self::new(Member { node: Arc::new(node), state: State::Alive, incarnation: 0 })
    }

    pub(crate) fn member(&self) -> &Member {
        &self.member
    }

    fn texts(&self) -> &Texts {
        self.texts.get_or_init(|| Texts {
            name: terminated(self.member.name().as_bytes()),
            meta: terminated(self.member.meta()),
            addr: terminated(self.member.addr().to_string().as_bytes()),
        })
    }
}

impl gossip_members_t {
    pub(crate) fn new(members: &[Member], version: u64) -> Self {
        let mut members: Box<[_]> = members.iter().cloned().map(gossip_member_t::new).collect();
        // A pool's members are sorted already; those of a merge are as they arrived.
        members.sort_by(|a, b| a.member.name().cmp(b.member.name()));
        Self { list: Arc::new(List { members, version }) }
    }

    pub(crate) fn as_slice(&self) -> &[gossip_member_t] {
        &self.list.members
    }
}

impl ListCache {
    pub(crate) fn snapshot(&self, view: Arc<View>) -> gossip_members_t {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((of, list)) = &*last
            && Arc::ptr_eq(of, &view)
        {
            return gossip_members_t { list: Arc::clone(list) };
        }
        let made = gossip_members_t::new(view.members(), view.version());
        let before = last.replace((view, Arc::clone(&made.list)));
        // A large list takes long to free, and other threads wait for the lock.
        drop(last);
        drop(before);
        made
    }
}

/// Returns one of the NUL-terminated copies, and writes its length without the NUL.
fn text_ptr<'a>(
    member: Option<&'a gossip_member_t>,
    part: impl FnOnce(&'a Texts) -> &'a [u8],
    len: Option<&mut MaybeUninit<usize>>,
) -> *const u8 {
    terminated_ptr(or_on_panic(None, || Some(part(member?.texts()))), len).cast()
}

/// Returns the number of members in a snapshot, or 0 for NULL.
///
/// Memory: borrows `members`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_members_len(members: Option<&gossip_members_t>) -> usize {
    or_on_panic(0, || members.map_or(0, |members| members.list.members.len()))
}

/// Returns a number that increases with every change, so two snapshots of a pool with the same
/// version are equal. Returns 0 for NULL and for lists that aren't from `gossip_pool_members`.
///
/// Memory: borrows `members`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_members_version(members: Option<&gossip_members_t>) -> u64 {
    or_on_panic(0, || members.map_or(0, |members| members.list.version))
}

/// Returns the member at `index`, sorted by name, or NULL if `index` is out of range.
///
/// Memory: the member lives as long as `members`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_members_get(
    members: Option<&gossip_members_t>,
    index: usize,
) -> Option<&gossip_member_t> {
    or_on_panic(None, || members?.list.members.get(index))
}

/// Returns the member whose name is the `len` bytes at `name`, or NULL.
///
/// Memory: the member lives as long as `members`; borrows `name` for the call. Threads: any.
/// Blocks: no.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn gossip_members_find(
    members: Option<&gossip_members_t>,
    name: *const c_char,
    len: usize,
) -> Option<&gossip_member_t> {
    or_on_panic(None, || {
        // SAFETY: the header's rule for bytes.
        let name = unsafe { bytes(name.cast::<c_void>(), len, "name") }.ok()?;
        let members = &members?.list.members;
        let found = members.binary_search_by(|member| member.member.name().as_bytes().cmp(name));
        members.get(found.ok()?)
    })
}

/// Frees a snapshot.
///
/// Memory: frees `members` and its contents. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_members_free(members: Option<Box<gossip_members_t>>) {
    or_on_panic((), || drop(members));
}

/// Copies a member into a snapshot of its own, so that it outlives its callback, event or snapshot.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_member_clone(
    member: Option<&gossip_member_t>,
    members: Option<&mut MaybeUninit<*mut gossip_members_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let member = required(member, "member")?.member.clone();
        write_handle(members, "members", || Ok(gossip_members_t::new(&[member], 0)))
    })
}

/// Returns the member's name, followed by a NUL. Names come from the network, so they may contain
/// any bytes. `len` may be NULL. Empty for NULL.
///
/// Memory: lives as long as `member`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_member_name(
    member: Option<&gossip_member_t>,
    len: Option<&mut MaybeUninit<usize>>,
) -> *const c_char {
    text_ptr(member, |texts| &texts.name, len).cast()
}

/// Returns the member's metadata, followed by a NUL. It may contain any bytes. `len` may be NULL.
/// Empty for NULL.
///
/// Memory: lives as long as `member`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_member_meta(
    member: Option<&gossip_member_t>,
    len: Option<&mut MaybeUninit<usize>>,
) -> *const u8 {
    text_ptr(member, |texts| &texts.meta, len)
}

/// Returns the member's address as a string, such as `192.0.2.1:7946`. Empty for NULL.
///
/// Memory: lives as long as `member`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_member_addr_text(member: Option<&gossip_member_t>) -> *const c_char {
    text_ptr(member, |texts| &texts.addr, None).cast()
}

/// Returns the address of the member's pools and listeners.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_member_addr(
    member: Option<&gossip_member_t>,
    addr: Option<&mut MaybeUninit<gossip_addr_t>>,
) -> gossip_status_t {
    uncancellable(None, || write_out(addr, "addr", required(member, "member")?.member.addr().into()))
}

/// Returns the member's `gossip_state_t`, or -1 for NULL.
///
/// Memory: borrows `member`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_member_state(member: Option<&gossip_member_t>) -> i32 {
    or_on_panic(-1, || member.map_or(-1, |member| member.member.state as i32))
}

/// Returns the incarnation number of the member's state and metadata, or 0 for NULL.
///
/// Memory: borrows `member`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_member_incarnation(member: Option<&gossip_member_t>) -> u32 {
    or_on_panic(0, || member.map_or(0, |member| member.member.incarnation))
}

/// Returns six version numbers: the lowest, highest and current version of memberlist's protocol,
/// then the same three for the application's protocol.
///
/// Memory: `versions` has room for 6 bytes, written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
///
/// cbindgen:ptrs-as-arrays=[[versions; 6]]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_member_versions(
    member: Option<&gossip_member_t>,
    versions: *mut u8,
) -> gossip_status_t {
    uncancellable(None, || {
        let announced = required(member, "member")?.member.node.versions.to_bytes();
        // SAFETY: the caller gives room for six bytes, as the header says.
        unsafe { copy_out(&announced, versions, "versions") }
    })
}

/// Returns `alive`, `suspect`, `dead`, `left` or `unknown`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_state_name(state: i32) -> *const c_char {
    let name = || match State::from_wire(state.into()) {
        Some(State::Alive) => c"alive",
        Some(State::Suspect) => c"suspect",
        Some(State::Dead) => c"dead",
        Some(State::Left) => c"left",
        None => c"unknown",
    };
    or_on_panic(c"unknown", name).as_ptr()
}
