//! What exchanges leave to be counted.
//!
//! An exchange counts for itself, since it runs apart from the machine. Its host hands the
//! sum over once, when the exchange is gone, however it ended.

/// What one exchange has moved so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The connection that we opened stands.
    pub connected: bool,
    /// Bytes handed to the connection, all layers included.
    pub sent: u64,
    /// Bytes taken from it, those behind the message included.
    pub received: u64,
    /// The peer pinged a node that we are not; it got no answer.
    pub misdirected: bool,
    /// Bytes of our state as it was sent: compressed and encrypted, without what frames it.
    pub local_state: Option<u64>,
    /// Bytes of the peer's state as it came: compressed and encrypted, without what frames it.
    pub remote_state: Option<u64>,
}
