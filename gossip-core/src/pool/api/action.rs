//! Actions for the driver of a machine: open a connection, notify the application, or ask it a question.

pub mod kinds;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::ids::{AskId, BroadcastId, ExchangeId, TaskId};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::diagnosis::Diagnosis;
use crate::pool::api::error::CommandError;
use crate::pool::api::joined::Joined;
use crate::pool::api::labels::Labels;
use crate::pool::api::map::MapChange;
use crate::pool::api::map_entry::MapEntry;
pub use crate::pool::api::message::{Origin, UserMessage};
use crate::pool::api::migration::{Migrated, MigrationProgress, MigrationReport};
use crate::pool::api::report_format::ReportKind;
use crate::pool::api::request::{IncomingRequest, RequestEnd, RequestId};
use crate::pool::api::roll::RollChange;
use crate::pool::exchange::link::LinkInput;
use crate::pool::exchange::own_state::OwnState;
use crate::pool::exchange::{ExchangeError, ExchangeInput, Opening, Verdict};
use crate::swim::node::{Member, Node};
use crate::wire::keyring::KeyChange;
use crate::wire::message::Ticket;

/// One thing the driver of a machine must do. Drivers match it without a wildcard, so that none can overlook a new variant.
#[derive(Debug)]
pub enum Action {
    /// Connect to `to` and run an outbound exchange that begins with `opening`. Pass its news to `handle_exchange`; the
    /// last is one `Finished` or `Failed`. `deadline` applies to connecting and writing, and to the whole of a ping.
    Open {
        /// The connection.
        id: ExchangeId,
        /// The peer.
        to: Target,
        /// The first request.
        opening: Opening,
        /// When the exchange times out.
        deadline: Time,
    },
    /// Respond to the inbound push/pull `id` with this state, which doesn't include the peer's state yet.
    Answer {
        /// The connection.
        id: ExchangeId,
        /// This node's state.
        state: OwnState,
    },
    /// Send another message on the idle exchange `id` with `Exchange::handle_message`. The response must arrive before
    /// `deadline`.
    Say {
        /// The connection.
        id: ExchangeId,
        /// The application's bytes.
        message: Bytes,
        /// Identifies the request in its response.
        ticket: Ticket,
        /// When the exchange times out.
        deadline: Time,
    },
    /// Send the verdict on a message to the peer of the inbound exchange `id`, with `Exchange::handle_verdict`. If
    /// `rests` is set, the exchange then waits for the next message.
    Settle {
        /// The connection.
        id: ExchangeId,
        /// Whether the application accepted the message.
        verdict: Verdict,
        /// Whether the connection stays open for another message.
        rests: bool,
    },
    /// Respond to a migration step or a map message on the inbound exchange `id`, or refuse its push/pull with a
    /// reason. Use `Exchange::handle_reply`.
    Reply {
        /// The connection.
        id: ExchangeId,
        /// The encoded response.
        answer: Bytes,
    },
    /// Change the labels with `Machine::change_labels`, and report the result with `Machine::handle_relabelled`.
    Relabel {
        /// The new labels.
        labels: Labels,
    },
    /// The progress of a migration.
    Progress {
        /// The migration's task.
        id: TaskId,
        /// The latest result of a member.
        progress: MigrationProgress,
    },
    /// End the idle exchange `id` once everything is written, with `Exchange::handle_finish`.
    Finish {
        /// The connection.
        id: ExchangeId,
    },
    /// Pass this input to the connection of a link or a tunnel.
    Link {
        /// The connection.
        id: ExchangeId,
        /// Frames to write, or another instruction.
        input: LinkInput,
    },
    /// Close the exchange `id` without sending anything more.
    Drop {
        /// The connection.
        id: ExchangeId,
    },
    /// Resolve the configured seeds, and call `set_seeds` even if none was resolved.
    Resolve,
    /// Notify the application.
    Tell(Notice),
    /// Deliver a message to the application, and report with `Machine::handle_verdict` whether it was accepted. The
    /// sender waits for that.
    Deliver {
        /// The connection.
        id: ExchangeId,
        /// The received message.
        message: UserMessage,
    },
    /// Ask the application, and pass its answer to `handle_reply`. After `deadline` the default applies.
    Ask {
        /// The id for `handle_reply`.
        id: AskId,
        /// The question.
        question: Question,
        /// When the default answer applies.
        deadline: Time,
    },
    /// A command has completed, exactly once for each `TaskId`.
    Done {
        /// The command.
        id: TaskId,
        /// Its result.
        outcome: Outcome,
    },
    /// A broadcast has stopped waiting for room.
    BroadcastEnded {
        /// The number from `Machine::broadcast_or_wait`.
        id: BroadcastId,
        /// Whether it was queued.
        result: Result<(), CommandError>,
    },
    /// Pass this request to the application, and report its response with `Machine::respond`.
    Requested(IncomingRequest),
    /// If this request is still in the queue of its topic, remove it and report that with `Machine::withdrawn`.
    Withdraw {
        /// The topic.
        topic: Arc<str>,
        /// The request.
        id: RequestId,
    },
    /// A request of the application has ended, exactly once for each `TaskId`.
    Replied {
        /// The request.
        id: TaskId,
        /// Its result.
        end: RequestEnd,
    },
    /// A request to several members has ended, exactly once for each `TaskId`.
    AllReplied {
        /// The request.
        id: TaskId,
        /// One result for each member.
        ends: Vec<RequestEnd>,
    },
    /// Perform the actions of `Machine::take_queue_actions`. A reader must see all those for its queue at once, because
    /// a batch may alternate between the subscriptions that share the queue.
    FillQueues,
    /// Another worker wants these metrics. Write them, and call `Machine::send_metrics` even if that fails.
    WriteMetrics(ReportKind),
    /// Save this change in the key file, and report the result with `Machine::handle_keys_saved`.
    SaveKeys(Box<KeyChange>),
    /// A rotation may have locked this worker out. If its key file has newer keys, apply them and call
    /// `Machine::end_lockout`.
    ReadKeys,
    /// Work on the `map_file`, without holding up the machine.
    MapFile(MapFileAction),
    /// The seed port of this host lacks this further pool. Pass the first pool's members there to `Machine::try_workers`.
    FindWorkers(IpAddr),
    /// A worker's first pool has forgotten this member. Pass it to `Machine::follow_forget` of the further pools.
    Forget(NodeName),
}

