//! The first request of an exchange, its inputs and its results.

use bytes::Bytes;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::exchange::error::{ExchangeError, Verdict};
use crate::pool::exchange::link::{LinkInput, LinkNews};
use crate::pool::exchange::own_state::OwnState;
use crate::wire::link::Hello;
use crate::wire::message::Ticket;
use crate::wire::padding::Padded;
use crate::wire::push_pull::RemoteState;
use crate::wire::step::StepRequest;
use crate::wire::watch::{WatchRequest, WatchResponse};

/// The first request of an outbound exchange.
#[derive(Debug, Clone)]
pub enum Opening {
    /// Sends this node's state, and requests the peer's.
    PushPull {
        /// Whether the push/pull is part of a join.
        join: bool,
        /// This node's state.
        state: OwnState,
    },
    /// A TCP ping for the node of this name, used when UDP pings get no response.
    Ping {
        /// The ping's sequence number.
        seq: u32,
        /// The name of the node that must respond.
        node: NodeName,
    },
    /// A message for the peer's application. A node running this library acknowledges it.
    User {
        /// The application's bytes.
        payload: Bytes,
        /// Identifies the message in its acknowledgement.
        ticket: Ticket,
    },
    /// Requests a migration step. Only nodes running this library respond.
    Step {
        /// The request.
        request: StepRequest,
        /// Identifies the request in its response.
        ticket: Ticket,
    },
    /// A message of the shared map. Later messages on this connection belong to the map too.
    Map {
        /// The encoded message.
        message: Bytes,
        /// Identifies the request in its response.
        ticket: Ticket,
    },
    /// The request of a comparison of broadcasts.
    Rows {
        /// The encoded message.
        message: Bytes,
        /// Identifies the request in its response.
        ticket: Ticket,
    },
    /// A TCP ping that asks the peer to keep the connection as a watch.
    Watch {
        /// The ping's sequence number.
        seq: u32,
        /// The name of the node that must respond.
        node: NodeName,
        /// The request.
        request: WatchRequest,
    },
    /// A TCP ping that opens the connection of a link. `since` is when connecting began.
    #[doc(hidden)]
    Link { seq: u32, node: NodeName, hello: Box<Hello>, since: Time },
    /// A TCP ping that has or asks for `len` bytes of padding. `None` fills a segment.
    #[doc(hidden)]
    PaddedPing { seq: u32, padded: Padded, len: Option<u16> },
}

/// An input that a machine has for an [`Exchange`](super::Exchange). Keep this type small: each connection has room for
/// 32 of them.
#[derive(Debug)]
pub enum ExchangeInput {
    /// For [`handle_answer`](super::Exchange::handle_answer).
    State(OwnState),
    /// For [`handle_message`](super::Exchange::handle_message).
    Message {
        /// The application's bytes.
        payload: Bytes,
        /// Identifies the request in its response.
        ticket: Ticket,
        /// When the exchange times out.
        deadline: Time,
    },
    /// For [`handle_verdict`](super::Exchange::handle_verdict).
    Verdict {
        /// Whether the application accepted the message.
        verdict: Verdict,
        /// Whether the connection stays open for another message.
        rests: bool,
    },
    /// For [`handle_reply`](super::Exchange::handle_reply).
    Reply(Bytes),
    /// For [`handle_finish`](super::Exchange::handle_finish).
    Finish,
    /// For the connection of a link.
    #[doc(hidden)]
    Link(LinkInput),
}

impl ExchangeInput {
    /// The number of bytes that the exchange will encode.
    pub fn encoded_len(&self) -> usize {
        match self {
            Self::State(state) => state.encoded_len(),
            Self::Message { payload, .. } | Self::Reply(payload) => payload.len(),
            Self::Verdict { .. } | Self::Finish | Self::Link(_) => 0,
        }
    }
}

/// The progress of a padded ping.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum PaddingNews {
    /// The connection is established. The ping has or asks for this many bytes of padding.
    Sent(u16),
    /// The ack has arrived, with a payload of this length. The exchange ends next.
    Acked(usize),
}

/// Why a refusal may not show that this node is cut off from a running pool.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusalNews {
    /// The peer isn't ready itself.
    PeerIsWaiting,
    /// The peer lacks this pool, but shares another one with this node. Only the driver knows that.
    SharesOtherPool,
}

/// What an exchange reports to its machine.
#[derive(Debug, Clone)]
pub enum ExchangeNews {
    /// A peer has begun a push/pull. The machine drops it if there are too many.
    PushPullBegun,
    /// The connection was idle, and a part of the peer's next request has come. The further parts of a request of the shared
    /// map, and the parts of its response, are reported in this way too, so that a slow peer doesn't count as silent.
    NextBegun,
    /// The peer's state. An inbound exchange now waits for [`Exchange::handle_answer`](super::Exchange::handle_answer).
    RemoteState(RemoteState),
    /// Bytes from the peer's application. With a ticket, the exchange waits for
    /// [`Exchange::handle_verdict`](super::Exchange::handle_verdict).
    User {
        /// The application's bytes.
        payload: Bytes,
        /// Whether it was encrypted on the network.
        encrypted: bool,
        /// Identifies the message in its acknowledgement.
        ticket: Option<Ticket>,
    },
    /// The peer requests a migration step. The exchange waits for
    /// [`Exchange::handle_reply`](super::Exchange::handle_reply).
    StepAsked {
        /// The request.
        request: StepRequest,
        /// Whether it was encrypted on the network.
        encrypted: bool,
        /// Identifies the request in its response.
        ticket: Ticket,
    },
    /// The peer's response to a migration step. The exchange ends next.
    StepAnswered(Bytes),
    /// A message of the shared map. The exchange waits for [`Exchange::handle_reply`](super::Exchange::handle_reply).
    MapAsked(MapRequest),
    /// The response to a message of the shared map. The connection is idle, and may be used again.
    MapAnswered(Bytes),
    /// The request of a comparison of broadcasts. The exchange waits for
    /// [`Exchange::handle_answer`](super::Exchange::handle_answer).
    RowsAsked(Bytes),
    /// The response to such a request. The exchange ends next.
    RowsAnswered {
        /// The encoded response.
        response: Bytes,
        /// Whether it was encrypted on the network.
        encrypted: bool,
    },
    /// The connection for a TCP ping is established.
    Connected,
    /// Whether the peer's application accepted the message. The connection is idle, and may be used again.
    Verdict(Verdict),
    /// The peer answered the ping.
    Acked,
    /// The peer asks for a watch. The exchange waits for [`Exchange::handle_reply`](super::Exchange::handle_reply).
    WatchAsked(WatchRequest),
    /// The peer's response to such a request. Unless it has accepted, the exchange ends next.
    WatchAnswered(WatchResponse),
    /// The peer has closed a watch with a FIN. The exchange ends next.
    HungUp,
    /// News from the connection of a link.
    #[doc(hidden)]
    Link(LinkNews),
    /// News of a padded ping.
    #[doc(hidden)]
    Padding(PaddingNews),
    /// A fact about the peer of a refused connection. The exchange fails next.
    #[doc(hidden)]
    Refusal(RefusalNews),
    /// The exchange is complete.
    Finished,
    /// The exchange has failed.
    Failed(ExchangeError),
}

/// A message of the shared map on a connection that the peer has opened.
#[derive(Debug, Clone)]
pub struct MapRequest {
    /// The peer's name.
    pub from: NodeName,
    /// The encoded message.
    pub message: Bytes,
}
