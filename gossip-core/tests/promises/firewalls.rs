//! Firewalls that drop UDP for a long time. Tunnels make up for them, so they excuse no broken promise, and only the
//! delays of `design/TUNNELS.md`. The choices come from a generator of their own, and don't change the rest of a seed.

use std::time::Duration;

use gossip_core::Time;
use gossip_core::internal::base::rng::Rng;
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate, RuleGuard};

use crate::manual::secs;
use crate::mix::pick;
use crate::network::{Scope, Trouble};
use crate::run::Run;

/// The share of seeds with a firewall, and of those in which some or all hosts run a version without tunnels.
const FIREWALLS: f64 = 0.15;
const WITHOUT_TUNNELS: f64 = 0.25;

#[derive(Default)]
pub struct Firewall {
    /// From when it drops datagrams. It is `None` in most seeds.
    since: Option<Time>,
    guard: Option<RuleGuard>,
    /// So few descriptors that the tunnels have to take turns.
    is_scarce: bool,
    /// UDP still passes between some hosts.
    is_for_some: bool,
    /// No host runs an older version, whatever the seed would choose.
    pub all_have_tunnels: bool,
}

#[derive(Debug, Clone, Copy)]
enum Direction {
    Arriving,
    Leaving,
    Both,
    /// UDP passes among the hosts on each side.
    Across,
}

fn generator(seed: u64, purpose: u64) -> Rng {
    Rng::from_seed(Rng::from_seed(seed).child_seed() ^ purpose)
}

/// Gives some seeds a firewall.
pub fn plan_sometimes(run: &mut Run) {
    if run.mix.churn.is_none() && generator(run.findings.seed, 1).chance(FIREWALLS) {
        plan(run);
    }
}

/// Call it before the first host is installed.
pub fn plan(run: &mut Run) {
    let rng = &mut generator(run.findings.seed, 2);
    // The episodes take about this long.
    let length = secs(10) + run.mix.gap * run.mix.episodes.len() as u32 / 2;
    let direction = pick(
        &[Direction::Both, Direction::Both, Direction::Arriving, Direction::Leaving, Direction::Across],
        rng,
    );
    let every = pick(&[1, 1, 2, 3, 1000], rng);
    let begin = if rng.chance(0.6) { Duration::ZERO } else { rng.up_to(length) };
    let end = rng.chance(0.3).then(|| begin + secs(5) + rng.up_to(length));
    let (since, is_scarce) = (Some(run.now() + begin), rng.chance(0.15));
    run.network.firewall =
        Firewall { since, guard: None, is_scarce, is_for_some: every > 1, all_have_tunnels: true };
    let rule = move |packet: &Packet<'_>| {
        let is_behind = |host: HostId| host.index() % every == 1 % every;
        let is_dropped = match direction {
            Direction::Arriving => is_behind(packet.to),
            Direction::Leaving => is_behind(packet.from),
            Direction::Both => is_behind(packet.to) || is_behind(packet.from),
            Direction::Across => is_behind(packet.to) != is_behind(packet.from),
        };
        // Processes on one computer reach each other over loopback.
        let is_dropped = is_dropped && packet.carrier == Carrier::Datagram && packet.from != packet.to;
        if is_dropped { PacketFate::Drop } else { PacketFate::Pass }
    };
    run.after(begin, move |run| {
        run.step(|_| format!("a firewall drops UDP: {direction:?}, at one host in {every}"));
        run.network.firewall.guard = Some(run.world.rule(rule));
        if !begin.is_zero() {
            let_nodes_notice(run);
        }
    });
    if let Some(end) = end {
        run.after(end, |run| {
            run.step(|_| "the firewall lets UDP pass".to_owned());
            run.network.firewall.guard = None;
        });
    }
}

/// TUNNELS.md, rule 1: the nodes notice a new firewall with their probes, which need TCP.
fn let_nodes_notice(run: &mut Run) {
    let (begun, time) = (run.now(), run.limits.firewall_noticed);
    run.network.begin(Trouble::NoDatagrams, Scope::All, begun, begun + time);
    run.after(time, move |run| {
        let hosts: Vec<_> = run.hosts.iter().map(|host| host.id).collect();
        if let Some(healed) = run.network.end_of_cuts(&hosts).filter(|end| *end > begun) {
            run.network.begin(
                Trouble::NoDatagrams,
                Scope::All,
                run.now(),
                healed + run.limits.reunion + time,
            );
        }
    });
}

/// Decides which version a new host runs. Older versions have other rules for members without UDP, and those need tests too.
pub fn equip(run: &mut Run, host: HostId) {
    let rng = &mut generator(run.findings.seed, 3);
    let (has_older, every) = (rng.chance(WITHOUT_TUNNELS), pick(&[1, 1, 2], rng));
    if !run.network.firewall.all_have_tunnels {
        run.world.set_tunnels(host, !has_older || !host.index().is_multiple_of(every));
    } else if run.network.firewall.is_scarce {
        run.world.set_descriptors(host, 64);
    }
}

impl Firewall {
    /// Whether the members can't tell that a new host needs tunnels, so that it has to find that out itself.
    pub fn surprises_new_nodes(&self) -> bool {
        self.guard.is_some() && self.is_for_some
    }

    /// Whether a datagram may have needed a tunnel by `now`.
    pub fn has_begun(&self, now: Time) -> bool {
        self.since.is_some_and(|since| since <= now)
    }
}
