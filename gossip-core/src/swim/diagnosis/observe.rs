//! Records evidence about members, and builds explanations from it.

use std::net::SocketAddr;

use crate::base::time::Time;
use crate::swim::diagnosis::explanation::{Acked, Explanation, PathState, Refutations};
use crate::swim::effect::Way;
use crate::swim::node::State;
use crate::swim::swim::Swim;

/// How many members that suspected this node are remembered.
const REPORTERS_MAX: usize = 8;

impl Swim {
    /// A datagram came from `from`, which may be the address of the member `name`. Returns its state, if it is known.
    pub(in crate::swim) fn heard_from(
        &mut self,
        now: Time,
        name: &[u8],
        from: SocketAddr,
        way: Way,
    ) -> Option<State> {
        let record = self.roster.get_mut(name);
        if record.as_ref().is_none_or(|record| !record.state.is_live()) {
            self.alarms.observations.on_ping(now, name);
        }
        let record = record?;
        if record.node.addr.socket_addr() == from {
            record.note_heard(now, way);
        }
        Some(record.state)
    }

    /// A suspect has refuted.
    pub(in crate::swim) fn refuted_by(&mut self, now: Time, name: &[u8]) {
        if let Some(record) = self.roster.get_mut(name) {
            record.history_mut().count_refutation(now);
        }
    }

    /// This node refuted a suspicion or death that `reporter` reported.
    pub(in crate::swim) fn refuted_to(&mut self, now: Time, reporter: &[u8]) {
        let reporter = self.roster.name(reporter);
        let is_self = reporter == self.name;
        let Some(record) = self.roster.get_mut(self.name.as_bytes()) else { return };
        let history = record.history_mut();
        history.count_refutation(now);
        // The suspicion came with a push/pull, which doesn't say who began it.
        if is_self {
            return;
        }
        history.suspecters.retain(|known| *known != reporter);
        history.suspecters.truncate(REPORTERS_MAX - 1);
        history.suspecters.insert(0, reporter);
    }

    /// Why a member is in its state; `None` if it is unknown, or was removed long ago.
    pub fn explain(&self, now: Time, name: &[u8]) -> Option<Explanation> {
        let known = self.roster.get(name);
        let record = self.roster.last_known(name)?;
        let history = record.history.as_deref();
        let running = self.running_silence(now, name);
        let kept = history.and_then(|history| history.silence.as_ref());
        let ago = |at: Time| (at > Time::ZERO).then(|| now.since(at));
        let suspicion = record.suspicion();
        let past = history.map(|history| &*history.suspecters);
        let refuted = history.map(|history| history.refuted).unwrap_or_default();
        Some(Explanation {
            member: record.member(),
            is_self: record.node.name == self.name,
            since: now.since(record.since),
            heard: ago(record.heard),
            acked: ago(record.acked).map(|ago| Acked { ago, rtt: record.rtt.into() }),
            tunnelled: history
                .filter(|it| it.tunnel_acked > record.acked)
                .and_then(|it| ago(it.tunnel_acked)),
            silence: running.as_ref().or(kept).map(|silence| silence.report(now)),
            accusers: suspicion.map(|suspicion| &*suspicion.suspecters).or(past).unwrap_or_default().to_vec(),
            dead_in: suspicion.map(|suspicion| suspicion.ends().since(now)),
            more_accusers: suspicion
                .map_or(0, |suspicion| suspicion.terms.expected.saturating_sub(suspicion.confirmations())),
            buried_by: history
                .and_then(|history| history.declared_dead_by.clone())
                .filter(|_| record.state == State::Dead),
            death: record.death(),
            refutations: Refutations { count: refuted.0, ago: ago(refuted.1) },
            path: match PathState::to(now, record) {
                PathState::Direct | PathState::Slow if known.is_none() => PathState::Unknown,
                path => path,
            },
            health: self.awareness.score(),
            is_isolated: self.alarms.is_isolated(),
            observer: self.name.clone(),
            calls: Vec::new(),
            calls_fail: false,
            tcp_fails: false,
        })
    }
}
