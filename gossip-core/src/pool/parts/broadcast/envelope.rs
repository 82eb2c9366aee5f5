//! Relayed messages, digests and requests as bytes: user messages that begin with [`MARK`].
//!
//! `gossip-core/WIRE.md` has the format, and the meanings of entries without bits.

use std::ops::Range;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};

use crate::base::name::NodeName;
use crate::pool::context::HashRange;

/// Applications may not begin a user message with this.
pub(crate) const MARK: [u8; 4] = [0xf7, b'r', b'l', b'y'];

/// Bytes of a relayed message besides origin, name and payload.
pub(crate) const MESSAGE_OVERHEAD: usize = MESSAGE_HEAD + BODY_OVERHEAD;

/// Bytes before the body.
pub(crate) const MESSAGE_HEAD: usize = MARK.len() + 1 + RANGE_LEN;

/// Bytes of an entry of a digest or request besides its bitmap.
pub(crate) const ENTRY_OVERHEAD: usize = 8 + 8 + 1;

/// Longest bitmap: 256 sequence numbers.
const BITMAP_MAX: usize = 32;
const BLOCK: u64 = 8 * BITMAP_MAX as u64;

/// Longest origin and longest name, in bytes.
pub(crate) const TEXT_MAX: usize = 255;

const RANGE_LEN: usize = 8;
const ID_LEN: usize = 8 + 8;
const BODY_OVERHEAD: usize = ID_LEN + 1 + 1;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Envelope<'a> {
    /// The start number of the process that a message is for, if it names one; the range to which the receiver
    /// forwards it; and the body, for [`RelayedBody::decode`]. A message that is alone in its datagram needs no
    /// compound header, which leaves room for the start number.
    Message(Option<u32>, HashRange, &'a [u8]),
    /// What the sender has.
    Digest(Vec<DigestEntry>),
    /// What the sender lacks.
    Request(Vec<DigestEntry>),
    /// The response to the digest of a leaving node: how far the digest went, and which of its messages the sender lacks.
    Receipt(Vec<DigestEntry>),
    /// The response to a request about gaps: the messages that were replaced, and where those for the receiver begin.
    GapReasons(Vec<DigestEntry>),
}

impl<'a> Envelope<'a> {
    pub(crate) fn is_marked(message: &[u8]) -> bool {
        message.starts_with(&MARK)
    }

    /// Reads a marked message; `None` if it is malformed.
    pub(crate) fn decode(message: &'a [u8]) -> Option<Self> {
        let (&kind, mut rest) = message.strip_prefix(&MARK)?.split_first()?;
        match kind {
            1 | 4 => {
                let start = if kind == 4 { Some(rest.try_get_u32().ok()?) } else { None };
                HashRange::decode(rest).map(|(range, body)| Self::Message(start, range, body))
            }
            2 => entries(rest).map(Self::Digest),
            3 => entries(rest).map(Self::Request),
            5 => entries(rest).map(Self::Receipt),
            6 => entries(rest).map(Self::GapReasons),
            _ => None,
        }
    }

    /// Appends the message as `decode` reads it.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&MARK);
        let (kind, entries) = match self {
            Self::Message(start, range, body) => {
                out.push(if start.is_some() { 4 } else { 1 });
                if let Some(start) = &start {
                    out.put_u32(*start);
                }
                range.encode(out);
                return out.extend_from_slice(body);
            }
            Self::Digest(entries) => (2, entries),
            Self::Request(entries) => (3, entries),
            Self::Receipt(entries) => (5, entries),
            Self::GapReasons(entries) => (6, entries),
        };
        out.push(kind);
        for entry in entries.iter() {
            entry.write(out);
        }
    }
}

/// Identifies a message in the whole pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id {
    /// The random number of its origin's start.
    pub(crate) instance: u64,
    /// Counts the origin's broadcasts, from 1.
    pub(crate) sequence: u64,
}

/// The part of a message that is the same for all receivers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RelayedBody<'a> {
    pub(crate) id: Id,
    /// The member that broadcast it.
    pub(crate) origin: &'a [u8],
    /// It replaces older messages of the same origin and name; empty for none.
    pub(crate) name: &'a [u8],
    /// The application's bytes.
    pub(crate) payload: &'a [u8],
}

impl<'a> RelayedBody<'a> {
    pub(crate) fn decode(mut bytes: &'a [u8]) -> Option<Self> {
        let id = Id { instance: bytes.try_get_u64().ok()?, sequence: bytes.try_get_u64().ok()? };
        let origin = text(&mut bytes)?;
        let name = text(&mut bytes)?;
        let is_possible = id.sequence > 0 && !origin.is_empty();
        is_possible.then_some(Self { id, origin, name, payload: bytes })
    }

