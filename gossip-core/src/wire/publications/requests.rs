//! The requests that publishers and subscribers send each other, and their replies.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};

use crate::base::name::NodeName;
use crate::wire::headers::Headers;
use crate::wire::publications::interest::Interest;
use crate::wire::publications::records::{MAX_PUBLICATION_LEN, Record, is_subject};

/// The first byte of a request.
const BATCH: u8 = 1;
const LISTS_ME: u8 = 2;
const LISTS_OTHERS: u8 = 3;
const HINT: u8 = 4;

/// The flags of a batch. Unknown flags are ignored.
const IS_LAST: u8 = 1;
const TAKES_HINTS: u8 = 2;
const HAS_HINT: u8 = 4;

/// The longest name of a node, as in the hello of a link.
const NAME_MAX: usize = 1024;

const GROUP_LEN: usize = 12;

/// A request with the [hidden topic](super::HIDDEN_TOPIC).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum HiddenRequest {
    /// A part of a publisher's log, and its records.
    Batch(Batch, Bytes),
    /// Does the member list this process as a subscriber?
    ListsMe { instance: u64, name: NodeName },
    /// Does it know a subscriber whose name has none of these ascending hashes?
    ListsOthers(Vec<u64>),
    /// Which publications this process wants at once. Without an interest, it wants all at once.
    Hint { instance: u64, name: NodeName, interest: Option<Interest> },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Batch {
    /// The random number of the publisher's process.
    pub(crate) instance: u64,
    pub(crate) sender: NodeName,
    /// The publisher is leaving, and has no further publication.
    pub(crate) is_last: bool,
    /// Whether the publisher has a hint from this subscriber. `None` if it accepts none.
    pub(crate) has_hint: Option<bool>,
    /// The number of the first record. A process counts from 1.
    pub(crate) first: u64,
    /// The age of the publication before it.
    pub(crate) age_before: Duration,
    pub(crate) groups: Vec<Group>,
}

/// Consecutive records of the same age.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) count: u32,
    pub(crate) age: Duration,
}

impl Batch {
    /// The number after that of the last record.
    pub(crate) fn end(&self) -> u64 {
        self.groups.iter().fold(self.first, |end, group| end.saturating_add(group.count.into()))
    }

    /// The bytes before the records, at most.
    pub(crate) fn head_len(&self) -> usize {
        32 + self.sender.as_bytes().len() + self.groups.len() * GROUP_LEN
    }

    /// Writes everything before the records.
    pub(crate) fn write_head(&self, out: &mut Vec<u8>) {
        out.put_u8(BATCH);
        put_process(out, self.instance, &self.sender);
        let hint = match self.has_hint {
            None => 0,
            Some(false) => TAKES_HINTS,
            Some(true) => TAKES_HINTS | HAS_HINT,
        };
        out.put_u8(if self.is_last { hint | IS_LAST } else { hint });
        out.put_u64(self.first);
        put_age(out, self.age_before);
        out.put_u32(self.groups.len() as u32);
        for group in &self.groups {
            out.put_u32(group.count);
            put_age(out, group.age);
        }
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let (instance, sender) = process(bytes)?;
        let flags = bytes.try_get_u8().ok()?;
        let (is_last, has_hint) =
            (flags & IS_LAST != 0, (flags & TAKES_HINTS != 0).then_some(flags & HAS_HINT != 0));
        let (first, age_before) = (bytes.try_get_u64().ok()?, age(bytes)?);
        let groups = (0..bytes.try_get_u32().ok()?)
            .map(|_| {
                Some(Group { count: bytes.try_get_u32().ok().filter(|count| *count > 0)?, age: age(bytes)? })
            })
            .collect::<Option<_>>()?;
        let batch = Self { instance, sender, is_last, has_hint, first, age_before, groups };
        (first > 0 && batch.end() < u64::MAX && count_valid(bytes)? == batch.end() - first).then_some(batch)
    }
}

/// `None` unless all `records` are what a publisher would write.
fn count_valid(mut records: &[u8]) -> Option<u64> {
    let (mut count, mut valid_subject) = (0, None);
    while !records.is_empty() {
        let Record { subject, headers, data } = Record::read(&mut records)?;
        let is_valid = (valid_subject == Some(subject) || str::from_utf8(subject).is_ok_and(is_subject))
            && (headers.is_empty() || Headers::decode(headers).is_some())
            && data.len() <= MAX_PUBLICATION_LEN;
        valid_subject = Some(is_valid.then_some(subject)?);
        count += 1;
    }
    Some(count)
}

impl HiddenRequest {
    pub(crate) fn is_batch(request: &[u8]) -> bool {
        request.first() == Some(&BATCH)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            Self::Batch(batch, records) => {
                batch.write_head(&mut out);
                out.put_slice(records);
            }
            Self::ListsMe { instance, name } => {
                out.put_u8(LISTS_ME);
                put_process(&mut out, *instance, name);
            }
            Self::Hint { instance, name, interest } => {
                out.put_u8(HINT);
                put_process(&mut out, *instance, name);
                out.put_slice(interest.as_ref().map_or(&[], |interest| &interest.0));
            }
            Self::ListsOthers(hashes) => {
                out.put_u8(LISTS_OTHERS);
                out.extend(hashes.iter().flat_map(|hash| hash.to_be_bytes()));
            }
        }
        out.into()
    }

    pub(crate) fn decode(request: &Bytes) -> Option<Self> {
        let (kind, mut bytes) = request.split_first()?;
        match *kind {
            BATCH => Some(Self::Batch(Batch::read(&mut bytes)?, request.slice_ref(bytes))),
            LISTS_ME => process(&mut bytes).map(|(instance, name)| Self::ListsMe { instance, name }),
            LISTS_OTHERS => {
                let (hashes, []) = bytes.as_chunks() else { return None };
                let hashes: Vec<_> = hashes.iter().copied().map(u64::from_be_bytes).collect();
                hashes.is_sorted().then_some(Self::ListsOthers(hashes))
            }
            HINT => {
                let (instance, name) = process(&mut bytes)?;
                let interest = if bytes.is_empty() { None } else { Some(Interest::decode(bytes)?) };
                Some(Self::Hint { instance, name, interest })
            }
            _ => None,
        }
    }
}

