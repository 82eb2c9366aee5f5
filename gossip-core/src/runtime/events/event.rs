//! Events, and what happens to each kind when its queue is full.

use crate::base::ids::{ExchangeId, PoolId};
use crate::base::name::NodeName;
use crate::pool::api::action::{Notice, Question, UserMessage};
use crate::pool::api::map::MapChange;
use crate::pool::api::migration::MigrationKind;
use crate::runtime::events::answer::Answer;
use crate::runtime::events::call_result::CallResult;
use crate::runtime::events::responder::Responder;
use crate::runtime::log::record::Record;
use crate::swim::node::Member;
use crate::wire::publications::Publication;

/// An entry of an [`Events`](crate::Events) queue.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event {
    /// Something happened in a pool. [`Notice::Ended`] is a pool's last notice.
    Told {
        /// The pool.
        source: Source,
        /// What happened.
        notice: Notice,
    },
    /// A pool has a question. It uses the default answer after [`Answer::time_left`].
    Asked {
        /// The pool.
        source: Source,
        /// The question.
        question: Question,
        /// Use this to reply. Dropping it gives the default answer.
        answer: Answer,
    },
    /// A node logged something; see [`Events::log_sink`](crate::Events::log_sink).
    Logged {
        /// The tag given to [`Events::log_sink`](crate::Events::log_sink).
        tag: u64,
        /// The log record.
        record: Record,
    },
    /// Events were dropped because the queue was full. Membership changes and `Ended` are never dropped.
    Overflow {
        /// The number since the last report.
        dropped: u64,
    },
    /// A call that [`Events::call`](crate::Events::call) began has ended.
    Result(CallResult),
    /// A request has arrived for a topic that the pool [serves](crate::Pool::serve).
    Requested {
        /// The pool, and the tag given to [`serve`](crate::Pool::serve).
        source: Source,
        /// The data of the request, and its caller.
        message: UserMessage,
        /// Use this to respond. Dropping it fails the request.
        responder: Responder,
    },
    /// A publication has arrived for a [subscription](crate::Pool::subscribe_to).
    Published {
        /// The pool, and the tag of the subscription.
        source: Source,
        /// Its subject, data, sender and headers.
        publication: Publication,
    },
    /// A subscription has missed publications, or may have. Fetch any state that depends on them again.
    PublicationsLost {
        /// The pool, and the tag of the subscription.
        source: Source,
    },
}

/// Where an event comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Source {
    /// The tag given to [`Events::delegate`](crate::Events::delegate) or [`Pool::subscribe`](crate::Pool::subscribe).
    pub tag: u64,
    /// The pool on its node.
    pub pool: PoolId,
    /// Unique among the subscribers of the process: two may have the same tag.
    pub(crate) subscriber: u64,
    /// Only in a delegate's backlog: the exchange that waits until this message has been handled.
    pub(crate) exchange: Option<ExchangeId>,
}

impl Source {
    pub(crate) fn untagged(pool: PoolId) -> Self {
        Self { tag: 0, pool, subscriber: u64::MAX, exchange: None }
    }
}

/// What happens to an entry if the queue is full.
pub(crate) enum Keep {
    /// It is dropped.
    IfRoom,
    /// Like `IfRoom`, with a separate limit of the same size.
    IfRoomSeparately,
    /// A change of the map, with separate limits of the same size. Beyond them it becomes a request to read the map,
    /// which has this key.
    OrReload(MergeKey),
    /// It is merged into the latest entry with this key, or appended if there is none.
    Latest(MergeKey),
    /// Like `Latest`, and later entries about the second key do not overtake it.
    LatestAfter(MergeKey, MergeKey),
    /// The end of a pool. It is appended, and the events of a new pool with the same id don't overtake it.
    Last(Source),
    /// It is appended.
    Always,
}

/// Notices with the same key can be merged.
pub(crate) type MergeKey = (Source, NoticeTopic);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum NoticeTopic {
    Member(NodeName),
    Restart(NodeName),
    Suspicion(NodeName),
    BroadcastRoom,
    Map,
    Isolation,
    Broadcasts,
    OwnDeath,
    Migration(MigrationKind),
    Seeds,
    Servers,
}

