//! The access control list for a file that couldn't keep the owner or the group of the file that it replaces.
//!
//! The list names the former owner and group, so everybody keeps the rights that they had. acl(5) has the rules, and
//! linux/posix_acl_xattr.h the format: a version, and then a tag, the rights and an id for each entry.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut};

const VERSION: u32 = 2;
const ENTRY_LEN: usize = 8;

const OWNER: u16 = 0x01;
const NAMED_USER: u16 = 0x02;
const GROUP: u16 = 0x04;
const NAMED_GROUP: u16 = 0x08;
const MASK: u16 = 0x10;
const OTHERS: u16 = 0x20;
const NO_ID: u32 = u32::MAX;

#[derive(Clone, Copy)]
pub(super) struct Owners {
    pub(super) user: u32,
    pub(super) group: u32,
}

/// `old` and `mode` are those of the former file. The result keeps that mode.
pub(super) fn list(old: Option<&[u8]>, mode: u32, former: Owners, present: Owners) -> Vec<u8> {
    let [owner, mask, others] = [6, 3, 0].map(|shift| (mode >> shift & 0o7) as u16);
    // The kernel demands the order of these keys.
    let mut entries = BTreeMap::from([((GROUP, NO_ID), mask)]);
    let old_entries = old.and_then(|old| old.get(size_of::<u32>()..)).unwrap_or_default();
    for entry in old_entries.as_chunks::<ENTRY_LEN>().0 {
        let mut entry = entry.as_slice();
        let (tag, rights, id) = (entry.get_u16_le(), entry.get_u16_le(), entry.get_u32_le());
        entries.insert((tag, id), rights);
    }
    entries.extend([((OWNER, NO_ID), owner), ((MASK, NO_ID), mask), ((OTHERS, NO_ID), others)]);
    if former.user != present.user {
        entries.remove(&(NAMED_USER, present.user));
        entries.insert((NAMED_USER, former.user), owner);
    }
    if former.group != present.group {
        let of_present = entries.remove(&(NAMED_GROUP, present.group)).unwrap_or(others);
        let of_former = entries.insert((GROUP, NO_ID), of_present).unwrap_or_default();
        *entries.entry((NAMED_GROUP, former.group)).or_default() |= of_former;
    }
    let mut list = VERSION.to_le_bytes().to_vec();
    for ((tag, id), rights) in entries {
        list.put_u16_le(tag);
        list.put_u16_le(rights);
        list.put_u32_le(id);
    }
    list
}