/// What the driver must do with the `map_file`. Only a machine that has restored one asks for it. The results go to
/// `Machine::handle_map_file`.
#[derive(Debug)]
pub enum MapFileAction {
    /// Write the snapshot of `Machine::begin_map_save`, and answer with `Saved`.
    Save,
    /// Append these entries to the journal.
    Append(Vec<MapEntry>),
    /// Compare the file and the journals with `Machine::map_snapshot`, and answer with `Reread`.
    Reread,
    /// A neighbour has failed. Compare the journals with `Machine::map_snapshot`, and answer with `JournalsRead`.
    ReadJournals,
    /// Replace `NAME.hosts` with what `RollChange::apply` returns, sync it, and answer with `RollStored`.
    StoreRoll(Box<RollChange>),
    /// Change the notes beside the file. `None` leaves one as it is.
    ChangeNotes {
        /// The mark of the last running host.
        mark: Option<MarkChange>,
        /// Whether the file may lack later writes of other hosts.
        is_behind: Option<bool>,
    },
}

/// What the driver is to do with the mark of the last running host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MarkChange {
    /// Write it with the present time.
    Renew,
    /// Remove it.
    End,
}

impl Action {
    /// Converts this action into an input for a running exchange, if it is one.
    pub fn into_exchange(self) -> Option<(ExchangeId, ExchangeInput)> {
        Some(match self {
            Self::Answer { id, state } => (id, ExchangeInput::State(state)),
            Self::Say { id, message, ticket, deadline } => {
                (id, ExchangeInput::Message { payload: message, ticket, deadline })
            }
            Self::Settle { id, verdict, rests } => (id, ExchangeInput::Verdict { verdict, rests }),
            Self::Reply { id, answer } => (id, ExchangeInput::Reply(answer)),
            Self::Finish { id } => (id, ExchangeInput::Finish),
            Self::Link { id, input } => (id, ExchangeInput::Link(input)),
            _ => return None,
        })
    }
}