impl Event {
    pub(super) fn keep(&self) -> Keep {
        match self {
            Self::Told { source, notice } => notice.keep(*source),
            Self::Asked { .. } => Keep::IfRoom,
            Self::Logged { .. } => Keep::IfRoomSeparately,
            // Results, requests and publications have their own limits.
            Self::Overflow { .. } | Self::Result(_) | Self::Requested { .. } => Keep::Always,
            Self::Published { .. } | Self::PublicationsLost { .. } => Keep::Always,
        }
    }

    /// The bytes that count towards a queue's limit.
    pub(super) fn payload_len(&self) -> usize {
        let size =
            |member: &Member| size_of::<Member>() + member.name().as_bytes().len() + member.meta().len();
        match self {
            Self::Told { notice, .. } => notice.payload_len(),
            Self::Asked { question: Question::AdmitMerge(members), .. } => members.iter().map(size).sum(),
            Self::Asked { question: Question::AdmitAlive(member), .. } => size(member),
            _ => 0,
        }
    }

    /// The notice for a delegate, and the exchange that waits for it.
    pub(super) fn into_notice(self) -> Option<(Notice, Option<ExchangeId>)> {
        match self {
            Self::Told { source, notice } => Some((notice, source.exchange)),
            Self::Overflow { dropped } => Some((Notice::Overflow { dropped }, None)),
            _ => None,
        }
    }

    /// Merges a later event with the same key into this one.
    pub(super) fn merge(&mut self, later: Self) {
        let (Self::Told { notice, .. }, Self::Told { notice: later, .. }) = (self, later) else { return };
        *notice = match (&*notice, later) {
            (Notice::Joined(_), Notice::Updated(member)) => Notice::Joined(member),
            (Notice::Healed { returned: before, .. }, Notice::Healed { returned, missing }) => {
                Notice::Healed { returned: before + returned, missing }
            }
            (Notice::SeedsTried(before), Notice::SeedsTried(tried)) => Notice::SeedsTried(before.and(tried)),
            (_, later) => later,
        };
    }
}

impl Notice {
    fn keep(&self, source: Source) -> Keep {
        let latest = |topic| Keep::Latest((source, topic));
        let change = |member: &Member| (source, NoticeTopic::Member(member.name().clone()));
        match self {
            Self::Joined(member) | Self::Left(member) | Self::Updated(member) => Keep::Latest(change(member)),
            // These have their own topics: a program that ignores them must still see every change.
            Self::Restarted(it) => {
                Keep::LatestAfter((source, NoticeTopic::Restart(it.name().clone())), change(it))
            }
            Self::Suspected(it) => {
                Keep::LatestAfter((source, NoticeTopic::Suspicion(it.name().clone())), change(it))
            }
            Self::Entry(MapChange::Reload) => latest(NoticeTopic::Map),
            Self::Entry(_) => Keep::OrReload((source, NoticeTopic::Map)),
            Self::BroadcastRoom => latest(NoticeTopic::BroadcastRoom),
            Self::Isolated | Self::Healed { .. } => latest(NoticeTopic::Isolation),
            Self::BroadcastsLost => latest(NoticeTopic::Broadcasts),
            Self::DeclaredDead => latest(NoticeTopic::OwnDeath),
            Self::Migrated(migrated) => latest(NoticeTopic::Migration(migrated.kind)),
            Self::SeedsTried(_) => latest(NoticeTopic::Seeds),
            Self::Servers => latest(NoticeTopic::Servers),
            Self::Ended => Keep::Last(source),
            Self::Overflow { .. } => Keep::Always,
            Self::Conflict { .. } | Self::Message(_) | Self::Pinged { .. } => Keep::IfRoom,
            Self::RemoteState(_) => Keep::IfRoom,
        }
    }

    /// Whether it counts towards the capacity of a queue, as a message does.
    pub(crate) fn needs_room(&self) -> bool {
        matches!(self.keep(Source::untagged(PoolId(0))), Keep::IfRoom)
    }

    pub(crate) fn payload_len(&self) -> usize {
        match self {
            Self::Message(message) => message.bytes.len(),
            Self::RemoteState(peer) => peer.state.len(),
            Self::Entry(MapChange::Written(entry) | MapChange::Removed(entry)) => entry.size(),
            Self::Pinged { payload, .. } => payload.len(),
            _ => 0,
        }
    }

    /// Whether it is a remote state, for which a join waits.
    pub(super) fn is_state(&self) -> bool {
        matches!(self, Self::RemoteState(_))
    }
}
