//! The label header: `f4`, length, label. It is not encrypted, but encryption authenticates it.

use super::error::Refused;
use super::limits::LABEL_MAX;
use super::message::MessageType;

/// Appends the header of `label`; nothing for the empty label. The configuration refuses labels of more
/// than 255 bytes.
pub fn write_header(label: &[u8], out: &mut Vec<u8>) {
    if label.is_empty() {
        return;
    }
    let label = label.get(..LABEL_MAX).unwrap_or(label);
    out.extend_from_slice(&[MessageType::HasLabel as u8, label.len() as u8]);
    out.extend_from_slice(label);
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Front<'a> {
    /// The label, empty without a header, and the bytes behind it.
    Label(&'a [u8], &'a [u8]),
    Incomplete,
}

pub fn front(bytes: &[u8]) -> Result<Front<'_>, Refused> {
    match bytes {
        [first, rest @ ..] if *first == MessageType::HasLabel as u8 => match rest.split_first() {
            None => Ok(Front::Incomplete),
            Some((0, _)) => Err(Refused::LabelEmpty),
            Some((&len, rest)) => Ok(match rest.split_at_checked(len.into()) {
                Some((label, rest)) => Front::Label(label, rest),
                None => Front::Incomplete,
            }),
        },
        _ => Ok(Front::Label(&[], bytes)),
    }
}

/// The label of a received message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Under {
    /// The label that the pool writes.
    Own,
    /// The other label that it accepts during a migration.
    Other,
}
