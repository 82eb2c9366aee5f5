//! The traffic counters of an exchange.
//!
//! An exchange runs separately from the machine, so it has its own counters. The driver passes them to the machine once,
//! however the exchange ends.

/// The traffic of one exchange.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The outbound connection was established.
    pub connected: bool,
    /// Bytes handed to the connection, all layers included.
    pub sent: u64,
    /// Bytes received, including any that follow the message.
    pub received: u64,
    /// The peer's ping was for another node, and was not answered.
    pub misdirected: bool,
    /// Bytes of this node's state as sent: compressed and encrypted, without framing.
    pub local_state: Option<u64>,
    /// Bytes of the peer's state as received: compressed and encrypted, without framing.
    pub remote_state: Option<u64>,
}
