//! Explains the state of a member, as data and as text.

use std::fmt;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::named_enum::named;
use crate::base::printable::Line;
use crate::base::time::{Span, Time};
use crate::swim::diagnosis::evidence::{Death, ProbeEnd, Silence, StreamPing};
use crate::swim::node::{Member, State};
use crate::swim::roster::Record;

/// Why this node lists a member in its current state. All durations are relative to the time of the call.
///
/// Its `Display` form has a few lines, and ends with a conclusion.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// The member, in its current state.
    pub member: Member,
    /// The member is this node.
    pub is_self: bool,
    /// How long the member has been in its state.
    pub since: Duration,
    /// The time since the last ping or ack arrived over UDP from the member's own address.
    pub heard: Option<Duration>,
    /// The last probe that the member acknowledged directly.
    pub acked: Option<Acked>,
    /// The time since a probe was last answered through a tunnel over TCP, if that was later.
    pub tunnelled: Option<Duration>,
    /// The last probe that the member did not acknowledge directly within `probe_timeout`. It may still be running.
    pub silence: Option<UnansweredProbe>,
    /// The members that raised or confirmed the current or last suspicion, beginning with the one that raised it. If
    /// the member is this node: the members that suspected it, the latest first.
    pub accusers: Vec<NodeName>,
    /// For a suspect: the time until it is declared dead, unless it refutes the suspicion.
    pub dead_in: Option<Duration>,
    /// For a suspect: how many further confirmations would shorten that time.
    pub more_accusers: u32,
    /// For a dead member: the node that declared it dead.
    pub buried_by: Option<NodeName>,
    /// For a dead member: how its failure was detected.
    pub death: Option<Death>,
    /// The suspicions that the member has refuted.
    pub refutations: Refutations,
    /// The state of the network between this node and the member, according to the probes.
    pub path: PathState,
    /// The health score of this node; 0 is healthy. With a higher score it probes more slowly.
    pub health: u32,
    /// Several members in a row did not answer: this node may be cut off.
    pub is_isolated: bool,
    /// The name of this node.
    pub observer: NodeName,
    /// Sentences about this node's requests and reliable messages to the member in the last minute. If the member is
    /// this node: about its troubled topics, and the members to which its calls keep failing.
    pub calls: Vec<String>,
    /// Whether those calls keep failing.
    pub calls_fail: bool,
    /// Whether this node's connections to the member keep failing, although the member responds over UDP.
    pub tcp_fails: bool,
}

/// A probe that a member acknowledged directly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Acked {
    /// The time since the ack arrived.
    pub ago: Duration,
    /// The round-trip time from ping to ack.
    pub rtt: Duration,
}

/// How often a member has refuted suspicions, as far as this node knows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refutations {
    /// The number of refutations.
    pub count: u32,
    /// The time since the last refutation.
    pub ago: Option<Duration>,
}

/// A probe without a direct ack in time, and what was tried next.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnansweredProbe {
    /// The time since the ping was sent.
    pub ago: Duration,
    /// How long this node waited for the ack: `probe_timeout`, or less in a short round. It is zero if the ping
    /// went straight into a tunnel, because UDP was known to be blocked.
    pub patience: Duration,
    /// Members that were asked to ping it.
    pub asked: Vec<NodeName>,
    /// The members in `asked` that sent a nack. The others did not respond.
    pub nacked: Vec<NodeName>,
    /// The result of the TCP ping.
    pub stream: StreamPing,
    /// How the probe ended.
    pub end: ProbeEnd,
}

impl UnansweredProbe {
    fn is_tunnelled(&self) -> bool {
        self.patience.is_zero() && self.end == ProbeEnd::Stream
    }
}

/// How long an answer counts as evidence of a good path.
pub const FRESH: Duration = Duration::from_secs(45);

named! {
    /// The path between this node and a member, as the probes show it.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub enum PathState {
        /// It has not been probed yet, or its last answer is older than [`FRESH`].
        Unknown => "unknown",
        /// Datagrams go both ways.
        Direct => "direct",
        /// Datagrams go both ways, but the answer comes later than `probe_timeout`.
        Slow => "slow",
        /// Its datagrams arrive, but it does not answer pings: datagrams to it are lost.
        OneWay => "one_way",
        /// Other members reach it, this node does not.
        Relayed => "relayed",
        /// TCP works, datagrams are lost.
        StreamOnly => "stream_only",
        /// Nothing reaches it.
        Cut => "cut",
    }
}

impl PathState {
    pub(in crate::swim) fn to(now: Time, record: &Record) -> Self {
        match Self::shown(record) {
            Self::Direct | Self::Slow if now.since(record.acked) > FRESH => Self::Unknown,
            path => path,
        }
    }

