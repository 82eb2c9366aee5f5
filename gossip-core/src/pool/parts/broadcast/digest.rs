//! Lists of messages, as digests, requests, receipts and push/pulls carry them.
//!
//! On the wire, the other facts of a list are entries without bits. Only this file knows that.

use std::time::Duration;

use bytes::{Buf, BufMut};

/// Bytes of an entry of a digest or request besides its bitmap.
pub(crate) const ENTRY_OVERHEAD: usize = 8 + 8 + 1;

/// Longest bitmap: 256 sequence numbers.
const BITMAP_MAX: usize = 32;
const BLOCK: u64 = 8 * BITMAP_MAX as u64;

/// The most entries that are read from a datagram. This library sends fewer.
pub(super) const ENTRIES_MAX: usize = 128;

/// Identifies a message in the whole pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id {
    /// The random number of its origin's start.
    pub(crate) instance: u64,
    /// Counts the origin's broadcasts, from 1.
    pub(crate) sequence: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Digest {
    pub(crate) entries: Vec<DigestEntry>,
    /// How long the sender has been a member. In the response to a request, the age of the youngest join mark.
    pub(crate) member_age: Option<Duration>,
    /// The checksum of the sender's table. Only a push/pull has it, and only together with `member_age`.
    pub(crate) checksum: Option<u64>,
    /// For each origin, its last message before the receiver joined. In a receipt, the last message that it covers.
    pub(crate) join_marks: Vec<Id>,
    /// The instance for which the sender wants a receipt.
    pub(crate) asks_about: Option<u64>,
    /// In a push/pull, the boot id of the process that its messages are for.
    pub(crate) receiver: Option<u64>,
}

/// Where a digest travels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DigestPlace {
    Datagram,
    PushPull,
}

impl Digest {
    pub(crate) fn of(entries: Vec<DigestEntry>) -> Self {
        Self { entries, ..Self::default() }
    }

    /// The listed messages.
    pub(crate) fn ids(&self) -> impl Iterator<Item = Id> + '_ {
        self.entries.iter().flat_map(DigestEntry::ids)
    }

    /// Reads entries until the end of the bytes; `None` if one is malformed.
    pub(super) fn decode(mut bytes: &[u8], place: DigestPlace) -> Option<Self> {
        let mut digest = Self::default();
        let mut count = 0;
        while !bytes.is_empty() {
            let (instance, number) = (bytes.try_get_u64().ok()?, bytes.try_get_u64().ok()?);
            let len = usize::from(bytes.try_get_u8().ok()?);
            let bitmap = bytes.split_off(..len).filter(|_| (1..=BITMAP_MAX).contains(&len))?;
            count += 1;
            match (instance, number) {
                _ if count > ENTRIES_MAX && place == DigestPlace::Datagram => {}
                _ if bitmap.iter().any(|byte| *byte != 0) => {
                    digest.entries.push(DigestEntry { instance, first: number, bitmap: bitmap.to_vec() });
                }
                (0, micros) if digest.member_age.is_none() => {
                    digest.member_age = Some(Duration::from_micros(micros))
                }
                (0, checksum) => digest.checksum = digest.checksum.or(Some(checksum)),
                (boot_id, 0) if place == DigestPlace::PushPull => digest.receiver = Some(boot_id),
                (_, 0) => digest.asks_about = bytes.is_empty().then_some(instance),
                (_, next) => digest.join_marks.push(Id { instance, sequence: next - 1 }),
            }
        }
        Some(digest)
    }

    pub(super) fn write(&self, place: DigestPlace, out: &mut Vec<u8>) {
        debug_assert!(self.checksum.is_none() || self.member_age.is_some(), "it would be read as an age");
        let write_entries = |out: &mut Vec<u8>| {
            for entry in &self.entries {
                write_entry(entry.instance, entry.first, &entry.bitmap, out);
            }
        };
        if place == DigestPlace::PushPull {
            write_entries(out);
        }
        let micros = self.member_age.map(|age| u64::try_from(age.as_micros()).unwrap_or(u64::MAX));
        for number in micros.into_iter().chain(self.checksum) {
            write_entry(0, number, &[0], out);
        }
        for last in &self.join_marks {
            write_entry(last.instance, last.sequence.saturating_add(1), &[0], out);
        }
        if place == DigestPlace::Datagram {
            write_entries(out);
        }
        if let Some(process) = self.asks_about.or(self.receiver) {
            write_entry(process, 0, &[0], out);
        }
    }
}

