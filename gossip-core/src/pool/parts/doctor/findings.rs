//! The observations of a run, and the conclusions from them. A memberlist peer responds only to pings and push/pulls,
//! so some results are reported as unknown.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::ids::ExchangeId;
use crate::base::time::{Span, Time};
use crate::pool::api::diagnosis::{Check, CheckKind, CheckResult, Diagnosis, Finding};
use crate::pool::exchange::{Broken, ExchangeError};
use crate::pool::parts::doctor::calls::CallFacts;
use crate::swim::diagnosis::explanation::PathState;
use crate::swim::node::{Member, Node, State, Versions};
use crate::wire::error::Refused;
use CheckResult::{Failed, Passed, Unknown};

#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) pings: Vec<Pinged>,
    /// Bytes of a full datagram.
    pub(super) full_size: usize,
    /// Whether the peer's address lies in an allowed network.
    pub(super) is_allowed: bool,
    /// Whether this host has lost its advertised address.
    pub(super) address_lost: bool,
    /// Whether the member list has the peer at this address. Helpers are asked only then.
    pub(super) is_known: bool,
    pub(super) helpers: Vec<Helper>,
    /// Whether the run lasts longer than `probe_timeout`. A helper that gets no ack is silent until then.
    pub(super) waits_for_nacks: bool,
    /// This node is a command, whose new port may pass a NAT that blocks the ports of the workers.
    pub(super) is_command: bool,
    /// The program has given the pool no key.
    pub(super) has_generated_key: bool,
    /// No member responds to this node any more, so there were no helpers.
    pub(super) is_isolated: bool,
    pub(super) tries: Vec<Try>,
    /// A datagram came from the peer's address during the run.
    pub(super) heard_now: bool,
    /// Why such a datagram could not be read.
    pub(super) refused: Option<Refused>,
    /// The operating system's error, if it refused to send.
    pub(super) unsent: Option<Broken>,
    /// The time since the last datagram, and since the last connection, from the peer.
    pub(super) heard: Option<Duration>,
    pub(super) accepted: Option<Duration>,
    /// What the probes of the peer have shown.
    pub(super) path: Option<PathState>,
    /// The versions of this node and of the peer.
    pub(super) versions: Option<(Versions, Versions)>,
    /// How the peer lists this node; `None` until its state has arrived.
    pub(super) listed: Option<Listed>,
    /// The address that this node advertises.
    pub(super) own_addr: Option<SocketAddr>,
    /// The checks of the peer's other addresses, each with the finding that follows if it has failed.
    pub(super) advertised: Vec<(Check, Finding)>,
    /// Whether the target is an address that a running node advertises.
    pub(super) is_advertised: bool,
    /// The results for full TCP segments.
    pub(super) segments: Vec<Check>,
    /// Why this node has no watch.
    pub(super) watch: Option<Check>,
    pub(super) calls: CallFacts,
}

/// This node in the state of the peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Listed {
    As(State),
    /// Listed with another address.
    Elsewhere(SocketAddr),
    No,
}

#[derive(Debug)]
pub(super) struct Pinged {
    pub(super) seq: u32,
    pub(super) sent: Time,
    pub(super) full: bool,
    pub(super) rtt: Option<Duration>,
}

/// A member that was asked to ping the peer.
#[derive(Debug)]
pub(super) struct Helper {
    pub(super) seq: u32,
    pub(super) node: Arc<Node>,
    /// Whether the peer responded to the helper; `None` until the helper reports.
    pub(super) answered: Option<bool>,
}

#[derive(Debug)]
pub(super) struct Try {
    pub(super) id: ExchangeId,
    pub(super) ask: Ask,
    pub(super) begun: Time,
    pub(super) connected: Option<Duration>,
    pub(super) end: Option<(Duration, Result<(), ExchangeError>)>,
}

/// How an exchange differs from an ordinary ping over TCP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ask {
    Ordinary,
    Anyone,
    Unlabelled,
    /// It asks for the peer's state.
    Members,
}

impl Try {
    pub(super) fn error(&self) -> Option<&ExchangeError> {
        self.end.as_ref().and_then(|(_, end)| end.as_ref().err())
    }
}

impl Listed {
    pub(super) fn is_member(self) -> bool {
        matches!(self, Self::As(state) if state.is_live())
    }
}