/// An event for the application. A pool's events arrive in the order in which they happened.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Notice {
    /// A node joined, or came back.
    Joined(Member),
    /// A node is gone: its state says whether it died or left.
    Left(Member),
    /// A node has new metadata, or this node has a new address.
    Updated(Member),
    /// `other` was refused because `existing` has the same name and still responds.
    Conflict {
        /// The member that keeps the name.
        existing: Member,
        /// The node that claimed the name.
        other: Node,
    },
    /// A user message arrived.
    Message(UserMessage),
    /// Another node's application state arrived in a push/pull.
    RemoteState(PeerState),
    /// A member answered a probe directly, with its ack payload. `rtt` is the round-trip time.
    Pinged {
        /// The member that responded.
        member: Member,
        /// The round-trip time.
        rtt: Duration,
        /// The application's bytes.
        payload: Bytes,
    },
    /// The last other member is gone while there are seeds or lost members to try, or a new node has tried all its
    /// seeds without success. The node keeps trying. It is not repeated before `Healed`.
    Isolated,
    /// This node is no longer isolated, or lost members are back: `returned` since the last such event, while `missing`
    /// are still lost. It is sent once none has returned for two seconds, or after ten at the latest.
    Healed {
        /// Lost members that are back.
        returned: usize,
        /// Members that are still lost.
        missing: usize,
    },
    /// This node has missed relayed broadcasts that no member stores any more, or may have after a long pause or
    /// partition. Fetch any state that depends on them again.
    BroadcastsLost,
    /// A migration has changed this node's keys, encryption or label. This event is never dropped.
    Migrated(Migrated),
    /// The result of the first attempt to join added seeds.
    SeedsTried(Joined),
    /// This many events were dropped because the application was too slow. Membership changes are never dropped. It
    /// comes from the driver of the machine.
    Overflow {
        /// The number of dropped events.
        dropped: u64,
    },
    /// The pool has ended; this is its last event. It comes from the driver of the machine.
    Ended,
    /// A member was restarted, so it has lost what it kept in memory. Either it was never declared dead, or it has
    /// returned within seconds of a crash, in which case this event follows `Left` and `Joined`.
    /// Only members that run this library can be recognised. This event is never dropped.
    Restarted(Member),
    /// A member is suspected of having failed. [`Left`](Self::Left) follows unless it refutes the suspicion.
    /// Off by default: see [`EventKind::Suspected`](kinds::EventKind::Suspected).
    Suspected(Member),
    /// The broadcast queue has room again after it has refused one or more broadcasts. This event is never
    /// dropped.
    BroadcastRoom,
    /// The shared map has changed.
    Entry(MapChange),
    /// Other members had declared this node dead while it was paused or cut off, and may have taken over its work.
    /// This event is never dropped.
    DeclaredDead,
    /// The servers of some topic have changed: one has come, gone or restarted. Read the lists that you need again.
    /// This event is never dropped. Off by default: see [`EventKind::Servers`](kinds::EventKind::Servers).
    Servers,
}

/// The application state of another node, and who sent it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerState {
    /// The bytes that the other application published.
    pub state: Bytes,
    /// Whether the push/pull was part of a join.
    pub join: bool,
    /// The other end of the connection. The port is an ephemeral one if the peer opened the connection.
    pub from: SocketAddr,
    /// The sender's name, if it is known.
    pub sender: Option<NodeName>,
}

/// A question that the protocol waits for, up to a deadline.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Question {
    /// The application's state for a push/pull; `join` says whether that is part of a join. Default: the published
    /// state.
    LocalState {
        /// Whether the push/pull is part of a join.
        join: bool,
    },
    /// May this node be a member? Default: no.
    AdmitAlive(Member),
    /// May this node merge with these nodes? Default: no.
    AdmitMerge(Vec<Member>),
    /// May this silent node be pinged over TCP? Default: yes.
    AllowStreamPing(NodeName),
}

impl Question {
    /// The answer that applies if the application gives none.
    pub fn default_reply(&self) -> Reply {
        if let Self::AllowStreamPing(_) = self { Reply::Admit } else { Reply::Refuse }
    }
}

/// The application's answer to a question. An answer of the wrong kind counts as [`Refuse`](Self::Refuse).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The application's state, for [`Question::LocalState`].
    State(Bytes),
    /// Agrees to any other question.
    Admit,
    /// Refuses. For `LocalState`, the published state is used.
    Refuse,
}

/// Which questions the application wants to be asked; the others cost nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Asks {
    /// Ask for the state of each push/pull instead of using the published one.
    pub local_state: bool,
    /// Ask before a node becomes or is refreshed as a member.
    pub admit_alive: bool,
    /// Ask before the state received in a join is merged.
    pub admit_merge: bool,
    /// Ask before a silent member is pinged over TCP.
    pub allow_stream_ping: bool,
}

/// How a command ended.
#[derive(Debug)]
#[non_exhaustive]
pub enum Outcome {
    /// A join has ended. The report lists the addresses that it reached.
    Join(JoinReport),
    /// The members have been notified of the leave, or there is no other member.
    Left,
    /// The update was sent as often as it should be, or there is no other member.
    Updated,
    /// The ping was answered after this time.
    Pinged(Duration),
    /// The doctor has finished.
    Examined(Box<Diagnosis>),
    /// A reliable message was delivered.
    Sent(Delivery),
    /// A migration has ended, completely or not.
    Migrated(Box<MigrationReport>),
    /// The timeout expired. A leave or an update still takes effect.
    TimedOut,
    /// An exchange over TCP failed.
    Failed(ExchangeError),
    /// The command was cancelled by its caller, by a leave or a join, or by the end of the pool.
    Cancelled,
}

/// How certain it is that a reliable message arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    /// The receiver has acknowledged it: its delegate has returned from the message, or its event
    /// queue holds it.
    Acknowledged,
    /// The receiver sends no acknowledgements, and closed the connection normally after the message. A Go node does
    /// that once its delegate has returned, but so might any other program.
    Closed,
}

/// The result of a join, for each address that it tried.
#[derive(Debug, Default)]
pub struct JoinReport {
    /// Addresses with which state was exchanged.
    pub reached: Vec<SocketAddr>,
    /// Addresses that could not be reached, and why.
    pub failed: Vec<(SocketAddr, ExchangeError)>,
}
