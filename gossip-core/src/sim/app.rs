//! The application of a simulated node: answers by script, remembers what it was told.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::{AskId, TaskId};
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::action::{Asks, Notice, Outcome, PeerState, Question, Reply, UserMessage};
use crate::pool::api::migration::{Migrated, MigrationProgress};
use crate::pool::api::request::IncomingRequest;
use crate::pool::exchange::{Refusal, Verdict};
use crate::sim::network::ports::HostId;
use crate::swim::node::State;

/// Application code that a host calls directly, such as a delegate.
pub(crate) trait Program: std::fmt::Debug + Send {
    /// Begins a life of the host, and returns the questions that it answers.
    fn start(&mut self, life: u32) -> Asks;
    fn crash(&mut self);
    fn tell(&self, notice: &Notice);
    fn take(&self, message: &UserMessage) -> Verdict;
    fn ask(&self, id: AskId, question: Question, deadline: Time);
}

/// How an application behaves. A question without a habit is not asked at all.
#[derive(Debug, Clone, Default)]
pub struct Script {
    /// When asked for the state of a push/pull: grants [`state`](Self::state), or refuses
    /// by giving an empty one.
    pub local_state: Option<Habit>,
    /// When asked whether a node may be a member.
    pub admit_alive: Option<Habit>,
    /// When asked whether to merge with the members of another cluster.
    pub admit_merge: Option<Habit>,
    /// When asked whether a silent node may be pinged over TCP.
    pub allow_stream_ping: Option<Habit>,
    /// Nodes that it refuses as members, whatever the habit.
    pub refused: BTreeSet<NodeName>,
    /// If set, reliable messages are refused for this reason.
    pub takes_none: Option<Refusal>,
    /// How long it takes to acknowledge a reliable message.
    pub takes_for: Duration,
    /// What it gives to others in push/pulls.
    pub state: Bytes,
    /// The application is a [guest](crate::sim::guest) that wants to be asked these: what it
    /// is told and asked waits in the world, and the habits don't count.
    pub guest: Option<Asks>,
}

impl Script {
    /// The questions it wants to be asked.
    pub fn asks(&self) -> Asks {
        self.guest.unwrap_or_else(|| Asks {
            local_state: self.local_state.is_some(),
            admit_alive: self.admit_alive.is_some(),
            admit_merge: self.admit_merge.is_some(),
            allow_stream_ping: self.allow_stream_ping.is_some(),
        })
    }

    /// The answer to a question and how long it takes to find; `None` for none ever.
    pub(crate) fn consider(&self, rng: &mut Rng, question: &Question) -> Option<(Duration, Reply)> {
        let habit = match question {
            Question::LocalState { .. } => self.local_state,
            Question::AdmitAlive(_) => self.admit_alive,
            Question::AdmitMerge(_) => self.admit_merge,
            Question::AllowStreamPing(_) => self.allow_stream_ping,
        };
        let (least, most, grants) = match habit? {
            Habit::Grants { least, most } => (least, most, true),
            Habit::Refuses { least, most } => (least, most, false),
            Habit::Ignores => return None,
        };
        let wait = least + rng.up_to(most.saturating_sub(least));
        let reply = match question {
            Question::LocalState { .. } if grants => Reply::State(self.state.clone()),
            Question::LocalState { .. } => Reply::State(Bytes::new()),
            Question::AdmitAlive(member) if self.refused.contains(member.name()) => Reply::Refuse,
            _ if grants => Reply::Admit,
            _ => Reply::Refuse,
        };
        Some((wait, reply))
    }
}

/// How an application treats one kind of question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Habit {
    /// Says yes after a wait between the two.
    Grants {
        least: Duration,
        most: Duration,
    },
    /// Says no after a wait between the two.
    Refuses {
        least: Duration,
        most: Duration,
    },
    Ignores,
}

/// What an application was told of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberEvent {
    pub at: Time,
    pub name: NodeName,
    pub news: News,
}

/// What happened to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum News {
    /// It joined, or came back.
    Joined,
    /// It died, or left.
    Left(State),
    /// It has new metadata.
    Updated(Bytes),
    /// Another claimed its name.
    Conflict,
}