    /// Without regard to the age of the last answer.
    fn shown(&Record { heard, acked, ref history, .. }: &Record) -> Self {
        let (silence, since) = history
            .as_ref()
            .map_or((None, Time::ZERO), |history| (history.silence.as_ref(), history.silent_since));
        let never = acked == Time::ZERO;
        let Some(silence) = silence
            .filter(|silence| never || silence.sent > acked || matches!(silence.end, ProbeEnd::Late(_)))
        else {
            return if never { Self::Unknown } else { Self::Direct };
        };
        match silence.end {
            ProbeEnd::Late(_) if acked > silence.ended => Self::Direct,
            ProbeEnd::Late(_) => Self::Slow,
            _ if heard > silence.sent => Self::OneWay,
            // It responded to other members or over TCP, so its datagrams since the first failed probe show that only
            // one direction works.
            ProbeEnd::Relayed(_) | ProbeEnd::Stream if heard > since => Self::OneWay,
            ProbeEnd::Relayed(_) => Self::Relayed,
            ProbeEnd::Stream => Self::StreamOnly,
            ProbeEnd::Running => Self::Unknown,
            ProbeEnd::Silent => Self::Cut,
        }
    }
}

impl Silence {
    pub(in crate::swim) fn report(&self, now: Time) -> UnansweredProbe {
        let nacked = self.helpers.nacks.iter().filter_map(|&from| self.helpers.at(from));
        UnansweredProbe {
            ago: now.since(self.sent),
            patience: self.patience,
            asked: self.helpers.asked.iter().map(|node| node.name.clone()).collect(),
            nacked: nacked.map(|node| node.name.clone()).collect(),
            stream: self.helpers.stream.clone(),
            end: self.end.clone(),
        }
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { member, since, .. } = self;
        let since = Span(*since);
        write!(f, "{} ", Line(member))?;
        match member.state {
            State::Alive => write!(f, "has been alive for {since}")?,
            State::Suspect => write!(f, "has been suspected for {since}")?,
            State::Dead => write!(f, "was declared dead {since} ago")?,
            State::Left => write!(f, "left {since} ago")?,
        }
        write!(f, ", incarnation {}", member.incarnation)?;
        if let Some(dead_in) = self.dead_in {
            write!(f, "; it will be declared dead in {} unless it refutes", Span(dead_in))?;
            if self.more_accusers > 0 {
                write!(f, ", or sooner if others confirm the suspicion (up to {} more)", self.more_accusers)?;
            }
        }
        writeln!(f)?;
        self.write_suspicions(f)?;
        if !self.is_self {
            self.write_contact(f)?;
        }
        if self.health > 0 {
            let health = self.health;
            writeln!(f, "this node's own probes are failing too (health score {health})")?;
        }
        for sentence in &self.calls {
            writeln!(f, "{}", Line(sentence))?;
        }
        let calls = if self.calls_fail { "calls keep failing, see gossip topics; " } else { "" };
        let tcp =
            if self.tcp_fails { "tcp to it keeps failing, check the firewalls and the mtu; " } else { "" };
        write!(f, "conclusion: {tcp}{calls}{}", self.conclusion())
    }
}

impl Explanation {
    fn write_suspicions(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(by) = &self.buried_by {
            match (self.death, *by == self.observer) {
                (Some(Death::Crash), true) => writeln!(
                    f,
                    "declared dead by this node: its kernel closed a connection and accepted no new one"
                )?,
                (Some(Death::Crash), false) => writeln!(
                    f,
                    "declared dead by {}: its kernel closed a connection, and this node could not connect either",
                    Line(by)
                )?,
                (Some(Death::Isolation), _) => {
                    writeln!(f, "declared dead by this node: no member responded for a long time")?
                }
                (_, true) => {
                    writeln!(f, "declared dead by this node: it did not refute the suspicion in time")?
                }
                (_, false) => writeln!(f, "declared dead by {}", Line(by))?,
            }
        }
        if !self.accusers.is_empty() {
            let when = if self.dead_in.is_some() || self.is_self { "" } else { "last " };
            let names = Names(&self.accusers, &self.observer);
            writeln!(f, "{when}suspected by {names}")?;
        }
        let Refutations { count, ago } = self.refutations;
        if let Some(ago) = ago {
            let who = if self.is_self { "this node" } else { "it" };
            match count {
                1 => writeln!(f, "{who} refuted a suspicion {} ago", Span(ago))?,
                _ => writeln!(f, "{who} refuted {count} suspicions, the last one {} ago", Span(ago))?,
            }
        }
        Ok(())
    }

