//! How a pool marks its traffic on the shared port.

use bytes::Bytes;

use crate::base::ids::PoolId;

/// First byte of memberlist's own label header (Go: `hasLabelMsg`).
pub const LABEL: u8 = 0xF4;

/// Longest label; its length is sent in one byte (Go: `LabelMaxSize`).
pub const MAX_LABEL: usize = 255;

/// The first bytes of a pool's traffic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Framing {
    /// `FE id`, as in `euforia/gossip`. The default.
    #[default]
    Prefix,
    /// memberlist's label header, with 1 to 255 bytes of label. For clusters of memberlist with a label.
    Label(Bytes),
    /// Nothing. For clusters of memberlist without a label. A node has at most one such pool.
    Bare,
}

impl Framing {
    /// The framing without a prefix. `label` may be empty.
    pub fn of_label(label: Bytes) -> Self {
        if label.is_empty() { Self::Bare } else { Self::Label(label) }
    }

    /// The prefix of each datagram and outgoing connection. `wire/` writes the label header, which encryption
    /// authenticates.
    pub fn announcement(&self, id: PoolId) -> Option<[u8; 2]> {
        match self {
            Self::Prefix => Some(id.prefix()),
            Self::Label(_) | Self::Bare => None,
        }
    }
}
