//! A message or a request of this node.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::short_bytes::ShortBytes;
use crate::base::time::Time;
use crate::pool::exchange::Refusal;
use crate::pool::parts::links::route::Route;
use crate::wire::headers::Headers;
use crate::wire::link::{Head, LinkRecord};

/// What a call or a result counts towards a limit on memory, besides its data.
pub(super) const OVERHEAD: usize = 256;

pub(crate) struct Call {
    pub(crate) to: Target,
    /// `None` for a message.
    pub(super) topic: Option<ShortBytes>,
    pub(crate) data: Bytes,
    pub(super) headers: Headers,
    pub(super) begun: Time,
    pub(crate) deadline: Time,
    /// `None` until the call is handed to a connection. From then on, the receiver may have it.
    pub(super) number: Option<u64>,
    /// `None` unless it is a request to a list of members.
    pub(super) route: Option<Box<Route>>,
    /// When it moves on to the next member at the latest, unless it has been written by then.
    pub(super) moves_at: Option<Time>,
}

impl Call {
    pub(super) fn new(
        now: Time,
        to: Target,
        topic: Option<ShortBytes>,
        data: Bytes,
        headers: Headers,
        timeout: Duration,
    ) -> Self {
        Self {
            to,
            topic,
            data,
            headers,
            begun: now,
            deadline: now + timeout,
            number: None,
            route: None,
            moves_at: None,
        }
    }

    pub(super) fn is_request(&self) -> bool {
        self.topic.is_some()
    }

    pub(super) fn bytes(&self) -> usize {
        self.data.len() + self.headers.bytes() + OVERHEAD
    }

    pub(super) fn record(&self, number: u64) -> LinkRecord {
        let headers = self.headers.clone();
        let head = Head::Call { topic: self.topic.clone(), deadline: self.deadline, headers };
        LinkRecord { number, head, data: self.data.clone() }
    }
}

/// Without the data, which does not belong in a log.
impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Call").field("to", &self.to).field("number", &self.number).finish_non_exhaustive()
    }
}

/// A call by topic that is at no member.
pub(super) struct UnservedCall {
    pub(super) topic: ShortBytes,
    pub(super) data: Bytes,
    pub(super) headers: Headers,
    pub(super) begun: Time,
    pub(super) deadline: Time,
    pub(super) route: Box<Route>,
    /// Why the server that was tried last hasn't taken it.
    pub(super) refusal: Refusal,
}

/// Without the data, which does not belong in a log.
impl fmt::Debug for UnservedCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UnservedCall").field("deadline", &self.deadline).finish_non_exhaustive()
    }
}
