//! A call that has arrived at this node, and its result.

use std::sync::Arc;

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::base::short_bytes::ShortBytes;
use crate::base::time::Time;
use crate::pool::api::action::UserMessage;
use crate::pool::context::Context;
use crate::pool::exchange::Refusal;
use crate::pool::parts::links::call::OVERHEAD;
use crate::wire::headers::Headers;
use crate::wire::link::Status;

/// The holder of a share at a receiver: a link, or `None` for the node itself, and a topic.
pub(super) type Holder = (Option<u64>, Arc<str>);

/// Where the result of a call goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CallSource {
    /// To a call of this node.
    Own(TaskId),
    Link {
        link: u64,
        number: u64,
    },
}

impl CallSource {
    pub(super) fn link(self) -> Option<u64> {
        if let Self::Link { link, .. } = self { Some(link) } else { None }
    }
}

#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) source: CallSource,
    /// `None` for a message.
    pub(super) topic: Option<ShortBytes>,
    pub(super) deadline: Time,
    pub(super) message: UserMessage,
    pub(super) headers: Headers,
}

impl Arrival {
    pub(super) fn bytes(&self) -> usize {
        self.message.bytes.len() + self.headers.bytes() + OVERHEAD
    }
}

#[derive(Debug)]
pub(super) struct LinkResult {
    pub(super) status: Status,
    pub(super) data: Bytes,
    /// The topic and the deadline, if this ends a request that was passed to the application.
    pub(super) request: Option<(Arc<str>, Time)>,
}

impl LinkResult {
    pub(super) fn not_taken(refusal: Refusal) -> Self {
        Self { status: Status::NotTaken, data: refusal.encode().into(), request: None }
    }
}

/// The message of a call from this node to itself.
pub(super) fn own_message(context: &Context, bytes: Bytes) -> UserMessage {
    UserMessage {
        pool: context.config.id,
        bytes,
        from: context.swim.addr().socket_addr(),
        sender: context.is_full_member().then(|| context.swim.name().clone()),
        reliable: true,
        encrypted: context.layers.own().encrypts(),
        at: context.now(),
        origin: None,
    }
}
