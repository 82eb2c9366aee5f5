//! The results of the doctor, as values and as text.

use std::fmt;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::named_enum::named;
use crate::base::printable::Line;
use crate::base::time::Span;
use crate::swim::node::Member;

/// The result of [`Machine::doctor`](crate::pool::machine::Machine::doctor). It prints as a line for each
/// check, followed by the conclusions.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Diagnosis {
    /// The peer that was examined.
    pub target: Target,
    /// The target's entry in the member list, if it has one.
    pub member: Option<Member>,
    /// How long the examination took.
    pub took: Duration,
    /// The result of each check.
    pub checks: Vec<Check>,
    /// The conclusions, most important first. Never empty.
    pub findings: Vec<Finding>,
}

impl Diagnosis {
    /// Whether the doctor has found no problem. Some checks may have given no result.
    pub fn is_healthy(&self) -> bool {
        self.findings == [Finding::Healthy]
    }

    /// The sentence of a finding. That of [`Finding::Healthy`] also names the checks that gave no result.
    pub fn sentence(&self, finding: Finding) -> String {
        let unknown = self.checks.iter().filter(|check| check.result == CheckResult::Unknown);
        let names: Vec<_> = unknown.map(|check| check.kind.name()).collect();
        if finding != Finding::Healthy || names.is_empty() {
            return finding.to_string();
        }
        format!("{finding}; these checks gave no result: {}", names.join(", "))
    }

    /// Adds the check of the name resolution, which `took` this long.
    pub(crate) fn looked_up(&mut self, took: Duration) {
        let detail = format!("found {}", self.target.addr);
        let kind = CheckKind::Lookup;
        let result = CheckResult::Passed;
        let took = Some(took);
        self.checks.insert(0, Check { kind, result, took, os_errno: None, detail });
    }

    /// The check of that kind, if it was made.
    pub fn check(&self, kind: CheckKind) -> Option<&Check> {
        self.checks.iter().find(|check| check.kind == kind)
    }
}

/// One check of the doctor.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Check {
    /// What was checked.
    pub kind: CheckKind,
    /// Whether the check passed.
    pub result: CheckResult,
    /// How long it took; `None` if there was no response or nothing to measure.
    pub took: Option<Duration>,
    /// The `errno`, if the operating system reported an error.
    pub os_errno: Option<i32>,
    /// A description of what happened.
    pub detail: String,
}

named! {
    /// Whether a check worked.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum CheckResult {
        /// The check passed.
        Passed => "ok",
        /// The check failed.
        Failed => "failed",
        /// The check was inconclusive.
        Unknown => "unknown",
    }
}

named! {
    /// The kinds of checks.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    #[repr(u8)]
    pub enum CheckKind {
        /// The peer's host name can be resolved.
        Lookup = 0 => "lookup",
        /// The operating system accepts datagrams for the peer.
        Send = 1 => "send",
        /// TCP connections from this node to the peer.
        TcpOut = 2 => "tcp_out",
        /// The peer answers a TCP ping, so pool, label, keys and name match.
        Talk = 3 => "talk",
        /// TCP connections from the peer, if any have arrived.
        TcpIn = 4 => "tcp_in",
        /// Small datagrams in both directions.
        Udp = 5 => "udp",
        /// Datagrams of `udp_buffer_size` to the peer, and small ones back.
        UdpFull = 6 => "udp_full",
        /// Datagrams from the peer, if any have arrived.
        UdpIn = 7 => "udp_in",
        /// Pings that other members send to the peer on request.
        Helpers = 8 => "helpers",
        /// The protocol versions of both nodes are compatible.
        Version = 9 => "version",
        /// Whether the peer's state has this node as a member.
        Listed = 10 => "listed",
        /// Why this node has no watch. The check is left out if it has one.
        Watch = 11 => "watch",
        /// The topics that the peer serves, in the last minute. The check is left out if it serves none.
        Topics = 12 => "topics",
        /// This node's requests and reliable messages to the peer in the last minute, if there were any.
        Calls = 13 => "calls",
        /// The members to which the peer's own calls keep failing, if there are any.
        ItsCalls = 14 => "its_calls",
        /// Full TCP segments to the peer. The check is left out unless `talk` has passed.
        MtuOut = 15 => "mtu_out",
        /// Full TCP segments from the peer, which Go nodes can't be asked for.
        MtuIn = 16 => "mtu_in",
        /// The address that the peer advertises. If that is the target, the check is left out unless it fails.
        Address = 17 => "address",
        /// The peer's own port at the target's IP address. The check is left out unless `address` has failed.
        OwnPort = 18 => "own_port",
    }
}

/// Declares the findings, each with its number, its name, and the text that says what it means.
macro_rules! findings {
    ($($number:literal $variant:ident $name:literal $text:literal)+) => {
        named! {
            /// A conclusion. It prints as a sentence that says what is wrong and what to check.
            #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
            #[non_exhaustive]
            #[repr(u8)]
            pub enum Finding {
                $(#[doc = $text] $variant = $number => $name,)+
            }
        }

        impl fmt::Display for Finding {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self {
                    $(Self::$variant => $text,)+
                })
            }
        }
    };
}

