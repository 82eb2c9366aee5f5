//! One sample of each notice and each question, for the tests of the bindings.
//!
//! Both enums are `non_exhaustive`, so the compiler accepts a binding that lacks a variant. It doesn't accept this file
//! without it, and the tests of the C interface and of Python check each sample.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::PoolId;
use crate::base::time::Time;
use crate::pool::api::action::{Notice, PeerState, Question, UserMessage};
use crate::pool::api::joined::Joined;
use crate::pool::api::map::MapChange;
use crate::pool::api::migration::{Migrated, MigrationKind, Step};
use crate::swim::node::{Member, Node, State};

/// Makes a list of samples from the arms of a `match`, so that every variant needs one.
macro_rules! one_of_each {
    ($($variant:pat => $sample:expr,)*) => {{
        let samples = vec![$($sample),*];
        let mut rest = samples.iter();
        $(assert!(matches!(rest.next(), Some($variant)), "the sample is of another variant");)*
        for sample in &samples {
            match sample {
                $($variant => {})*
            }
        }
        samples
    }};
}

/// One notice of each kind.
pub fn notices() -> Vec<Notice> {
    one_of_each! {
        Notice::Joined(_) => Notice::Joined(member()),
        Notice::Left(_) => Notice::Left(member()),
        Notice::Updated(_) => Notice::Updated(member()),
        Notice::Restarted(_) => Notice::Restarted(member()),
        Notice::Suspected(_) => Notice::Suspected(member()),
        Notice::Conflict { .. } => Notice::Conflict { existing: member(), other: node() },
        Notice::Message(_) => Notice::Message(message()),
        Notice::RemoteState(_) => Notice::RemoteState(peer_state()),
        Notice::Pinged { .. } => Notice::Pinged { member: member(), rtt: Duration::ZERO, payload: bytes() },
        Notice::Isolated => Notice::Isolated,
        Notice::DeclaredDead => Notice::DeclaredDead,
        Notice::Servers => Notice::Servers,
        Notice::Healed { .. } => Notice::Healed { returned: 1, missing: 2 },
        Notice::BroadcastsLost => Notice::BroadcastsLost,
        Notice::BroadcastRoom => Notice::BroadcastRoom,
        Notice::Migrated(_) => Notice::Migrated(migrated()),
        Notice::SeedsTried(_) => Notice::SeedsTried(Joined::default()),
        Notice::Entry(_) => Notice::Entry(MapChange::Reload),
        Notice::Overflow { .. } => Notice::Overflow { dropped: 1 },
        Notice::Ended => Notice::Ended,
    }
}

/// One question of each kind.
pub fn questions() -> Vec<Question> {
    one_of_each! {
        Question::LocalState { .. } => Question::LocalState { join: true },
        Question::AdmitAlive(_) => Question::AdmitAlive(member()),
        Question::AdmitMerge(_) => Question::AdmitMerge(vec![member()]),
        Question::AllowStreamPing(_) => Question::AllowStreamPing(node().name),
    }
}

fn addr() -> SocketAddr {
    ([127, 0, 0, 1], 7946).into()
}

fn bytes() -> Bytes {
    Bytes::from_static(b"sample")
}

fn node() -> Node {
    Node::at(addr(), "sample".into())
}

fn member() -> Member {
    Member { node: Arc::new(node()), state: State::Alive, incarnation: 1 }
}

/// An unreliable message.
pub fn message() -> UserMessage {
    UserMessage {
        pool: PoolId(1),
        bytes: bytes(),
        from: addr(),
        sender: None,
        reliable: false,
        encrypted: false,
        at: Time::ZERO,
        origin: None,
    }
}

fn peer_state() -> PeerState {
    PeerState { state: bytes(), join: true, from: addr(), sender: None }
}

fn migrated() -> Migrated {
    Migrated { kind: MigrationKind::Key, step: Step::Accept, by: node().name }
}