/// The result of the TCP exchanges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Talk {
    /// The ping was answered.
    Understood,
    /// There is no connection; true if it was refused.
    NoConnection { refused: bool },
    /// The connection was established, but there was no response.
    Silent,
    /// The peer reacted in a way that shows this problem.
    Wrong(Finding),
}

impl Facts {
    pub(super) fn diagnose(self, target: Target, member: Option<Member>, took: Duration) -> Diagnosis {
        let talk = self.talk();
        let mut checks = vec![
            self.check_send(),
            self.check_tcp_out(took),
            self.check_talk(talk),
            self.check_tcp_in(),
            self.check_udp(talk, false),
            self.check_udp(talk, true),
            self.check_udp_in(),
            self.check_helpers(),
            self.check_version(),
            self.check_listed(),
        ];
        checks.extend(self.advertised.iter().map(|(check, _)| check.clone()));
        checks.extend(self.check_advertised_target(target.addr));
        checks.extend(self.segments.clone());
        checks.extend(self.watch.clone());
        checks.extend(self.calls.checks().into_iter().map(|(check, _)| check));
        Diagnosis { findings: self.findings(talk, target.name.is_some()), target, member, took, checks }
    }

    /// For the pings of one size: the number answered, the number sent, and the shortest round trip.
    fn count(&self, full: bool) -> (usize, usize, Option<Duration>) {
        let pings = || self.pings.iter().filter(move |ping| ping.full == full);
        let answered = pings().filter(|ping| ping.rtt.is_some()).count();
        (answered, pings().count(), pings().filter_map(|ping: &Pinged| ping.rtt).min())
    }

    /// The shortest time of a small ping or of a TCP handshake; zero without either.
    pub(super) fn round_trip(&self) -> Duration {
        let handshakes = self.tries.iter().filter_map(|tried| tried.connected);
        handshakes.chain(self.count(false).2).min().unwrap_or_default()
    }

    pub(super) fn has_all_acks(&self) -> bool {
        self.pings.iter().all(|ping| ping.rtt.is_some())
    }

    fn has_ack(&self) -> bool {
        self.pings.iter().any(|ping| ping.rtt.is_some())
    }

    /// The first exchange that was answered.
    fn answered(&self) -> Option<&Try> {
        self.tries.iter().find(|tried| matches!(tried.end, Some((_, Ok(())))))
    }

    /// Whether the peer has answered an ordinary TCP ping.
    pub(super) fn is_understood(&self) -> bool {
        self.talk() == Talk::Understood
    }

    fn talk(&self) -> Talk {
        if let Some(tried) = self.answered() {
            return match tried.ask {
                Ask::Ordinary | Ask::Members => Talk::Understood,
                Ask::Anyone => Talk::Wrong(Finding::OtherName),
                Ask::Unlabelled => Talk::Wrong(Finding::LabelMismatch),
            };
        }
        let connected = self.tries.first().is_some_and(|tried| tried.connected.is_some());
        let silent = if connected { Talk::Silent } else { Talk::NoConnection { refused: false } };
        let Some(error) = self.error() else { return silent };
        match error {
            ExchangeError::Connect(broken) => Talk::NoConnection { refused: broken.is_refusal() },
            ExchangeError::Closed | ExchangeError::Reset(_) => {
                // A node that responds over UDP has this pool, so another program accepted the connection.
                Talk::Wrong(if self.has_ack() { Finding::NotMemberlist } else { Finding::OtherPool })
            }
            ExchangeError::Refused(Refused::NoKey | Refused::Padding) if self.has_generated_key => {
                Talk::Wrong(Finding::KeysMissingHere)
            }
            ExchangeError::Refused(why) => Talk::Wrong(unreadable(*why)),
            ExchangeError::RemoteError(text) => Talk::Wrong(refusal(text)),
            ExchangeError::ConnectTimeout => Talk::NoConnection { refused: false },
            ExchangeError::Timeout | ExchangeError::Dropped => silent,
            // No memberlist node responds to a ping like this.
            _ => Talk::Wrong(Finding::NotMemberlist),
        }
    }

    /// Why there is no response. A later exchange says more than the first only if the peer reacted.
    fn error(&self) -> Option<&ExchangeError> {
        let reason = self.tries.iter().filter_map(Try::error).find(|error| error.is_contact());
        reason.or_else(|| self.tries.first().and_then(Try::error))
    }

