//! Publications and subscriptions as a driver of the machine sees them.

use crate::pool::api::error::{CommandError, fits};
use crate::pool::api::rendezvous::fnv1a;
use crate::wire::headers::Headers;
use crate::wire::publications::{
    HIDDEN_TOPIC, MAX_PUBLICATION_LEN, Record, RecordWriter, Records, is_subject,
};

/// The hash of the topic that subscribing members announce.
pub(crate) const SUBSCRIBERS: u64 = fnv1a(HIDDEN_TOPIC);

/// The subjects that a subscription wants. No character in them is special.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Subjects<'a> {
    /// This subject.
    Exact(&'a str),
    /// All that begin with this text. The empty text stands for all subjects.
    Prefix(&'a str),
}

impl<'a> From<&'a str> for Subjects<'a> {
    fn from(subject: &'a str) -> Self {
        Self::Exact(subject)
    }
}

/// Valid [`Subjects`].
#[derive(Debug, Clone)]
pub struct SubjectFilter {
    pub(crate) text: Box<[u8]>,
    pub(crate) is_prefix: bool,
}

impl SubjectFilter {
    /// Fails if no subject could match.
    pub fn new(subjects: Subjects<'_>) -> Result<Self, CommandError> {
        let (Subjects::Exact(text) | Subjects::Prefix(text)) = subjects;
        if !is_subject(text) && subjects != Subjects::Prefix("") {
            return Err(CommandError::InvalidSubject);
        }
        Ok(Self { text: text.as_bytes().into(), is_prefix: matches!(subjects, Subjects::Prefix(_)) })
    }
}

/// A publication that this node is about to make.
#[derive(Debug, Clone)]
pub struct OutgoingPublication(pub(crate) Records);

impl OutgoingPublication {
    /// Fails if the subject is invalid, or if the data is too long.
    pub fn new(subject: &str, data: &[u8], headers: &Headers) -> Result<Self, CommandError> {
        let mut writer = RecordWriter::default();
        writer.push(checked_record(subject, data, headers)?);
        Ok(Self(Records { bytes: writer.bytes.into(), count: 1 }))
    }
}

#[inline]
pub(crate) fn checked_record<'a>(
    subject: &'a str,
    data: &'a [u8],
    headers: &'a Headers,
) -> Result<Record<'a>, CommandError> {
    if !is_subject(subject) {
        return Err(CommandError::InvalidSubject);
    }
    fits("publication", data.len(), MAX_PUBLICATION_LEN)?;
    Ok(Record { subject: subject.as_bytes(), headers: headers.encoded().as_bytes(), data })
}

/// Identifies a subscription in its pool. The driver chooses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubscriptionId(pub u64);

/// One step of the machine or of its driver begins no further work once it has visited this many subscriptions. The pool
/// answers probes between the steps.
pub(crate) const SUBSCRIPTIONS_PER_STEP: usize = 2048;

/// The bytes of publications that a node keeps until its subscribers have them.
pub const LOG_SIZE: usize = 4 << 20;

/// Sizes in bytes. A single publication may be longer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PublicationLimits {
    pub(crate) log: usize,
    pub(crate) batch: usize,
    /// The queue of each subscription.
    pub(crate) queue: usize,
}

impl PublicationLimits {
    pub(crate) const USUAL: Self = Self { log: LOG_SIZE, batch: 256 << 10, queue: 4 << 20 };
}