/// What an application was told of its node's connection to the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Connectivity {
    /// It reaches no member.
    Isolated,
    /// It reaches one again, or lost members are back.
    Healed {
        /// Lost members that came back.
        returned: usize,
        /// Those that are still missing.
        missing: usize,
    },
}

pub use Connectivity as Company;

/// The events that a host has received since its last start, in order.
#[derive(Debug, Default)]
pub struct App {
    /// Membership changes, including this node's own.
    pub events: Vec<MemberEvent>,
    /// When it was told that broadcasts are lost.
    pub broadcasts_lost: Vec<Time>,
    /// When it learned that it had been declared dead.
    pub declared_dead: Vec<Time>,
    /// When it was told to be isolated or healed.
    pub connectivity: Vec<(Time, Connectivity)>,
    pub messages: Vec<UserMessage>,
    /// The states of other applications it got in push/pulls.
    pub states: Vec<Bytes>,
    /// The same states with their senders.
    pub peer_states: Vec<PeerState>,
    /// The members that were restarted unnoticed.
    pub restarted: Vec<(Time, NodeName)>,
    /// The members that became suspect.
    pub suspected: Vec<(Time, NodeName)>,
    /// The steps of migrations that its node took.
    pub migrated: Vec<Migrated>,
    /// The progress of migrations that this node coordinates.
    pub progress: Vec<MigrationProgress>,
    /// How many probes of this node were answered directly.
    pub pings: u64,
    pub questions: u64,
    pub(crate) outcomes: BTreeMap<TaskId, Outcome>,
}

impl App {
    /// What it was told of the node `name`.
    pub fn news_of(&self, name: &NodeName) -> Vec<News> {
        self.events.iter().filter(|event| event.name == *name).map(|event| event.news.clone()).collect()
    }

    /// Whether it got a user message of these bytes.
    pub fn got(&self, message: &[u8]) -> bool {
        self.messages.iter().any(|got| got.bytes == message)
    }

    pub(crate) fn on_notice(&mut self, at: Time, notice: Notice) {
        let (name, news) = match notice {
            Notice::Joined(member) => (member.name().clone(), News::Joined),
            Notice::Left(member) => (member.name().clone(), News::Left(member.state)),
            Notice::Updated(member) => {
                (member.name().clone(), News::Updated(Bytes::copy_from_slice(member.meta())))
            }
            Notice::Conflict { existing, .. } => (existing.name().clone(), News::Conflict),
            Notice::Message(message) => return self.messages.push(message),
            Notice::RemoteState { state, .. } => return self.states.push(state),
            Notice::RemoteStateFrom(peer) => {
                self.states.push(peer.state.clone());
                return self.peer_states.push(peer);
            }
            Notice::Restarted(member) => return self.restarted.push((at, member.name().clone())),
            Notice::Suspected(member) => return self.suspected.push((at, member.name().clone())),
            Notice::Pinged { .. } => return self.pings += 1,
            Notice::Isolated => return self.connectivity.push((at, Connectivity::Isolated)),
            Notice::Healed { returned, missing } => {
                return self.connectivity.push((at, Connectivity::Healed { returned, missing }));
            }
            Notice::DeclaredDead => return self.declared_dead.push(at),
            Notice::BroadcastsLost => return self.broadcasts_lost.push(at),
            Notice::Migrated(migrated) => return self.migrated.push(migrated),
            // Nothing is dropped here, and the end is the test's own doing.
            Notice::SeedsTried(_)
            | Notice::BroadcastRoom
            | Notice::Entry(_)
            | Notice::Overflow { .. }
            | Notice::Ended => return,
        };
        self.events.push(MemberEvent { at, name, news });
    }
}

/// Something that a guest has to deal with before time goes on.
#[derive(Debug)]
pub enum GuestEvent {
    /// The application of `host` is told, in this of its lives.
    Told { host: HostId, life: u32, notice: Notice },
    /// The application of `host` is asked; answer with [`World::reply`](crate::sim::world::World::reply).
    Asked { host: HostId, life: u32, ask: AskId, question: Question },
    /// A request has arrived at `host`; use [`World::respond`](crate::sim::world::World::respond).
    Requested { host: HostId, life: u32, request: IncomingRequest },
    /// An [`alarm`](crate::sim::world::World::alarm) has gone off.
    Alarm(u64),
}

pub use MemberEvent as Event;
