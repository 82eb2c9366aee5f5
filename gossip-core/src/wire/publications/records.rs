//! Publications as *records*. They have the same bytes in a publisher's log, on the wire and in a subscriber's queue.

use std::fmt;

use bytes::{Buf, Bytes};

use crate::base::name::NodeName;
use crate::wire::headers::Headers;

/// The longest subject, in bytes.
pub const MAX_SUBJECT_LEN: usize = 255;

/// The longest data of a publication, in bytes.
pub const MAX_PUBLICATION_LEN: usize = 1 << 20;

/// The bytes of the three lengths with which a record begins.
pub const LENGTHS: usize = 7;

/// What a publication counts towards a limit, besides its record. So a reader's time for a full queue is bounded too.
pub const OVERHEAD: usize = 64;

/// What `count` records with `len` bytes count towards a limit.
pub(crate) const fn size_of_records(len: usize, count: usize) -> usize {
    len + count * OVERHEAD
}

#[inline]
pub(crate) fn is_subject(text: &str) -> bool {
    (1..=MAX_SUBJECT_LEN).contains(&text.len()) && !text.as_bytes().contains(&0)
}

/// The fields of one record.
#[derive(Clone, Copy)]
pub(crate) struct Record<'a> {
    pub(crate) subject: &'a [u8],
    pub(crate) headers: &'a [u8],
    pub(crate) data: &'a [u8],
}

impl<'a> Record<'a> {
    /// Reads the next record. It checks the lengths, but not the texts.
    #[inline]
    pub(crate) fn read(bytes: &mut &'a [u8]) -> Option<Self> {
        let (&[subject, a, b, c, d, e, f], mut rest) = bytes.split_first_chunk::<LENGTHS>()?;
        let subject = rest.split_off(..usize::from(subject) + 1)?.strip_suffix(&[0])?;
        let headers = rest.split_off(..usize::from(u16::from_be_bytes([a, b])))?;
        let data = rest.split_off(..u32::from_be_bytes([c, d, e, f]) as usize)?;
        *bytes = rest;
        Some(Self { subject, headers, data })
    }

    #[inline]
    pub(crate) fn len(self) -> usize {
        LENGTHS + self.subject.len() + 1 + self.headers.len() + self.data.len()
    }

    #[inline]
    pub(crate) fn size(self) -> usize {
        size_of_records(self.len(), 1)
    }
}

/// Collects records.
#[derive(Default)]
pub(crate) struct RecordWriter {
    pub(crate) bytes: Vec<u8>,
    pub(crate) count: usize,
}

impl RecordWriter {
    /// The record must be within the limits.
    #[inline]
    pub(crate) fn push(&mut self, record: Record<'_>) {
        let Record { subject, headers, data } = record;
        let ([a, b], [c, d, e, f]) =
            ((headers.len() as u16).to_be_bytes(), (data.len() as u32).to_be_bytes());
        self.bytes.reserve(record.len());
        self.bytes.extend_from_slice(&[subject.len() as u8, a, b, c, d, e, f]);
        self.bytes.extend_from_slice(subject);
        self.bytes.push(0);
        self.bytes.extend_from_slice(headers);
        self.bytes.extend_from_slice(data);
        self.count += 1;
    }

    pub(crate) fn size(&self) -> usize {
        size_of_records(self.bytes.len(), self.count)
    }
}

/// Consecutive valid records of one publisher.
#[derive(Clone, Default)]
pub(crate) struct Records {
    pub(crate) bytes: Bytes,
    pub(crate) count: usize,
}

impl Records {
    pub(crate) fn size(&self) -> usize {
        size_of_records(self.bytes.len(), self.count)
    }
}

/// Without the data, which does not belong in a log.
impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} publications with {} bytes", self.count, self.bytes.len())
    }
}

/// What a member has [published](crate::Pool::publish).
///
/// It shares a buffer of up to 1 MiB with the publications that arrived with it. To keep a few of many for long, copy
/// their data.
#[derive(Clone)]
pub struct Publication {
    record: Bytes,
    subject_len: u8,
    data_len: u32,
    sender: NodeName,
    headers: Headers,
}

impl Publication {
    /// The one at this offset of valid `records`.
    #[inline(always)]
    pub(crate) fn at(records: &Bytes, offset: usize, sender: &NodeName) -> Option<Self> {
        let record = Record::read(&mut records.get(offset..)?)?;
        let headers = if record.headers.is_empty() { None } else { Headers::decode(record.headers) };
        Some(Self {
            record: records.slice(offset..offset + record.len()),
            subject_len: record.subject.len() as u8,
            data_len: record.data.len() as u32,
            sender: sender.clone(),
            headers: headers.unwrap_or_default(),
        })
    }

    /// The subject, in full.
    pub fn subject(&self) -> &str {
        let subject = self.terminated_subject().strip_suffix(&[0]);
        subject.and_then(|subject| str::from_utf8(subject).ok()).unwrap_or_default()
    }

    /// The subject and a zero byte, so that C can read it in place.
    #[doc(hidden)]
    #[inline]
    pub fn terminated_subject(&self) -> &[u8] {
        self.record.get(LENGTHS..=LENGTHS + usize::from(self.subject_len)).unwrap_or(&[0])
    }

    /// The bytes as published.
    #[inline]
    pub fn data(&self) -> &[u8] {
        self.record.get(self.record.len() - self.data_len as usize..).unwrap_or_default()
    }

    /// The same bytes, without a copy.
    pub fn into_data(mut self) -> Bytes {
        self.record.advance(self.record.len() - self.data_len as usize);
        self.record
    }

    /// The name of the publisher's node. It may have left by now.
    #[inline]
    pub fn sender(&self) -> &NodeName {
        &self.sender
    }

    /// The publisher's headers.
    #[inline]
    pub fn headers(&self) -> &Headers {
        &self.headers
    }
}

/// Without the data, which does not belong in a log.
impl fmt::Debug for Publication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes for {:?} from {:?}", self.data_len, self.subject(), self.sender)
    }
}