    /// Where origin and name are in the encoded body; nowhere if there is no name. These bytes are the message's
    /// *topic*: it replaces older messages of the same one.
    pub(crate) fn topic(&self) -> Range<usize> {
        let end = BODY_OVERHEAD + self.origin.len().min(TEXT_MAX) + self.name.len().min(TEXT_MAX);
        if self.name.is_empty() { 0..0 } else { ID_LEN..end }
    }

    /// Cuts origin and name after [`TEXT_MAX`] bytes.
    pub(crate) fn encode(&self) -> Bytes {
        let len = BODY_OVERHEAD + self.origin.len() + self.name.len() + self.payload.len();
        let mut out = Vec::with_capacity(len);
        out.put_u64(self.id.instance);
        out.put_u64(self.id.sequence);
        write_text(self.origin, &mut out);
        write_text(self.name, &mut out);
        out.extend_from_slice(self.payload);
        out.into()
    }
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

    /// Says how long the sender has been a member.
    pub(crate) fn member_for(age: Duration) -> Self {
        let micros = u64::try_from(age.as_micros()).unwrap_or(u64::MAX);
        Self { instance: 0, first: micros, bitmap: vec![0] }
    }

    /// Has the checksum of the sender's table. In a push/pull it follows the entry of [`member_for`](Self::member_for).
    pub(crate) fn summing(checksum: u64) -> Self {
        Self { instance: 0, first: checksum, bitmap: vec![0] }
    }

    /// The checksum of the sender's table; 0 if it has none.
    pub(crate) fn checksum(entries: &[Self]) -> u64 {
        entries
            .iter()
            .filter(|entry| entry.instance == 0 && entry.is_empty())
            .nth(1)
            .map_or(0, |entry| entry.first)
    }

    /// In a push/pull, names the start number of the receiver of its messages. In a datagram, names an instance and asks
    /// for a receipt or for the reasons of its gaps.
    pub(crate) fn naming(instance: u64) -> Self {
        Self { instance, first: 0, bitmap: vec![0] }
    }

    /// The instance that a datagram is asking about, by [`naming`](Self::naming) it last.
    pub(crate) fn asked(entries: &[Self]) -> Option<u64> {
        let asking =
            entries.last().filter(|entry| entry.instance != 0 && entry.first == 0 && entry.is_empty());
        asking.map(|entry| entry.instance)
    }

    /// How long the sender has been a member, if it says so.
    pub(crate) fn membership(entries: &[Self]) -> Option<Duration> {
        let said = entries.iter().find(|entry| entry.instance == 0 && entry.is_empty());
        said.map(|entry| Duration::from_micros(entry.first))
    }

    /// Says that `last` and what its origin sent before were sent before the receiver joined.
    pub(crate) fn before(last: Id) -> Self {
        Self { instance: last.instance, first: last.sequence.saturating_add(1), bitmap: vec![0] }
    }

    /// The latest message that was sent before the receiver joined, if the entry says that.
    pub(crate) fn last_before(&self) -> Option<Id> {
        let says_so = self.instance != 0 && self.first != 0 && self.is_empty();
        says_so.then(|| Id { instance: self.instance, sequence: self.first.saturating_sub(1) })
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

    /// Whether no bit is set.
    pub(crate) fn is_empty(&self) -> bool {
        self.bitmap.iter().all(|byte| *byte == 0)
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.put_u64(self.instance);
        out.put_u64(self.first);
        write_text(&self.bitmap, out);
    }
}

/// Entries until the end of the bytes.
fn entries(mut bytes: &[u8]) -> Option<Vec<DigestEntry>> {
    let mut entries = Vec::new();
    while !bytes.is_empty() {
        let instance = bytes.try_get_u64().ok()?;
        let first = bytes.try_get_u64().ok()?;
        let bitmap = text(&mut bytes).filter(|bitmap| (1..=BITMAP_MAX).contains(&bitmap.len()))?;
        entries.push(DigestEntry { instance, first, bitmap: bitmap.to_vec() });
    }
    Some(entries)
}

/// Reads a length of one byte, and that many bytes.
fn text<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = bytes.try_get_u8().ok()?;
    bytes.split_off(..len.into())
}

/// Appends a length of one byte, and at most [`TEXT_MAX`] bytes.
fn write_text(text: &[u8], out: &mut Vec<u8>) {
    let text = text.get(..TEXT_MAX).unwrap_or(text);
    out.push(text.len() as u8);
    out.extend_from_slice(text);
}

/// The relay part of a push/pull.
///
/// ```text
/// length 1 · own name   length 4 · entries of a digest   any number of: length 4 · body
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Section {
    /// The sender.
    pub(crate) name: NodeName,
    /// What the sender has, as in a digest.
    pub(crate) entries: Vec<DigestEntry>,
    /// Bodies of messages that the receiver lacked.
    pub(crate) bodies: Vec<Bytes>,
}

