//! The body of the fuzz target `envelope`. Not part of the interface.

use crate::pool::parts::broadcast::envelope::{Envelope, MARK, RelayedBody, Section};
use crate::wire::rows::RowsMessage;

/// Any bytes as an envelope, as the body of a relayed message, as the section of a push/pull and as a comparison; what
/// decodes is encoded with the same meaning.
pub fn envelope(bytes: &[u8]) {
    let marked = [&MARK, bytes].concat();
    let mut again = Vec::new();
    if let Some(envelope) = Envelope::decode(&marked) {
        envelope.write(&mut again);
        debug_assert_eq!(Envelope::decode(&again).as_ref(), Some(&envelope));
        if let Envelope::Digest(digest) = envelope {
            debug_assert!(digest.entries.iter().all(|entry| entry.ids().count() <= 256));
        }
    }
    if let Some(body) = RelayedBody::decode(bytes) {
        debug_assert_eq!(body.encode(), bytes);
    }
    if let Some(message) = RowsMessage::decode(bytes.to_vec().into()) {
        // Unknown flags aren't kept.
        debug_assert_eq!(message.encode().get(1..), bytes.get(1..));
    }
    if let Some(section) = Section::decode(bytes) {
        debug_assert_eq!(Section::decode(&section.encode()), Some(section));
    }
}
