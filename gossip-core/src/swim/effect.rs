//! The outputs of the rules: datagrams, TCP requests and events.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::node::{Member, Node};
use crate::wire::message::Alive;

/// A datagram. It is encoded only when the driver sends it, with the broadcasts that are new then.
#[derive(Debug, Clone)]
pub struct OutgoingPacket {
    /// The receiver's address.
    pub to: SocketAddr,
    /// The receiver checks checksums (protocol version 5).
    pub crc: bool,
    /// It shows whether UDP passes, so it never uses a tunnel.
    pub needs_udp: bool,
    /// The message, to which broadcasts may be added.
    pub body: Body,
}

/// How a datagram travels.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Way {
    #[default]
    Udp,
    /// Over TCP, because UDP doesn't reach its receiver.
    Tunnel,
}

/// The contents of a datagram. Broadcasts are added unless it says otherwise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// Only broadcasts.
    Gossip,
    /// An empty name is for any node.
    Ping {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
    },
    /// A ping with this node's announcement in it, without broadcasts.
    Greeting {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
    },
    /// A ping with the report of a publisher's log, without broadcasts.
    LogReport {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
        /// The encoded report.
        report: Bytes,
    },
    /// A ping of the doctor or of a sweep, without broadcasts. `full`: as large as a datagram of this pool can be.
    Check {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
        /// Whether the ping is padded.
        full: bool,
    },
    /// A ping and the suspicion (Lifeguard's buddy system), without broadcasts, so that both fit.
    PingSuspect {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
        /// The incarnation that the message is about.
        incarnation: u32,
    },
    /// This node's announcement, for a node that doesn't know this one or has missed its refutation.
    Alive,
    /// A ping and this node's announcement, which has changed, without broadcasts.
    Changed {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
    },
    /// The receiver's own announcement, as this node lists or holds it. If it describes a former process, the receiver
    /// refutes it.
    Listed(NodeName),
    /// A suspicion for one node alone. If that is its subject, it responds with an announcement.
    Suspect {
        /// The suspect's name.
        node: NodeName,
        /// The incarnation that the message is about.
        incarnation: u32,
    },
    /// A ping and the message that this node leaves, without broadcasts, so that both fit.
    Goodbye {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
    },
    /// The death of `node` for one member alone, without broadcasts.
    Dead {
        /// The name of the dead member.
        node: NodeName,
        /// The incarnation that the message is about.
        incarnation: u32,
    },
    /// The report that the process of `node` has ended, without broadcasts.
    Crashed {
        /// The name of the member.
        node: NodeName,
        /// The incarnation that the message is about.
        incarnation: u32,
        /// The boot id of the process that has ended.
        boot_id: u64,
    },
    /// A ping and the message that its receiver was declared dead, without broadcasts.
    WasDead {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
        /// The incarnation that the message is about.
        incarnation: u32,
        /// The boot id of the process that was declared dead; 0 if unknown.
        boot_id: u64,
    },
    /// A ping and the message that `forgotten` has left, without broadcasts, so that both fit.
    Forget {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The member that an operator has removed.
        forgotten: NodeName,
        /// The incarnation that the message is about.
        incarnation: u32,
    },
    /// Asks a member to ping `node`. If `nack` is set, the member also reports a failure.
    IndirectPing {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The node to ping.
        node: Arc<Node>,
        /// Whether a failure is reported.
        nack: bool,
    },
    /// `payload` has bytes of the application, if it gives any.
    Ack {
        /// The sequence number of the request.
        seq: u32,
        /// The bytes of the application.
        payload: Option<Bytes>,
        /// This node's boot id.
        boot_id: u64,
    },
    /// The ack of a greeting, without broadcasts: the greeting node has just received a whole member list.
    Welcome {
        /// The sequence number of the greeting.
        seq: u32,
        /// This node's boot id.
        boot_id: u64,
    },
    /// The ack of a notification that asks whether this node lists its sender as a subscriber, without broadcasts.
    Confirmation {
        /// The sequence number of the notification.
        seq: u32,
        /// This node's boot id.
        boot_id: u64,
    },
    /// The node that was to be pinged does not answer.
    Nack {
        /// The sequence number of the indirect ping.
        seq: u32,
    },
    /// Bytes of the application, without broadcasts.
    User(Bytes),
}

impl Body {
    pub(crate) fn takes_broadcasts(&self) -> bool {
        matches!(
            self,
            Self::Gossip
                | Self::Ping { .. }
                | Self::IndirectPing { .. }
                | Self::Ack { .. }
                | Self::Nack { .. }
        )
    }
}

/// What the membership rules report to the pool, or ask it to do.
#[derive(Debug)]
pub enum Effect {
    /// A node is a member now.
    Joined(Member),
    /// The member died or left.
    Left(Member),
    /// The member has new metadata, or this node has a new address.
    Updated(Member),
    /// Another process has replaced the member before it was declared dead.
    Restarted(Member),
    /// A member has announced other topics.
    TopicsChanged(Member),
    /// A member is suspect now.
    Suspected(Member),
    /// Other members had declared this node dead.
    DeclaredDead,
    /// Two nodes have the same name. The existing member keeps it.
    Conflict {
        /// The member that has the name.
        existing: Member,
        /// The node that claims it too.
        other: Node,
    },
    /// An alive message that was held back, and must now be handled again.
    HearAgain(Box<Alive<'static>>),
    /// A lost member answers again.
    Found(Arc<Node>),
    /// A member answered a probe itself, with bytes of its application.
    Pinged {
        /// The member that has responded.
        member: Member,
        /// The round-trip time.
        rtt: Duration,
        /// The bytes of the member's application.
        payload: Bytes,
    },
    /// Ping `node` over a stream. The answer goes to `Swim::stream_ping_answered`.
    StreamPing {
        /// The sequence number of the same ping over UDP.
        seq: u32,
        /// The node to ping.
        node: Arc<Node>,
        /// When to give up.
        deadline: Time,
    },
    /// Exchange states with this member.
    PushPull(Arc<Node>),
    /// Every member that answers has acknowledged this node's leave.
    GoodbyeHeard,
    /// Members answer again after none did.
    ContactBack,
    /// The broadcast of this command was sent often enough.
    Finished(TaskId),
    /// The result of an application's ping; `None` without an answer in time.
    PingDone {
        /// The task of the ping.
        task: TaskId,
        /// The round-trip time.
        rtt: Option<Duration>,
    },
}
