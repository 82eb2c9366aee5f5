//! Relayed messages, digests and requests as bytes: user messages that begin with [`MARK`].
//!
//! `design/WIRE.md` has the format.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};

use super::digest::{Digest, DigestPlace, ENTRY_OVERHEAD, Id};
use crate::base::name::NodeName;
use crate::pool::context::{Context, HashRange};

/// Applications may not begin a user message with this.
pub(crate) const MARK: [u8; 4] = [0xf7, b'r', b'l', b'y'];

/// Bytes of a relayed message besides origin, name and payload.
pub(crate) const MESSAGE_OVERHEAD: usize = MESSAGE_HEAD + BODY_OVERHEAD;

/// Bytes before the body.
pub(crate) const MESSAGE_HEAD: usize = MARK.len() + 1 + RANGE_LEN;

/// Longest origin and longest name, in bytes.
pub(crate) const TEXT_MAX: usize = 255;

const RANGE_LEN: usize = 8;
const ID_LEN: usize = 8 + 8;
const BODY_OVERHEAD: usize = ID_LEN + 1 + 1;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Envelope<'a> {
    /// The boot id of the process that a message is for, if it names one; the range to which the receiver
    /// forwards it; and the body, for [`RelayedBody::decode`]. A message that is alone in its datagram needs no
    /// compound header, which leaves room for the boot id.
    Message(Option<u32>, HashRange, &'a [u8]),
    /// What the sender has.
    Digest(Digest),
    /// What the sender lacks.
    Request(Digest),
    /// The response to the digest of a leaving node: how far the digest went, and which of its messages the sender lacks.
    Receipt(Digest),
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
                let boot_id = if kind == 4 { Some(rest.try_get_u32().ok()?) } else { None };
                HashRange::decode(rest).map(|(range, body)| Self::Message(boot_id, range, body))
            }
            2 => Digest::decode(rest, DigestPlace::Datagram).map(Self::Digest),
            3 => Digest::decode(rest, DigestPlace::Datagram).map(Self::Request),
            5 => Digest::decode(rest, DigestPlace::Datagram).map(Self::Receipt),
            _ => None,
        }
    }

    /// Appends the message as `decode` reads it.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&MARK);
        let (kind, digest) = match self {
            Self::Message(boot_id, range, body) => {
                out.push(if boot_id.is_some() { 4 } else { 1 });
                if let Some(boot_id) = &boot_id {
                    out.put_u32(*boot_id);
                }
                range.encode(out);
                return out.extend_from_slice(body);
            }
            Self::Digest(digest) => (2, digest),
            Self::Request(digest) => (3, digest),
            Self::Receipt(digest) => (5, digest),
        };
        out.push(kind);
        digest.write(DigestPlace::Datagram, out);
    }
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
    /// *replace key*: it replaces older messages of the same one.
    pub(crate) fn replace_key(&self) -> Range<usize> {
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
    /// What the sender has.
    pub(crate) digest: Digest,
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
        Some(Self { name: name.into(), digest: Digest::decode(digest, DigestPlace::PushPull)?, bodies })
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        write_text(self.name.as_bytes(), &mut out);
        let mut digest = Vec::new();
        self.digest.write(DigestPlace::PushPull, &mut digest);
        out.put_u32(digest.len() as u32);
        out.extend_from_slice(&digest);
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

/// Bytes of a datagram that are left for entries, after `others` that have no bits.
pub(super) fn room_for_entries(context: &Context, others: usize) -> usize {
    context.message_limit().saturating_sub(MARK.len() + 1 + others * (ENTRY_OVERHEAD + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::parts::broadcast::digest::DigestEntry;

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
        Envelope::Digest(Digest::of(vec![DigestEntry {
            instance: ID.instance,
            first: 9,
            bitmap: vec![3, 2],
        }]))
        .write(&mut out);

        assert_eq!(out, b"\xf7rly\x02\x01\x02\x03\x04\x05\x06\x07\x08\0\0\0\0\0\0\0\x09\x02\x03\x02");
        let Some(Envelope::Digest(digest)) = Envelope::decode(&out) else { panic!("no digest") };
        assert_eq!(digest.ids().collect::<Vec<_>>(), ids);
        let ids = [1, 255, 256, u64::MAX].map(|sequence| Id { sequence, ..ID });
        let entries: Vec<_> = DigestEntry::listing(ids.into_iter()).collect();
        assert!(entries.len() == 3 && entries.iter().flat_map(DigestEntry::ids).eq(ids));
    }

    #[test]
    fn what_is_cut_off_or_impossible_is_no_envelope() {
        let mut digest = Vec::new();
        Envelope::Digest(Digest::of(vec![DigestEntry { instance: 1, first: 1, bitmap: vec![1; 33] }]))
            .write(&mut digest);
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
        let digest = Digest { join_marks: vec![ID], ..Digest::default() };
        let section = Section { name: "n1".into(), digest, bodies: vec![Bytes::from_static(b"body")] };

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
