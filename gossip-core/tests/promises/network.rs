//! Which hosts were in trouble, and when. An exemption applies only to the hosts that the trouble concerns.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use gossip_core::Time;
use gossip_core::internal::base::rng::Rng;
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate, Rule};

use crate::firewalls::Firewall;
use crate::manual::secs;

/// When a packet was lost, between which hosts, and how it travelled.
type LostPacket = (Time, [HostId; 2], Carrier);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// Nothing passes: a partition, an outage or a suspended process.
    Cut,
    /// Too little passes for a conversation: only one direction works, or a third of the packets is lost.
    Broken,
    /// UDP is blocked, or long datagrams are dropped. TCP works.
    NoDatagrams,
}

#[derive(Debug, Clone)]
pub enum Scope {
    All,
    /// The links of one host.
    Host(HostId),
    /// The links between two groups.
    Between(Vec<HostId>, Vec<HostId>),
}

struct Period {
    trouble: Trouble,
    scope: Scope,
    begin: Time,
    end: Time,
}

#[derive(Default)]
pub struct Network {
    /// How long it takes until a lost datagram is repeated or made up for: a second with the preset `lan`.
    pub datagram_delay: Duration,
    pub firewall: Firewall,
    periods: Vec<Period>,
    /// The packets that light loss has hit, in order of time, with their two hosts.
    losses: Arc<Mutex<Vec<LostPacket>>>,
}

impl Scope {
    /// Whether it includes a link between two of the hosts.
    fn separates(&self, hosts: &[HostId]) -> bool {
        match self {
            Self::Between(one, other) => {
                [one, other].iter().all(|side| hosts.iter().any(|host| side.contains(host)))
            }
            _ => self.touches(hosts),
        }
    }

    /// Whether it includes any link of the hosts.
    fn touches(&self, hosts: &[HostId]) -> bool {
        match self {
            Self::All => true,
            Self::Host(host) => hosts.contains(host),
            Self::Between(one, other) => hosts.iter().any(|host| one.contains(host) || other.contains(host)),
        }
    }
}

impl Network {
    pub fn begin(&mut self, trouble: Trouble, scope: Scope, begin: Time, end: Time) {
        self.periods.push(Period { trouble, scope, begin, end });
    }

    /// A rule that loses a few packets in a hundred, and records them.
    pub fn light_loss(&self, share: f64, mut rng: Rng) -> impl Rule + 'static {
        self.losing(move |_| rng.chance(share))
    }

    /// A rule that loses the chosen packets, and records them as light loss.
    pub fn losing(
        &self,
        mut is_lost: impl FnMut(&Packet<'_>) -> bool + Send + 'static,
    ) -> impl Rule + 'static {
        let losses = Arc::clone(&self.losses);
        move |packet: &Packet<'_>| {
            if !is_lost(packet) {
                return PacketFate::Pass;
            }
            losses.lock().unwrap().push((packet.sent, [packet.from, packet.to], packet.carrier));
            PacketFate::Drop
        }
    }

    fn cuts(&self) -> impl Iterator<Item = &Period> {
        self.periods.iter().filter(|period| period.trouble != Trouble::NoDatagrams)
    }

    /// The end of the last trouble, which may lie in the future.
    pub fn end_of_troubles(&self) -> Time {
        self.periods.iter().map(|period| period.end).max().unwrap_or_default()
    }

    /// When the latest trouble of these hosts began.
    pub fn latest_begin(&self, hosts: &[HostId]) -> Option<Time> {
        self.periods.iter().filter(|period| period.scope.touches(hosts)).map(|period| period.begin).max()
    }

    /// The end of the last cut between two of the hosts, which may lie in the future.
    pub fn end_of_cuts(&self, hosts: &[HostId]) -> Option<Time> {
        self.cuts().filter(|period| period.scope.separates(hosts)).map(|period| period.end).max()
    }

    /// Whether two of the hosts couldn't reach each other at some time since `since`.
    pub fn is_cut(&self, hosts: &[HostId], since: Time) -> bool {
        self.end_of_cuts(hosts) >= Some(since)
    }

    /// Whether nothing has passed between two hosts from `since` until `now`.
    pub fn is_cut_throughout(&self, hosts: &[HostId], since: Time, now: Time) -> bool {
        self.periods.iter().any(|period| {
            period.trouble == Trouble::Cut
                && period.begin <= since
                && now < period.end
                && period.scope.separates(hosts)
        })
    }

    /// Whether two hosts could have no conversation from `since` until `now`, because of one cut or several.
    pub fn is_broken_throughout(&self, hosts: &[HostId], since: Time, now: Time) -> bool {
        // The periods are in the order of their beginnings.
        let cuts = self.cuts().filter(|period| period.scope.separates(hosts));
        cuts.fold(since, |end, period| if period.begin <= end { end.max(period.end) } else { end }) > now
    }

    /// The total length of the cuts between two of the hosts that reach into the time since `since`.
    pub fn length_of_cuts(&self, hosts: &[HostId], since: Time, now: Time) -> Duration {
        let cuts = self.cuts().filter(|period| period.end >= since && period.scope.separates(hosts));
        cuts.map(|period| period.end.min(now).since(period.begin)).sum()
    }

    /// Whether all trouble between two of the hosts since `since` was shorter than `limit` together.
    pub fn is_brief(&self, hosts: &[HostId], since: Time, limit: Duration) -> bool {
        let periods =
            self.periods.iter().filter(|period| period.end >= since && period.scope.separates(hosts));
        periods.map(|period| period.end.since(period.begin)).sum::<Duration>() < limit
    }

    pub fn lacks_datagrams(&self, hosts: &[HostId], since: Time) -> bool {
        self.periods.iter().any(|period| {
            period.trouble == Trouble::NoDatagrams && period.end >= since && period.scope.touches(hosts)
        })
    }

    /// Whether one of the hosts had trouble with any other host since `since`.
    pub fn is_troubled(&self, hosts: &[HostId], since: Time) -> bool {
        self.periods.iter().any(|period| period.end >= since && period.scope.touches(hosts))
    }

    /// Whether TCP has had to repeat a packet between these two hosts since `since`.
    pub fn has_lost_on_stream(&self, hosts: &[HostId], since: Time) -> bool {
        self.losses.lock().unwrap().iter().any(|(at, ends, carrier)| {
            *at >= since && *carrier == Carrier::Stream && ends.iter().all(|end| hosts.contains(end))
        })
    }

    /// How long the packets that the hosts have really lost since `since` can delay them. TCP repeats a lost attempt to
    /// connect after 1, 3 and 7 s (RFC 6298). Its packets count only between two of the hosts, unless there is just one.
    /// Datagrams may travel through other members. They count once, however many are lost.
    pub fn delay_by_losses(&self, hosts: &[HostId], since: Time) -> Duration {
        let losses = self.losses.lock().unwrap();
        let recent = &losses[losses.partition_point(|(at, ..)| *at < since)..];
        let is_one_host = hosts.windows(2).all(|pair| pair[0] == pair[1]);
        let hits = recent.iter().filter(|(_, ends, carrier)| {
            let concerned = ends.iter().filter(|end| hosts.contains(end)).count();
            concerned == 2 || concerned == 1 && (is_one_host || *carrier == Carrier::Datagram)
        });
        let on_streams = hits.clone().filter(|(.., carrier)| *carrier == Carrier::Stream).take(3).count();
        secs((1 << on_streams) - 1).max(self.datagram_delay * hits.take(1).count() as u32)
    }
}