findings! {
    0 Healthy "healthy" "everything that can be tried from here works"
    1 CannotSend "cannot_send"
        "this host does not send datagrams there: check its route, its firewall and bind_addr"
    2 Unreachable "unreachable" "nothing answers at that address: it is down, cut off, or the address is wrong"
    3 CutOff "cut_off" "no member answers this node: check its own network and firewall first"
    4 NotListening "not_listening"
        "the host is there, but nothing listens on that port: the node is down, or the port is wrong"
    5 TcpOutBlocked "tcp_out_blocked"
        "tcp from here to there is blocked: state cannot be exchanged; check the firewalls for tcp on that \
         port"
    6 TcpSilent "tcp_silent"
        "a tcp connection is established, but nothing answers on it: the process is paused or hangs, or a proxy \
         accepted the connection"
    7 UdpOutBlocked "udp_out_blocked"
        "udp from here to there is blocked: the peer's datagrams arrive, but pings get no response; check \
         outgoing rules on this host and incoming rules on the peer"
    8 UdpBlocked "udp_blocked"
        "udp between here and there is blocked, in one direction or both: run the doctor there too, and \
         check both firewalls for udp on the ports of both"
    9 UdpBlockedHere "udp_blocked_here"
        "no member answers this node over udp: udp from or to this host is blocked; check its firewall"
    10 UdpLossy "udp_lossy" "some datagrams are lost: the network or one of the two hosts is overloaded"
    11 LargeDatagramsLost "large_datagrams_lost"
        "small datagrams arrive there, large ones do not: lower udp_buffer_size below the path's mtu, or \
         let fragments pass"
    12 LabelMismatch "label_mismatch" "this pool has a label and the peer does not: give both the same label"
    13 OtherPool "other_pool"
        "the peer closes the connection without a response: it has another label, no pool of this id and framing, or \
         allows no connections from here; or a load balancer on the way sends the PROXY protocol"
    14 KeyMismatch "key_mismatch" "the peer's key differs from this pool's: compare the keyrings"
    15 KeysMissingHere "keys_missing_here"
        "the peer encrypts and this pool has no key: give this pool the cluster's keys; if the peer has none either, run \
         both as one user, with the same allow_unencrypted"
    16 KeysMissingThere "keys_missing_there"
        "this pool encrypts and the peer does not: set allow_unencrypted if this pool has no key, or else give the peer the \
         cluster's keys"
    17 NotMemberlist "not_memberlist"
        "something other than a memberlist node answers on that port, or a load balancer on the way sends the PROXY \
         protocol"
    18 OtherName "other_name" "a node with a different name answers at that address: the member has moved or is gone"
    19 VersionMismatch "version_mismatch"
        "the peer has no protocol version in common with this node: update the older program"
    20 DatagramsRefused "datagrams_refused"
        "the peer's datagrams arrive but cannot be read: its label, keys or pool differ from this node's"
    21 NotAllowed "not_allowed"
        "this pool ignores the peer's address: add its network to cidrs_allowed, or, if the pool has no encryption key, \
         give it one or set allow_unencrypted"
    22 NotListed "not_listed"
        "the peer responds but does not list this node as a member: its application or its cidrs_allowed refuses \
         this node, it cannot reach this node's advertise_addr (GOSSIP_ADVERTISE), or it knows the name at another \
         address; look at its log, then join again"
    23 AddressLost "address_lost"
        "this host no longer has its advertised address: restore it, or set \
         advertise_addr to one that the host has and restart"
    24 NoWatch "no_watch"
        "this node has no watch, so crashes are found only by probes, after seconds: look for a proxy or a NAT on the \
         gossip port, or turn crash_detection off"
    25 TopicTrouble "topic_trouble"
        "a topic of the peer is stuck, failing, late or overloaded: look at its handler and at the peer's log"
    26 CallsFail "calls_fail"
        "calls from this node to the peer keep failing: read their errors, and check that the peer serves the topic \
         and reads its messages"
    27 ItsCallsFail "its_calls_fail"
        "the peer's own calls keep failing: run the doctor for the members that the check its_calls names"
    28 LargeSegmentsLost "large_segments_lost"
        "short tcp messages pass, full segments do not: the path's mtu is probably smaller than that of the hosts; \
         lower the mtu of their interfaces, clamp the tcp mss, or let icmp pass"
    29 AdvertisedUnreachable "advertised_unreachable"
        "the peer responds here, but not at the address that it advertises, which members use: set its advertise_addr \
         (GOSSIP_ADVERTISE) to an address that all members can reach"
    30 PortUnreachable "port_unreachable"
        "the peer responds here, but its own port cannot be reached: open and publish that port for tcp and udp, and \
         for workers all worker_ports; if the port is translated, set its advertise_port"
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Line(&self.target))?;
        if let Some(holder) = &self.member
            && self.target.name.is_none()
            && holder.addr() != self.target.addr
        {
            write!(f, ", the seed port of {}", Line(holder.name()))?;
        }
        match &self.member {
            Some(member) => writeln!(f, ", {} as far as this node knows", member.state)?,
            None => writeln!(f, ", not a member as far as this node knows")?,
        }
        for check in &self.checks {
            let result = check.result.name();
            let name = check.kind.name();
            write!(f, "  {result:<8} {name:<9} {}", Line(&check.detail))?;
            match check.took {
                Some(took) => writeln!(f, " ({})", Span(took))?,
                None => writeln!(f)?,
            }
        }
        for (index, finding) in self.findings.iter().enumerate() {
            let end = if index + 1 < self.findings.len() { "\n" } else { "" };
            write!(f, "{}: {}{end}", finding.name(), self.sentence(*finding))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_and_checks_keep_their_numbers_and_have_names_of_their_own() {
        assert!(CheckKind::ALL.iter().enumerate().all(|(number, kind)| *kind as usize == number));
        assert!(CheckResult::ALL.iter().enumerate().all(|(number, result)| *result as usize == number));
        let mut names: Vec<_> = Finding::ALL.iter().map(|finding| finding.name()).collect();
        assert!(Finding::ALL.iter().enumerate().all(|(number, finding)| *finding as usize == number));

        names.sort_unstable();
        names.dedup();

        assert_eq!(names.len(), Finding::ALL.len());
    }
}