    fn findings(&self, talk: Talk, is_named: bool) -> Vec<Finding> {
        if self.address_lost {
            // This explains all other failures.
            return vec![Finding::AddressLost];
        }
        let mut findings = Vec::new();
        if let Talk::Wrong(wrong) = talk {
            findings.push(wrong);
        }
        if self.unsent.is_some() {
            findings.push(Finding::CannotSend);
        }
        if !self.is_allowed {
            findings.push(Finding::NotAllowed);
        }
        let failed_addrs = self.advertised.iter().filter(|(check, _)| check.result == Failed);
        findings.extend(failed_addrs.map(|(_, finding)| *finding));
        if talk == Talk::Silent {
            findings.push(Finding::TcpSilent);
        }
        if self.segments.iter().any(|check| check.result == Failed) {
            findings.push(Finding::LargeSegmentsLost);
        }
        let ((small, sent, _), (full, _, _)) = (self.count(false), self.count(true));
        if small + full > 0 {
            match (small, full) {
                (_, 0) if small * 2 > sent => findings.push(Finding::LargeDatagramsLost),
                (0, _) if talk == Talk::Wrong(Finding::OtherName) => {}
                // Only the small pings have the name.
                (0, _) if is_named && talk != Talk::Understood => findings.push(Finding::OtherName),
                _ if small < sent || full < sent => findings.push(Finding::UdpLossy),
                _ => {}
            }
            if let Talk::NoConnection { .. } = talk {
                findings.push(Finding::TcpOutBlocked);
            }
        } else if self.unsent.is_none() && self.is_allowed {
            findings.extend(self.of_silence(talk));
        }
        if self.has_common_version() == Some(false) {
            findings.push(Finding::VersionMismatch);
        }
        if self.listed.is_some_and(|listed| !listed.is_member()) {
            findings.push(Finding::NotListed);
        }
        let failed_calls = self.calls.checks().into_iter().filter(|(check, _)| check.result == Failed);
        findings.extend(failed_calls.map(|(_, finding)| finding));
        if findings.is_empty() && self.is_blocked_for_helpers() {
            findings.push(Finding::UdpBlocked);
        }
        if findings.is_empty() {
            // Any other finding is more urgent, and may be the cause.
            let lacks_watch = self.watch.as_ref().is_some_and(|check| check.result == Failed);
            findings.push(if lacks_watch { Finding::NoWatch } else { Finding::Healthy });
        }
        findings
    }

    /// The findings if no UDP ping was answered.
    fn of_silence(&self, talk: Talk) -> Vec<Finding> {
        let reached = self.is_reached();
        let unheard = self.waits_for_nacks
            && !self.helpers.is_empty()
            && self.helpers.iter().all(|helper| helper.answered.is_none());
        let udp = match self.refused {
            Some(_) => Finding::DatagramsRefused,
            None if self.comes_one_way() => Finding::UdpOutBlocked,
            None if unheard => Finding::UdpBlockedHere,
            None => Finding::UdpBlocked,
        };
        match talk {
            // The peer drops datagrams that it can't read, so nothing is known about the path.
            Talk::Wrong(_) => Vec::new(),
            // The peer responds over neither protocol, but the helpers do: its process hangs.
            Talk::Silent if !reached && !unheard && !self.comes_one_way() => Vec::new(),
            Talk::Understood | Talk::Silent => vec![udp],
            Talk::NoConnection { .. } if reached || self.comes_one_way() => {
                vec![udp, Finding::TcpOutBlocked]
            }
            Talk::NoConnection { refused: true } => vec![Finding::NotListening],
            Talk::NoConnection { refused: false } if unheard || self.is_isolated => vec![Finding::CutOff],
            Talk::NoConnection { refused: false } => vec![Finding::Unreachable],
        }
    }

    /// Datagrams have arrived from the peer, although the pings were not answered.
    fn comes_one_way(&self) -> bool {
        self.heard_now || self.path == Some(PathState::OneWay)
    }

    fn has_common_version(&self) -> Option<bool> {
        let (own, other) = self.versions?;
        let mut pairs = own.protocols().into_iter().zip(other.protocols());
        Some(pairs.all(|([min, max, speaks], [other_min, other_max, spoken])| {
            (min..=max).contains(&spoken) && (other_min..=other_max).contains(&speaks)
        }))
    }

    fn check_send(&self) -> Check {
        match &self.unsent {
            None => check(CheckKind::Send, Passed, "datagrams are sent"),
            Some(why) => failed(CheckKind::Send, format!("datagrams are not sent: {why}"), why),
        }
    }