/// The reply to a batch. It has the layout of an [`Answer`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Acknowledgement {
    /// Whether the batch has waited for a reader.
    pub(crate) was_held: bool,
    /// The next number that the subscriber wants.
    pub(crate) wanted: u64,
}

impl Acknowledgement {
    pub(crate) fn encode(self, instance: u64) -> Bytes {
        Answer { is_yes: self.was_held, instance, next: self.wanted }.encode()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        Answer::decode(bytes).map(|fields| Self { was_held: fields.is_yes, wanted: fields.next })
    }
}

/// The reply to a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) is_yes: bool,
    /// The random number of the process that answers.
    pub(crate) instance: u64,
    /// The number of that process's next publication.
    pub(crate) next: u64,
}

impl Answer {
    pub(crate) fn encode(self) -> Bytes {
        [&[self.is_yes.into()][..], &self.instance.to_be_bytes(), &self.next.to_be_bytes()].concat().into()
    }

    /// Ignores further bytes, so that later versions can add fields.
    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let is_yes = bytes.try_get_u8().ok()? != 0;
        Some(Self { is_yes, instance: bytes.try_get_u64().ok()?, next: bytes.try_get_u64().ok()? })
    }
}

fn put_process(out: &mut Vec<u8>, instance: u64, name: &NodeName) {
    out.put_u64(instance);
    out.put_u16(name.as_bytes().len() as u16);
    out.put_slice(name.as_bytes());
}

fn process(bytes: &mut &[u8]) -> Option<(u64, NodeName)> {
    let instance = bytes.try_get_u64().ok()?;
    let len = Some(usize::from(bytes.try_get_u16().ok()?)).filter(|len| *len <= NAME_MAX)?;
    Some((instance, bytes.split_off(..len)?.into()))
}

fn put_age(out: &mut Vec<u8>, age: Duration) {
    out.put_u64(u64::try_from(age.as_nanos()).unwrap_or(u64::MAX));
}

fn age(bytes: &mut &[u8]) -> Option<Duration> {
    bytes.try_get_u64().ok().map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::publications::records::{Publication, RecordWriter};

    fn batch_of(records: &[Record<'_>]) -> Bytes {
        let mut writer = RecordWriter::default();
        for record in records {
            writer.push(*record);
        }
        let groups = vec![Group { count: writer.count as u32, age: Duration::from_nanos(5) }];
        let age_before = Duration::from_nanos(6);
        let batch = Batch {
            instance: 7,
            sender: "ada".into(),
            is_last: true,
            has_hint: None,
            first: 8,
            age_before,
            groups,
        };
        HiddenRequest::Batch(batch, writer.bytes.into()).encode()
    }

    const SAMPLE: Record<'_> = Record { subject: b"a/1", headers: b"id\x0042\0", data: b"hi" };

    #[test]
    fn a_batch_has_the_bytes_of_the_specification() {
        let bytes = batch_of(&[SAMPLE]);
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();

        let Some(HiddenRequest::Batch(batch, bytes)) = HiddenRequest::decode(&bytes) else { panic!() };
        let publication = Publication::at(&bytes, 0, &batch.sender).unwrap();

        assert!(include_str!("../../../PUBLICATIONS.md").contains(&format!("`{hex}`")), "{hex}");
        assert_eq!((publication.subject(), publication.data()), ("a/1", &b"hi"[..]));
        assert_eq!((publication.headers().get("id"), batch.end()), (Some("42"), 9));
        assert_eq!(publication.into_data(), "hi");
    }

    #[test]
    fn a_peer_must_send_exactly_what_a_publisher_would() {
        let long = vec![0; MAX_PUBLICATION_LEN + 1];
        let invalid = [
            Record { subject: b"", ..SAMPLE },
            Record { subject: b"a\0", ..SAMPLE },
            Record { subject: b"\xff", ..SAMPLE },
            Record { headers: b"id", ..SAMPLE },
            Record { data: &long, ..SAMPLE },
        ];
        let valid = batch_of(&[SAMPLE, SAMPLE]);

        for record in invalid {
            assert_eq!(HiddenRequest::decode(&batch_of(&[SAMPLE, record])), None);
        }
        assert!((0..valid.len()).all(|len| HiddenRequest::decode(&valid.slice(..len)).is_none()));
        assert_eq!(HiddenRequest::decode(&[&valid[..], &[0]].concat().into()), None);
        assert_eq!(HiddenRequest::decode(&batch_of(&[])), None, "an empty group");
        assert!(HiddenRequest::decode(&valid).is_some());
    }
}