fn write_entry(instance: u64, number: u64, bitmap: &[u8], out: &mut Vec<u8>) {
    out.put_u64(instance);
    out.put_u64(number);
    out.push(bitmap.len() as u8);
    out.extend_from_slice(bitmap);
}

/// Some messages of one origin: those whose bits are set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DigestEntry {
    /// The origin's random number.
    pub(crate) instance: u64,
    /// The sequence number of the first bit.
    pub(crate) first: u64,
    /// The bits, at most [`BITMAP_MAX`] bytes.
    pub(crate) bitmap: Vec<u8>,
}

impl DigestEntry {
    /// The entries for these messages, which ascend or descend. Each covers a part of one aligned block of numbers.
    pub(crate) fn listing(ids: impl Iterator<Item = Id>) -> impl Iterator<Item = Self> {
        let mut ids = ids.peekable();
        std::iter::from_fn(move || {
            let Id { instance, sequence } = *ids.peek()?;
            let mut bits = [0_u8; BITMAP_MAX];
            while let Some(id) =
                ids.next_if(|id| id.instance == instance && id.sequence / BLOCK == sequence / BLOCK)
            {
                *bits.get_mut((id.sequence % BLOCK / 8) as usize)? |= 1 << (id.sequence % 8);
            }
            let skipped = bits.iter().position(|byte| *byte != 0)?;
            let bitmap = bits.get(skipped..=bits.iter().rposition(|byte| *byte != 0)?)?.to_vec();
            Some(Self { instance, first: sequence / BLOCK * BLOCK + 8 * skipped as u64, bitmap })
        })
    }

    /// The messages whose bits are set, ascending.
    pub(crate) fn ids(&self) -> impl Iterator<Item = Id> + '_ {
        let bits = self.bitmap.iter().enumerate().flat_map(|(place, byte)| {
            (0..8).filter(move |bit| byte & (1 << bit) != 0).map(move |bit| place * 8 + bit)
        });
        bits.filter_map(|offset| {
            let sequence = self.first.checked_add(offset as u64)?;
            Some(Id { instance: self.instance, sequence })
        })
    }

    /// Bytes when encoded.
    pub(crate) fn len(&self) -> usize {
        ENTRY_OVERHEAD + self.bitmap.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_are_entries_without_bits_in_a_fixed_order() {
        let entries = vec![DigestEntry { instance: 7, first: 8, bitmap: vec![3] }];
        let common = Digest { member_age: Some(Duration::from_micros(50)), ..Digest::of(entries) };
        let datagram = Digest {
            join_marks: vec![Id { instance: 7, sequence: 4 }],
            asks_about: Some(7),
            ..common.clone()
        };
        let push_pull = Digest { checksum: Some(99), receiver: Some(6), ..common };
        for (digest, place, expected) in [
            (datagram, DigestPlace::Datagram, [(0, 50, 0), (7, 5, 0), (7, 8, 3), (7, 0, 0)]),
            (push_pull, DigestPlace::PushPull, [(7, 8, 3), (0, 50, 0), (0, 99, 0), (6, 0, 0)]),
        ] {
            let expected = expected.map(|(instance, number, bits)| {
                [&u64::to_be_bytes(instance)[..], &u64::to_be_bytes(number), &[1, bits]].concat()
            });
            let mut bytes = Vec::new();

            digest.write(place, &mut bytes);

            assert_eq!(bytes, expected.concat());
            assert_eq!(Digest::decode(&bytes, place), Some(digest));
        }
    }
}