impl Section {
    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let name = text(&mut bytes)?;
        let digest = long(&mut bytes)?;
        let mut bodies = Vec::new();
        while !bytes.is_empty() {
            bodies.push(Bytes::copy_from_slice(long(&mut bytes)?));
        }
        Some(Self { name: name.into(), entries: entries(digest)?, bodies })
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        write_text(self.name.as_bytes(), &mut out);
        out.put_u32(self.entries.iter().map(DigestEntry::len).sum::<usize>() as u32);
        self.entries.iter().for_each(|entry| entry.write(&mut out));
        for body in &self.bodies {
            out.put_u32(body.len() as u32);
            out.extend_from_slice(body);
        }
        out.into()
    }
}

/// Reads a length of four bytes, and that many bytes.
fn long<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = bytes.try_get_u32().ok()?;
    bytes.split_off(..usize::try_from(len).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: Id = Id { instance: 0x0102_0304_0506_0708, sequence: 9 };

    #[test]
    fn a_message_is_written_as_documented() {
        let mut out = Vec::new();
        let range = HashRange { from: 0xa000_0000, to: 0xb000_0000 };
        let body = RelayedBody { id: ID, origin: b"n1", name: b"k", payload: b"hi" };
        Envelope::Message(None, range, &body.encode()).write(&mut out);

        let golden =
            b"\xf7rly\x01\xa0\0\0\0\xb0\0\0\0\x01\x02\x03\x04\x05\x06\x07\x08\0\0\0\0\0\0\0\x09\x02n1\x01khi";
        assert_eq!(out, golden);
        assert_eq!(out.len(), MESSAGE_OVERHEAD + 2 + 1 + 2);
        let Some(Envelope::Message(None, range, bytes)) = Envelope::decode(&out) else {
            panic!("no message")
        };
        assert_eq!((range.from, RelayedBody::decode(bytes)), (0xa000_0000, Some(body)));
    }

    #[test]
    fn a_digest_is_written_as_documented() {
        let ids = [9, 10, 18].map(|sequence| Id { sequence, ..ID });
        let mut out = Vec::new();
        Envelope::Digest(vec![DigestEntry { instance: ID.instance, first: 9, bitmap: vec![3, 2] }])
            .write(&mut out);

        assert_eq!(out, b"\xf7rly\x02\x01\x02\x03\x04\x05\x06\x07\x08\0\0\0\0\0\0\0\x09\x02\x03\x02");
        let Some(Envelope::Digest(entries)) = Envelope::decode(&out) else { panic!("no digest") };
        assert_eq!(entries.iter().flat_map(DigestEntry::ids).collect::<Vec<_>>(), ids);
        let ids = [1, 255, 256, u64::MAX].map(|sequence| Id { sequence, ..ID });
        let entries: Vec<_> = DigestEntry::listing(ids.into_iter()).collect();
        assert!(entries.len() == 3 && entries.iter().flat_map(DigestEntry::ids).eq(ids));
    }

    #[test]
    fn what_is_cut_off_or_impossible_is_no_envelope() {
        let mut digest = Vec::new();
        Envelope::Digest(vec![DigestEntry { instance: 1, first: 1, bitmap: vec![1; 33] }]).write(&mut digest);
        let body = |sequence| {
            RelayedBody { id: Id { sequence, ..ID }, origin: b"n1", name: b"", payload: b"" }.encode()
        };
        let message = body(9);

        assert_eq!(Envelope::decode(&digest), None, "a bitmap that is too long");
        assert_eq!(Envelope::decode(b"\xf7rly"), None);
        assert_eq!(Envelope::decode(b"\xf7rly\x09"), None, "a kind of a later version");
        assert!((0..message.len()).all(|len| RelayedBody::decode(&message[..len]).is_none()));
        assert_eq!(RelayedBody::decode(&body(0)), None);
    }

    #[test]
    fn a_section_is_read_as_it_was_written() {
        let entries = vec![DigestEntry::before(ID)];
        let section = Section { name: "n1".into(), entries, bodies: vec![Bytes::from_static(b"body")] };

        let bytes = section.encode();

        assert_eq!(Section::decode(&bytes), Some(section));
        assert_eq!(Section::decode(&bytes[..bytes.len() - 1]), None);
        assert_eq!(Section::decode(b""), None);
    }

    #[test]
    fn an_entry_at_the_end_of_all_numbers_stays_within_them() {
        let entry = DigestEntry { instance: 1, first: u64::MAX, bitmap: vec![0xff] };

        assert_eq!(entry.ids().count(), 1);
    }
}
