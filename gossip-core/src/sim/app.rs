//! The application of a simulated node. It answers questions according to a script, and records its events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::{AskId, TaskId};
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::action::{Asks, Notice, Outcome, PeerState, Question, Reply, UserMessage};
use crate::pool::api::migration::{Migrated, MigrationProgress};
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::request::IncomingRequest;
use crate::pool::exchange::{Refusal, Verdict};
use crate::sim::network::ports::HostId;
use crate::swim::node::State;

/// Application code that a node calls directly, such as a delegate.
pub(crate) trait Program: std::fmt::Debug + Send {
    /// Called at each start of the node. Returns the questions that the program answers.
    fn start(&mut self, life: u32) -> Asks;
    fn crash(&mut self);
    fn tell(&self, notice: &Notice);
    fn take(&self, message: &UserMessage) -> Verdict;
    fn ask(&self, id: AskId, question: Question, deadline: Time);
}

/// The behaviour of an application. A question whose field is `None` is not asked.
#[derive(Debug, Clone, Default)]
pub struct Script {
    /// The answer when asked for the state of a push/pull. `Grants` returns [`state`](Self::state), and `Refuses` an
    /// empty state.
    pub local_state: Option<Habit>,
    /// The answer when asked whether a node may be a member.
    pub admit_alive: Option<Habit>,
    /// The answer when asked whether to merge with the members of another cluster.
    pub admit_merge: Option<Habit>,
    /// The answer when asked whether a silent node may be pinged over TCP.
    pub allow_stream_ping: Option<Habit>,
    /// Nodes that it always refuses as members, regardless of `admit_alive`.
    pub refused: BTreeSet<NodeName>,
    /// If set, reliable messages are refused for this reason.
    pub takes_none: Option<Refusal>,
    /// How long it takes to acknowledge a reliable message.
    pub takes_for: Duration,
    /// The state that it sends in push/pulls.
    pub state: Bytes,
    /// If set, the application is a [guest](crate::sim::guest) that answers these questions. Its events and questions
    /// are queued in the world, and the other answers of the script are ignored.
    pub guest: Option<Asks>,
}

impl Script {
    /// The questions that the application answers.
    pub fn asks(&self) -> Asks {
        self.guest.unwrap_or_else(|| Asks {
            local_state: self.local_state.is_some(),
            admit_alive: self.admit_alive.is_some(),
            admit_merge: self.admit_merge.is_some(),
            allow_stream_ping: self.allow_stream_ping.is_some(),
        })
    }

    /// The answer to a question and its delay, or `None` if the application never answers.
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

/// How an application answers one kind of question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Habit {
    /// Agrees after a random delay.
    Grants {
        /// The shortest delay.
        least: Duration,
        /// The longest delay.
        most: Duration,
    },
    /// Refuses after a random delay.
    Refuses {
        /// The shortest delay.
        least: Duration,
        /// The longest delay.
        most: Duration,
    },
    /// Never answers.
    Ignores,
}

/// A membership event that an application has received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberEvent {
    /// When it was received.
    pub at: Time,
    /// The node that it is about.
    pub name: NodeName,
    /// What has happened to the node.
    pub news: News,
}

/// The kind of a membership event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum News {
    /// The node joined, or joined again.
    Joined,
    /// The node died or left.
    Left(State),
    /// The node has new metadata.
    Updated(Bytes),
    /// Another node claimed its name.
    Conflict,
}

/// An event about the node's connection to the other members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Connectivity {
    /// No member is reachable.
    Isolated,
    /// A member is reachable again, or lost members are back.
    Healed {
        /// Lost members that came back.
        returned: usize,
        /// Lost members that are still missing.
        missing: usize,
    },
}

/// The events that a node has received since its last start, in order.
#[derive(Debug, Default)]
pub struct App {
    /// Membership changes, including this node's own.
    pub events: Vec<MemberEvent>,
    /// When it was notified that broadcasts were lost.
    pub broadcasts_lost: Vec<Time>,
    /// When it learned that it had been declared dead.
    pub declared_dead: Vec<Time>,
    /// When it was notified that the servers of some topic had changed.
    pub servers_changed: Vec<Time>,
    /// The events *isolated* and *healed*, with their times.
    pub connectivity: Vec<(Time, Connectivity)>,
    /// The user messages that it has received.
    pub messages: Vec<UserMessage>,
    /// The states of other applications that it received in push/pulls.
    pub states: Vec<Bytes>,
    /// The same states with their senders.
    pub peer_states: Vec<PeerState>,
    /// The members that were restarted unnoticed.
    pub restarted: Vec<(Time, NodeName)>,
    /// The members that became suspect.
    pub suspected: Vec<(Time, NodeName)>,
    /// The migration steps that its node has completed.
    pub migrated: Vec<Migrated>,
    /// The progress of migrations that this node coordinates.
    pub progress: Vec<MigrationProgress>,
    /// How many probes of this node were answered directly.
    pub pings: u64,
    /// How many questions it was asked.
    pub questions: u64,
    pub(crate) outcomes: BTreeMap<TaskId, Outcome>,
}

impl App {
    /// The membership events about the node `name`.
    pub fn news_of(&self, name: &NodeName) -> Vec<News> {
        self.events.iter().filter(|event| event.name == *name).map(|event| event.news.clone()).collect()
    }

    /// Whether it has received a user message with these bytes.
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
            Notice::RemoteState(peer) => {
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
            Notice::Servers => return self.servers_changed.push(at),
            Notice::BroadcastsLost => return self.broadcasts_lost.push(at),
            Notice::Migrated(migrated) => return self.migrated.push(migrated),
            // The simulator drops no events, and a scenario knows when it has stopped a pool.
            Notice::SeedsTried(_)
            | Notice::BroadcastRoom
            | Notice::Entry(_)
            | Notice::Overflow { .. }
            | Notice::Ended => return,
        };
        self.events.push(MemberEvent { at, name, news });
    }
}

/// An event that a guest must fetch before virtual time advances.
#[derive(Debug)]
pub enum GuestEvent {
    /// An event for the application of `node`.
    Told {
        /// The node.
        host: HostId,
        /// The node's start count at that time; see [`World::life`](crate::sim::World::life).
        life: u32,
        /// The event.
        notice: Notice,
    },
    /// A question for the application of `node`. Answer it with [`World::reply`](crate::sim::world::World::reply).
    Asked {
        /// The node.
        host: HostId,
        /// The node's start count at that time; see [`World::life`](crate::sim::World::life).
        life: u32,
        /// The id for the answer.
        ask: AskId,
        /// The question.
        question: Question,
    },
    /// A request has arrived at `node`; use [`World::respond`](crate::sim::world::World::respond).
    Requested {
        /// The node.
        host: HostId,
        /// The node's start count at that time; see [`World::life`](crate::sim::World::life).
        life: u32,
        /// The request.
        request: IncomingRequest,
    },
    /// A subscription of `node` has new events; use [`World::next_publication`](crate::sim::World::next_publication).
    Readable {
        /// The node.
        host: HostId,
        /// The node's start count at that time; see [`World::life`](crate::sim::World::life).
        life: u32,
        /// The subscription.
        subscription: SubscriptionId,
    },
    /// An [`alarm`](crate::sim::world::World::alarm) has gone off.
    Alarm(u64),
}