    fn write_contact(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.acked {
            Some(Acked { ago, rtt }) => {
                write!(f, "it last answered this node's ping {} ago, within {}", Span(ago), Span(rtt))?;
            }
            None => write!(f, "it has never answered this node's pings directly")?,
        }
        match self.heard {
            Some(heard) => writeln!(f, "; its last datagram arrived {} ago", Span(heard))?,
            None => writeln!(f, "; no datagram has ever arrived from it")?,
        }
        if let Some(ago) = self.tunnelled {
            writeln!(f, "its last ack came {} ago through a tunnel over tcp, not over udp", Span(ago))?;
        }
        let Some(silence) = self.silence.as_ref().filter(|it| !it.is_tunnelled()) else { return Ok(()) };
        let UnansweredProbe { ago, patience, asked, nacked, stream, end } = silence;
        write!(f, "a ping sent {} ago got no answer within {}", Span(*ago), Span(*patience))?;
        if asked.is_empty() {
            write!(f, "; there was no other member to ask")?;
        } else {
            let observer = &self.observer;
            write!(f, "; this node asked {} to ping it", Names(asked, observer))?;
            match (end, nacked.is_empty()) {
                (ProbeEnd::Relayed(by), _) => write!(f, "; {} got an answer", Line(by))?,
                (_, true) => write!(f, "; none of them responded")?,
                (_, false) => write!(f, "; {} got no answer either", Names(nacked, observer))?,
            }
        }
        match stream {
            StreamPing::NotTried => write!(f, "; no ping over tcp was sent")?,
            StreamPing::Unanswered => write!(f, "; a ping over tcp got no answer in time")?,
            StreamPing::Answered => write!(f, "; a ping over tcp was answered")?,
            StreamPing::Failed(why) => write!(f, "; a ping over tcp failed: {}", Line(why))?,
        }
        match end {
            ProbeEnd::Late(after) => writeln!(f, "; the ack came after {}", Span(*after)),
            ProbeEnd::Running => writeln!(f, "; still waiting"),
            _ => writeln!(f),
        }
    }

    /// For commands: the verdict with which the text ends.
    #[doc(hidden)]
    pub fn conclusion(&self) -> &'static str {
        if self.is_self {
            return match self.accusers.first() {
                _ if self.is_isolated => "no member answers this node: it may be cut off",
                Some(_) => {
                    "others get no answer from this node in time: it is slow, or datagrams to it, or its \
                     acks, are lost"
                }
                None => "no member has suspected this node",
            };
        }
        if self.member.state == State::Left {
            return "it left the pool";
        }
        if self.death == Some(Death::Crash) {
            return "its process has ended: it crashed, was killed, or exited without a shutdown";
        }
        let silence = self.silence.as_ref();
        // Helpers wait as long as this node before they report.
        let all_silent = silence.is_some_and(|silence| {
            silence.nacked.is_empty()
                && !silence.asked.is_empty()
                && silence.ago > silence.patience.saturating_mul(3)
        });
        let is_suspected = self.dead_in.is_some() || self.member.state == State::Dead;
        match self.path {
            PathState::Unknown if self.acked.is_some() => {
                "its last answer is too old to judge the network path: run the doctor"
            }
            PathState::Unknown if is_suspected => {
                "this node has not probed it; its state was reported by other members"
            }
            PathState::Unknown => "nothing is known about the network path yet",
            PathState::Direct if is_suspected => {
                "it answered this node's last ping: the members that suspect it cannot reach it, or it has failed since"
            }
            PathState::Direct => "datagrams go both ways",
            PathState::Slow => "it answers later than probe_timeout: it, this node or the network is slow",
            PathState::OneWay => {
                "its datagrams arrive, but pings to it get no answer: udp from here to there is blocked or lossy"
            }
            PathState::Relayed => {
                "other members reach it, but this node does not: udp between the two is blocked or lossy, in one or both directions"
            }
            PathState::StreamOnly if silence.is_some_and(UnansweredProbe::is_tunnelled) => {
                "tcp reaches it and datagrams do not: udp between the two is blocked or lossy"
            }
            PathState::StreamOnly => {
                "tcp reaches it and datagrams do not: udp to it is blocked or lossy, from other members too"
            }
            PathState::Cut if self.is_isolated || all_silent => {
                "nothing reached it, and the members asked to ping it did not respond either: perhaps this node is cut off"
            }
            PathState::Cut => "nothing reached it: it is down, or cut off",
        }
    }
}

/// Formats a list of names, with "this node" for the second field.
struct Names<'a>(&'a [NodeName], &'a NodeName);

impl fmt::Display for Names<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.0.iter().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            match name == self.1 {
                true => write!(f, "{comma}this node")?,
                false => write!(f, "{comma}{}", Line(name))?,
            }
        }
        Ok(())
    }
}
