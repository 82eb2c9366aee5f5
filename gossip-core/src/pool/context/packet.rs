//! Puts the messages of a datagram together.

use crate::wire::message::MessageType;

/// The messages of one datagram, in buffers that are used again for the next.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    messages: Vec<u8>,
    /// The end of each message.
    ends: Vec<usize>,
    /// The message or compound, before the layers.
    plain: Vec<u8>,
}

impl Packer {
    pub(crate) fn clear(&mut self) {
        self.messages.clear();
        self.ends.clear();
        self.plain.clear();
    }

    pub(crate) fn add(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.messages);
        self.ends.push(self.messages.len());
    }

    pub(crate) fn parts(&self) -> usize {
        self.ends.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.messages.len()
    }

    /// A single message as it is, or several as a compound (Go: `makeCompoundMessage`). There must be at most
    /// `COMPOUND_PARTS_SAFE` messages, each shorter than a datagram.
    pub(crate) fn finish(&mut self) -> &[u8] {
        if self.ends.len() == 1 {
            return &self.messages;
        }
        self.plain.push(MessageType::Compound as u8);
        self.plain.push(self.ends.len() as u8);
        let mut start = 0;
        for &end in &self.ends {
            self.plain.extend_from_slice(&((end - start) as u16).to_be_bytes());
            start = end;
        }
        self.plain.extend_from_slice(&self.messages);
        &self.plain
    }
}
