//! The four bytes that end a refused connection, and say what memberlist's error message can't.
//!
//! A notice is neither encrypted nor authenticated, because the two sides may have no key in common. It looks like the
//! beginning of a message, so a reader that doesn't know it sees a connection that was closed too early.

use super::frame::ENCRYPT;
use super::label;
use super::message::MessageType;

pub(crate) const NOTICE_LEN: usize = 4;

/// No message has this second byte. It would announce a unit of 3 GiB, or a record with more than 65,535 keys.
const MARK: u8 = 0xDF;

const ERROR: u8 = MessageType::Err as u8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RefusalNotice {
    /// `None` if the notice follows a message.
    pub(crate) cause: Option<Mismatch>,
    /// Its sender isn't ready, and has no complete map.
    pub(crate) is_waiting: bool,
}

/// Why a request has reached no pool that accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mismatch {
    Label = 1,
    Pool = 2,
}

impl RefusalNotice {
    /// What a waiting node appends to an error message, or to a join.
    pub(crate) const WAITING: Self = Self { cause: None, is_waiting: true };

    /// A reader with keys waits for more bytes only after the type of an encrypted message, and one without keys only after
    /// another type. So the first byte depends on whether the peer `encrypts`.
    pub(crate) fn encode(self, encrypts: bool) -> [u8; NOTICE_LEN] {
        let cause = self.cause.map_or(0, |cause| cause as u8);
        [if encrypts { ENCRYPT } else { ERROR }, MARK, cause, self.is_waiting.into()]
    }

    /// Reads the last bytes of a connection.
    pub(crate) fn decode(bytes: [u8; NOTICE_LEN]) -> Option<Self> {
        let [ENCRYPT | ERROR, MARK, cause, state @ (0 | 1)] = bytes else { return None };
        let cause = match cause {
            0 => None,
            1 => Some(Mismatch::Label),
            2 => Some(Mismatch::Pool),
            _ => return None,
        };
        Some(Self { cause, is_waiting: state == 1 })
    }
}

/// Whether the request that begins with these bytes, after its prefix, is encrypted. `None` if they don't show that yet.
pub(crate) fn is_encrypted(request: &[u8]) -> Option<bool> {
    let (_, message) = label::split(request).ok()?;
    Some(*message.first()? == ENCRYPT)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::wire::error::Refused;
    use crate::wire::keyring::Key;
    use crate::wire::layers::Wire;
    use crate::wire::stream::FrameReader;

    #[test]
    fn a_reader_of_messages_takes_a_notice_for_an_early_close() {
        for encrypts in [false, true] {
            let mut wire = Wire::plain();
            if encrypts {
                wire.keyring.add(Key::new(&[1; 16]).unwrap());
            }
            let notice = RefusalNotice { cause: Some(Mismatch::Pool), is_waiting: true };
            let mut reader = FrameReader::response(Arc::new(wire));

            assert!(matches!(reader.push(&notice.encode(encrypts)), Ok(None)));
            assert_eq!(reader.eof().why, Refused::EndOfStream);
            assert_eq!(RefusalNotice::decode(notice.encode(encrypts)), Some(notice));
        }
    }
}
