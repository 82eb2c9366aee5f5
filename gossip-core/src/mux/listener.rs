//! The names of listeners.

use std::fmt;

use bytes::Bytes;

use crate::base::ids::ListenerId;

/// Longest prefix of a listener, in bytes.
pub const MAX_PREFIX: usize = 64;

/// Which connections a listener receives. A port has at most one listener of each name.
///
/// Displayed as `native`, `id 0x0102`, `prefix SSH-` or `prefix \x16\x03`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ListenerName {
    /// All connections that no other listener or pool receives, including silent ones.
    Native,
    /// Connections that begin with the two bytes of this id, which are removed.
    Id(ListenerId),
    /// Connections that begin with these 1 to 64 bytes, which are not removed. The longest prefix wins.
    Prefix(Bytes),
}

impl ListenerName {
    /// The first bytes of its connections.
    pub fn opening(&self) -> Bytes {
        match self {
            Self::Native => Bytes::new(),
            Self::Id(id) => Bytes::copy_from_slice(&id.prefix()),
            Self::Prefix(prefix) => prefix.clone(),
        }
    }
}

impl fmt::Display for ListenerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Native => f.write_str("native"),
            Self::Id(id) => write!(f, "id {id}"),
            Self::Prefix(prefix) => write!(f, "prefix {}", prefix.escape_ascii()),
        }
    }
}
