//! The calls and results that frames carry, and the constants of their format.

use std::fmt;

use bytes::Bytes;

use crate::base::short_bytes::ShortBytes;
use crate::base::time::Time;
use crate::wire::headers::Headers;

/// The longest request or reply, in bytes.
pub const REQUEST_MAX: usize = 1 << 20;

/// The longest topic, in bytes.
pub const TOPIC_MAX: usize = 255;

/// The longest body of a frame, both as sent and with its pieces decompressed.
pub(super) const BODY_MAX: usize = 64 * 1024;

/// No call has this number, so every version ignores a record with it. A request with it lists cancelled requests.
pub(super) const NO_CALL: u64 = 0;

/// The flags of a frame.
pub(super) mod flag {
    /// The sender asks for a frame in response.
    pub(in crate::wire::link) const ASKS: u8 = 1;
    /// The sender writes no more frames.
    pub(in crate::wire::link) const LAST: u8 = 2;
    /// The round trip is long enough for compression to be worth its time.
    pub(in crate::wire::link) const DISTANT: u8 = 4;
    /// The failures that begin in this frame are rejections.
    pub(in crate::wire::link) const REJECTS: u8 = 8;
}

/// The first byte of a piece.
pub(super) mod kind {
    pub(in crate::wire::link) const MESSAGE: u8 = 1;
    pub(in crate::wire::link) const REQUEST: u8 = 2;
    pub(in crate::wire::link) const RESULT: u8 = 3;
    /// A further piece of the latest record.
    pub(in crate::wire::link) const MORE: u8 = 4;
    /// A request with headers, for a receiver that has announced [`CAN_READ_HEADERS`](crate::wire::link::CAN_READ_HEADERS).
    pub(in crate::wire::link) const REQUEST_WITH_HEADERS: u8 = 5;
    /// A bit that is added if the data of the piece is compressed.
    pub(in crate::wire::link) const COMPRESSED: u8 = 0x80;
}

/// A call, or the result of one.
#[derive(Clone, PartialEq, Eq)]
pub struct LinkRecord {
    /// The number of the call.
    pub number: u64,
    /// The kind of record, with the fields of that kind.
    pub head: Head,
    /// The application's bytes. For a call that wasn't successful, they give the reason.
    pub data: Bytes,
}

impl LinkRecord {
    /// A result that the caller only counts.
    pub fn blank() -> Self {
        Self { number: NO_CALL, head: Head::Result(Status::Done), data: Bytes::new() }
    }
}

/// Without the data, which does not belong in a log.
impl fmt::Debug for LinkRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {} with {} bytes", self.head, self.number, self.data.len())
    }
}

/// The kind of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Head {
    /// A call. On the wire, the deadline is the time that is left.
    Call {
        /// The topic of a request; `None` for a message.
        topic: Option<ShortBytes>,
        /// When the caller stops waiting.
        deadline: Time,
        /// Empty for a message.
        headers: Headers,
    },
    /// The result of a call.
    Result(Status),
}

impl Head {
    /// The bytes of a request's headers.
    pub fn headers_len(&self) -> usize {
        if let Self::Call { headers, .. } = self { headers.bytes() } else { 0 }
    }
}

/// How a call has ended at its receiver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The application has accepted the message, or the data is its reply.
    Done = 0,
    /// The handler has failed, and the data is its text.
    Failed = 1,
    /// The application didn't get the call, and the data is the reason.
    NotTaken = 2,
    /// The handler has failed the request on purpose. On the wire it is `Failed`, in a frame with a flag.
    Rejected = 3,
}

/// The contents of any number of consecutive frames.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    /// The sender asks for a frame in response.
    pub asks: bool,
    /// How many results the caller has received on this connection.
    pub confirmed: u64,
    /// Complete records, in order.
    pub records: Vec<LinkRecord>,
    /// The numbers of requests that the caller has given up.
    pub cancelled: Vec<u64>,
}
