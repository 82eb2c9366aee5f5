//! The label header: `f4`, length, label. It is not encrypted, but encryption authenticates it.

use super::error::Refused;
use super::limits::LABEL_MAX;
use super::message::MessageType;

/// The first byte of the header. Go: `hasLabelMsg`.
pub const LABEL: u8 = MessageType::HasLabel as u8;

/// Appends the header of `label`; nothing for the empty label. The configuration refuses labels of more
/// than 255 bytes.
pub fn write_header(label: &[u8], out: &mut Vec<u8>) {
    if label.is_empty() {
        return;
    }
    let label = label.get(..LABEL_MAX).unwrap_or(label);
    out.extend_from_slice(&[LABEL, label.len() as u8]);
    out.extend_from_slice(label);
}

/// The label, empty if there is no header, and the bytes after it.
pub fn split(bytes: &[u8]) -> Result<(&[u8], &[u8]), Refused> {
    match *bytes {
        [LABEL] => Err(Refused::LabelTruncated),
        [LABEL, 0, ..] => Err(Refused::LabelEmpty),
        [LABEL, len, ref rest @ ..] => rest.split_at_checked(len.into()).ok_or(Refused::LabelTruncated),
        _ => Ok((&[], bytes)),
    }
}

/// The label of a received message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhichLabel {
    /// The label that the pool writes.
    Own,
    /// The other label that it accepts during a migration.
    Other,
}