    fn check_tcp_out(&self, took: Duration) -> Check {
        let kind = CheckKind::TcpOut;
        let connected = self.tries.iter().find_map(|tried| tried.connected);
        match self.tries.first().and_then(Try::error) {
            _ if connected.is_some() => Check { took: connected, ..check(kind, Passed, "connected") },
            Some(ExchangeError::Connect(why)) => failed(kind, format!("no connection: {why}"), why),
            _ => check(kind, Failed, format!("no connection within {}", Span(took))),
        }
    }

    fn check_talk(&self, talk: Talk) -> Check {
        let kind = CheckKind::Talk;
        let took = self.answered().and_then(|tried| Some(tried.end.as_ref()?.0));
        let detail = match talk {
            Talk::Understood => return Check { took, ..check(kind, Passed, "a ping was answered") },
            Talk::NoConnection { .. } => return check(kind, Unknown, "there is no connection"),
            Talk::Silent => "connected, but there was no answer".to_owned(),
            Talk::Wrong(Finding::OtherName) => "a ping was answered, but not to the member's name".to_owned(),
            Talk::Wrong(Finding::LabelMismatch) => {
                "a ping was answered, but only without the label".to_owned()
            }
            Talk::Wrong(_) => {
                let detail = self.error().map(ToString::to_string).unwrap_or_default();
                format!("a ping was not answered: {detail}")
            }
        };
        Check { took, ..check(kind, Failed, detail) }
    }

    fn check_tcp_in(&self) -> Check {
        let kind = CheckKind::TcpIn;
        match self.accepted {
            Some(ago) => check(kind, Passed, format!("it last connected {} ago", Span(ago))),
            None => check(kind, Unknown, "no connection has come lately; a peer cannot be asked for one"),
        }
    }

    fn check_udp(&self, talk: Talk, full: bool) -> Check {
        let kind = if full { CheckKind::UdpFull } else { CheckKind::Udp };
        let (answered, sent, took) = self.count(full);
        let size = if full { format!(" of {} bytes", self.full_size) } else { String::new() };
        let result = match (answered, talk) {
            _ if answered == sent && sent > 0 => Passed,
            // The peer drops what it cannot read, or what is not for it.
            (0, Talk::Wrong(_)) => Unknown,
            (0, _) if !self.is_allowed || self.unsent.is_some() => Unknown,
            (0, _) if full && self.count(false).0 == 0 => Unknown,
            _ => Failed,
        };
        Check { took, ..check(kind, result, format!("{answered} of {sent} pings{size} were answered")) }
    }

    fn check_udp_in(&self) -> Check {
        let (result, detail) = match (self.refused, self.heard) {
            (Some(why), _) => (Failed, format!("a datagram arrived and was refused: {why}")),
            _ if self.has_ack() => (Passed, "its responses arrived".to_owned()),
            _ if self.heard_now => (Passed, "datagrams arrived, but no responses".to_owned()),
            (None, Some(ago)) => {
                (Unknown, format!("none arrived during the check; the last one arrived {} ago", Span(ago)))
            }
            (None, None) => (Unknown, "none has ever arrived; a peer cannot be asked for one".to_owned()),
        };
        check(CheckKind::UdpIn, result, detail)
    }

    fn check_helpers(&self) -> Check {
        let kind = CheckKind::Helpers;
        if self.helpers.is_empty() {
            let detail = if self.is_known {
                "there is no other member to ask"
            } else {
                "other members are not asked to ping a non-member"
            };
            return check(kind, Unknown, detail);
        }
        let describe = |(answered, what)| {
            let those = self.helpers.iter().filter(|helper| helper.answered == answered);
            let names: Vec<_> = those.map(|helper| helper.node.name.to_string()).collect();
            (!names.is_empty()).then(|| format!("{} {what}", names.join(", ")))
        };
        let parts = [(Some(true), "got an answer"), (Some(false), "got none"), (None, "did not respond")];
        let result = match self.is_reached() {
            true => Passed,
            false if self.is_blocked_for_helpers() => Failed,
            // If the peer answers this node, the helpers may be the ones in trouble.
            false if self.waits_for_nacks && !self.has_ack() => Failed,
            false => Unknown,
        };
        let mut detail = parts.into_iter().filter_map(describe).collect::<Vec<_>>().join("; ");
        if self.is_blocked_for_helpers() {
            detail += "; it answers this node, so look for a firewall rule about the other members, or for stale NAT \
                       entries on its host (conntrack -D -p udp)";
        }
        check(kind, result, detail)
    }

    /// The peer answers a command's pings, but not those of the members. Any other node trusts its own pings more,
    /// because a helper also reports a failure if it doesn't list the peer.
    fn is_blocked_for_helpers(&self) -> bool {
        let has_failed = |helper: &Helper| helper.answered == Some(false);
        self.is_command && self.has_ack() && !self.is_reached() && self.helpers.iter().any(has_failed)
    }

    fn is_reached(&self) -> bool {
        self.helpers.iter().any(|helper| helper.answered == Some(true))
    }

    /// Other findings say what is blocked, but a wrong address looks like a firewall.
    fn check_advertised_target(&self, target: SocketAddr) -> Option<Check> {
        let is_silent =
            !self.has_ack() && !self.heard_now && matches!(self.talk(), Talk::NoConnection { .. });
        let detail = format!(
            "the peer is running and advertises {target}; if no firewall blocks that, set its advertise_addr \
             (GOSSIP_ADVERTISE) to an address that all members can reach"
        );
        (is_silent && (self.is_reached() || self.is_advertised))
            .then(|| check(CheckKind::Address, Failed, detail))
    }

    fn check_listed(&self) -> Check {
        let kind = CheckKind::Listed;
        match self.listed {
            Some(listed @ Listed::As(state)) => {
                let result = if listed.is_member() { Passed } else { Failed };
                check(kind, result, format!("it lists this node as {state}"))
            }
            Some(Listed::Elsewhere(addr)) => {
                check(kind, Failed, format!("it lists a node of this name at {addr}, not this one"))
            }
            Some(Listed::No) => {
                let own = self.own_addr.map(|addr| format!(", which advertises {addr}")).unwrap_or_default();
                check(kind, Failed, format!("it does not list this node{own}"))
            }
            None if !self.is_known => {
                check(kind, Unknown, "it is not a member, so it need not list this node")
            }
            None => check(kind, Unknown, "its member list was not requested, or did not arrive"),
        }
    }

    fn check_version(&self) -> Check {
        let kind = CheckKind::Version;
        let Some((own, other)) = self.versions else {
            return check(kind, Unknown, "it is not a member, so its versions are unknown");
        };
        let detail = format!(
            "it speaks {} and understands {} to {}, this node speaks {} and understands {} to {}",
            other.pcur, other.pmin, other.pmax, own.pcur, own.pmin, own.pmax
        );
        check(kind, if self.has_common_version() == Some(true) { Passed } else { Failed }, detail)
    }
}

pub(super) fn check(kind: CheckKind, result: CheckResult, detail: impl Into<String>) -> Check {
    Check { kind, result, took: None, os_errno: None, detail: detail.into() }
}

fn failed(kind: CheckKind, detail: String, why: &Broken) -> Check {
    Check { os_errno: why.os_error, ..check(kind, Failed, detail) }
}

/// The finding if a response could not be read.
fn unreadable(why: Refused) -> Finding {
    match why {
        Refused::NoKey | Refused::Padding => Finding::KeyMismatch,
        Refused::Encrypted => Finding::KeysMissingHere,
        Refused::NotEncrypted => Finding::KeysMissingThere,
        _ => Finding::NotMemberlist,
    }
}

/// The finding if the peer refused with this text. memberlist has a fixed sentence for each reason.
fn refusal(text: &str) -> Finding {
    let says = |why: Refused| why.reply().is_some_and(|reply| text.contains(&reply));
    if says(Refused::NoKey) {
        Finding::KeyMismatch
    } else if says(Refused::NotEncrypted) {
        Finding::KeysMissingHere
    } else if says(Refused::Encrypted) {
        Finding::KeysMissingThere
    } else {
        Finding::NotMemberlist
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_errors_of_memberlist_are_recognised() {
        let says = |why: Refused| refusal(&why.reply().unwrap());

        assert_eq!(says(Refused::NoKey), Finding::KeyMismatch);
        assert_eq!(says(Refused::NotEncrypted), Finding::KeysMissingHere);
        assert_eq!(says(Refused::Encrypted), Finding::KeysMissingThere);
        assert_eq!(refusal("something else"), Finding::NotMemberlist);
    }
}
