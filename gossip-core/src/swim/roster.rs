//! The table of all known nodes: a list in random order, and indexes by name and by address.
//!
//! Probes follow the list. So new nodes get random places, and the list is shuffled after each round of
//! probes (SWIM section 4.3).

use std::collections::{HashSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::hint::black_box;
use std::net::SocketAddr;
use std::sync::Arc;

use hashbrown::HashTable;

use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::swim::boot_ids::BootIds;
use crate::swim::diagnosis::evidence::{Death, ProbeEnd, Rtt, SuspicionHistory};
use crate::swim::effect::Way;
use crate::swim::node::{Member, Node, State};
use crate::swim::suspicions::timeout::Suspicion;
use crate::swim::topics::KnownTopics;
use crate::wire::message::feature;

/// Removed members that can still be explained.
const GONE_MAX: usize = 512;

/// Nodes are scattered in memory. They are prefetched in groups of this size, so that their cache misses overlap.
pub(crate) const GROUP: usize = 32;

/// All that this node knows about one node.
#[derive(Debug)]
pub struct Record {
    /// Its name, address, metadata and versions.
    pub node: Arc<Node>,
    /// The highest incarnation that this node has accepted.
    pub incarnation: u32,
    /// Its [`feature`] bits; 0 for none or unknown.
    pub features: u8,
    /// The random number of its start; 0 if the announcement of this incarnation came without one.
    pub boot_id: u64,
    /// `None` unless this process is known to have announced topics.
    pub(crate) topics: Option<Box<KnownTopics>>,
    /// Whether it is alive, suspect or dead, or has left.
    pub state: State,
    /// When it entered that state.
    pub since: Time,
    /// When its last datagram came over UDP; [`Time::ZERO`] is never.
    pub(super) heard: Time,
    /// When it last acknowledged a probe itself over UDP; [`Time::ZERO`] is never.
    pub(super) acked: Time,
    pub(super) rtt: Rtt,
    /// Set if it was ever silent, suspected or restarted.
    pub(super) history: Option<Box<SuspicionHistory>>,
}

impl Record {
    /// The record of a node that has been alive since `since`.
    pub fn alive(node: Arc<Node>, incarnation: u32, since: Time) -> Self {
        Self {
            node,
            incarnation,
            features: 0,
            boot_id: 0,
            topics: None,
            state: State::Alive,
            since,
            heard: Time::ZERO,
            acked: Time::ZERO,
            rtt: Rtt::default(),
            history: None,
        }
    }

    /// Whether it is known to relay broadcasts.
    pub fn relays(&self) -> bool {
        self.features & feature::RELAY != 0
    }

    /// Whether it is known to take part in comparisons of broadcasts.
    pub fn compares_broadcasts(&self) -> bool {
        self.features & feature::BROADCAST_SYNC != 0
    }

    /// Whether it is known to take part in the shared map.
    pub fn has_map(&self) -> bool {
        self.features & feature::MAP != 0
    }

    /// Whether it is known to exchange rolls.
    pub(crate) fn keeps_rolls(&self) -> bool {
        self.features & feature::ROLL != 0
    }

    /// Whether it is known to have a map file, and so belongs on the roll. A command never does.
    pub(crate) fn has_file(&self) -> bool {
        self.features & (feature::FILE | feature::COMMAND) == feature::FILE
    }

    /// Whether it is known to be a command with `--app`.
    pub(crate) fn is_command(&self) -> bool {
        self.features & feature::COMMAND != 0
    }

    /// Its boot id, or the last one known while Go nodes pass on its announcement without one.
    pub fn last_boot_id(&self) -> u64 {
        self.boot_ids().last()
    }

    pub(super) fn boot_ids(&self) -> BootIds {
        self.history.as_ref().map(|history| history.boot_ids).unwrap_or_default().followed_by(self.boot_id)
    }

    /// Whether it runs this library, but its latest announcement came through a Go node.
    pub(crate) fn is_stripped(&self) -> bool {
        self.boot_id == 0 && self.last_boot_id() != 0
    }

    /// Whether it is known to run this library.
    pub fn runs_this_library(&self) -> bool {
        self.features != 0 || self.boot_id != 0
    }

    /// The running suspicion of the node.
    pub fn suspicion(&self) -> Option<&Suspicion> {
        self.history.as_ref()?.suspicion.as_ref()
    }

    /// Whether this node's own probes have failed since it is suspected.
    pub(super) fn is_silent(&self) -> bool {
        let silence = self.history.as_ref().and_then(|history| history.silence.as_ref());
        self.state == State::Suspect
            && silence.is_some_and(|silence| {
                silence.end == ProbeEnd::Silent && silence.ended >= self.since && silence.sent > self.acked
            })
    }

    /// Whether it is a suspect that this node has neither probed nor found silent since the suspicion began.
    pub(super) fn awaits_probe(&self) -> bool {
        let probed = || self.history.as_ref().and_then(|history| history.probed_as_suspect);
        self.state == State::Suspect && !self.is_silent() && probed().is_none_or(|at| at < self.since)
    }

    /// Whether it has responded to this node's last probe only over TCP.
    pub(super) fn lacks_udp(&self) -> bool {
        let silence = self.history.as_ref().and_then(|history| history.silence.as_ref());
        silence.is_some_and(|silence| silence.end == ProbeEnd::Stream && silence.sent > self.acked)
    }

    /// Whether it has responded to this node's last probe, but only over TCP or through another member.
    pub(super) fn has_missed_udp(&self) -> bool {
        let silence = self.history.as_ref().and_then(|history| history.silence.as_ref());
        silence.filter(|silence| silence.sent > self.acked).is_some_and(|silence| match silence.end {
            ProbeEnd::Stream => true,
            ProbeEnd::Relayed(_) => !silence.helpers.is_tunnelled,
            _ => false,
        })
    }

    /// How its death was established, if it is dead.
    pub(crate) fn death(&self) -> Option<Death> {
        let death = self.history.as_ref().map(|history| history.death);
        (self.state == State::Dead).then(|| death.unwrap_or_default())
    }

    /// When its latest suspicion began; [`Time::ZERO`] if there was none.
    pub(crate) fn last_suspected(&self) -> Time {
        self.history.as_ref().map_or(Time::ZERO, |history| history.suspected)
    }

    pub(super) fn note_heard(&mut self, now: Time, way: Way) {
        match way {
            Way::Udp => self.heard = now,
            Way::Tunnel => self.history_mut().tunnel_heard = now,
        }
    }

    /// When its last ping or ack came, over UDP or through a tunnel.
    pub(crate) fn last_heard(&self) -> Time {
        self.history.as_ref().map_or(self.heard, |history| history.tunnel_heard.max(self.heard))
    }

    /// When it last acknowledged a probe, over UDP or through a tunnel.
    pub(crate) fn last_acked(&self) -> Time {
        self.history.as_ref().map_or(self.acked, |history| history.tunnel_acked.max(self.acked))
    }

    pub(super) fn history_mut(&mut self) -> &mut SuspicionHistory {
        self.history.get_or_insert_default()
    }

    /// A copy for the application.
    pub fn member(&self) -> Member {
        Member { node: Arc::clone(&self.node), state: self.state, incarnation: self.incarnation }
    }
}

/// The records of all known nodes, indexed by name and by address.
#[derive(Debug)]
pub struct Roster {
    list: Vec<Record>,
    /// Positions in `list` by the hash of the name.
    index: HashTable<u32>,
    /// Positions by the hash of the address. An address leads to one record, that of the node that answered there last.
    addrs: HashTable<u32>,
    /// Secret, so that an attacker cannot choose names with equal hashes.
    salt: u64,
    /// Removed members, the latest last.
    gone: VecDeque<Record>,
}

impl Roster {
    /// An empty roster. `rng` supplies the salt of its hash tables.
    pub fn new(rng: &mut Rng) -> Self {
        let index = HashTable::new();
        let addrs = HashTable::new();
        Self { list: Vec::new(), index, addrs, salt: rng.child_seed(), gone: VecDeque::new() }
    }

    /// The record with this name.
    pub fn get(&self, name: &[u8]) -> Option<&Record> {
        self.position(name).and_then(|position| self.list.get(position))
    }

    /// The record with this name, for a change.
    pub fn get_mut(&mut self, name: &[u8]) -> Option<&mut Record> {
        self.position(name).and_then(|position| self.list.get_mut(position))
    }

    /// The live member at an address.
    pub(crate) fn live_at(&self, addr: SocketAddr) -> Option<&Record> {
        self.last_at(addr).filter(|record| record.state.is_live())
    }

    /// The node that answered at an address last, even if it is dead.
    pub(crate) fn last_at(&self, addr: SocketAddr) -> Option<&Record> {
        let position =
            self.addrs.find(hash(self.salt, addr), |&other| addr_at(&self.list, other) == Some(addr))?;
        self.list.get(*position as usize)
    }

    /// Replaces the data of a known node, which has answered at the address in `node`.
    pub(super) fn relocate(&mut self, node: Arc<Node>) {
        let Some(position) = self.position(node.name.as_bytes()) else { return };
        self.release_addr(position);
        self.list.get_mut(position).into_iter().for_each(|record| record.node = Arc::clone(&node));
        self.claim_addr(position, true);
    }

    /// The record of a node, even if it was removed recently.
    pub(crate) fn last_known(&self, name: &[u8]) -> Option<&Record> {
        self.get(name).or_else(|| self.gone.iter().rfind(|record| record.node.name.as_bytes() == name))
    }

    pub(super) fn last_known_mut(&mut self, name: &[u8]) -> Option<&mut Record> {
        match self.position(name) {
            Some(position) => self.list.get_mut(position),
            None => self.gone.iter_mut().rfind(|record| record.node.name.as_bytes() == name),
        }
    }

    /// The last known record of each name, including members that were removed.
    pub(crate) fn iter_with_gone(&self) -> impl Iterator<Item = &Record> {
        self.iter().chain(self.gone.iter().filter(|gone| self.get(gone.node.name.as_bytes()).is_none()))
    }

    /// Keeps the records of members that were removed.
    pub(super) fn remember_gone(&mut self, removed: Vec<Record>) {
        let names: HashSet<_> = removed.iter().map(|record| record.node.name.clone()).collect();
        self.gone.retain(|gone| !names.contains(&gone.node.name));
        self.gone.extend(removed);
        let surplus = self.gone.len().saturating_sub(GONE_MAX);
        self.gone.drain(..surplus);
    }

    /// The name of a known node, which is cheap to clone, or a new one.
    pub fn name(&self, name: &[u8]) -> NodeName {
        self.get(name).map_or_else(|| name.into(), |record| record.node.name.clone())
    }

    /// A hash of a name, for which a peer can't find collisions.
    pub(super) fn hash_of(&self, name: &[u8]) -> u64 {
        hash(self.salt, name)
    }

    /// The record at a position in the list.
    pub fn at(&self, position: usize) -> Option<&Record> {
        self.list.get(position)
    }

    /// All known nodes, dead ones included. Go: `estNumNodes`.
    pub(crate) fn len(&self) -> usize {
        self.list.len()
    }

    /// All records, in the order of the list.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Record> {
        self.list.iter()
    }

    /// Like [`iter`](Self::iter), but faster for a caller that reads or clones each node.
    pub(crate) fn iter_prefetched(&self) -> impl Iterator<Item = &Record> {
        self.list.chunks(GROUP).inspect(|group| touch(group.iter().map(|record| &record.node))).flatten()
    }

    /// Makes the next lookups of up to [`GROUP`] names faster.
    pub(crate) fn prefetch<'a>(&self, mut names: impl Iterator<Item = &'a [u8]>) {
        let hashes = [(); GROUP].map(|()| names.next().map(|name| hash(self.salt, name)));
        let positions = hashes.map(|hash| self.index.iter_hash(hash?).next().copied());
        let nodes = positions.map(|position| Some(&self.list.get(position? as usize)?.node));
        touch(nodes.into_iter().flatten());
    }

    /// Adds an unknown node at a random place of the list.
    pub fn insert(&mut self, record: Record, rng: &mut Rng) {
        debug_assert!(self.get(record.node.name.as_bytes()).is_none(), "names are unique");
        let last = self.list.len();
        if last == self.list.capacity() {
            // By an eighth, not by half: the list is a large part of the memory for each member.
            self.list.reserve_exact(last / 8 + 8);
        }
        let place = rng.below(last + 1);
        // The record at that place moves to the end.
        let had_addr = self.release_addr(place);
        if let Ok(entry) =
            self.index.find_entry(name_hash(self.salt, &self.list, place as u32), |&at| at as usize == place)
        {
            entry.remove();
        }
        self.list.push(record);
        self.list.swap(place, last);
        if place != last {
            self.enter(last);
        }
        if had_addr {
            self.claim_addr(last, true);
        }
        self.enter(place);
        self.claim_addr(place, true);
    }

    /// Adds records of new names, with random places for all.
    pub fn extend(&mut self, records: Vec<Record>, rng: &mut Rng) {
        self.list.reserve_exact(records.len());
        self.list.extend(records);
        self.reap_and_shuffle(|_| true, rng);
    }

    /// Removes the records for which `keep` is false, and shuffles the rest. Returns what was removed.
    pub fn reap_and_shuffle(&mut self, keep: impl Fn(&Record) -> bool, rng: &mut Rng) -> Vec<Record> {
        let removed = self.list.extract_if(.., |record| !keep(record)).collect();
        rng.shuffle(&mut self.list);
        self.index.clear();
        self.index.reserve(self.list.len(), |_| 0);
        self.addrs.clear();
        self.addrs.reserve(self.list.len(), |_| 0);
        for position in 0..self.list.len() {
            self.enter(position);
            self.claim_addr(position, false);
        }
        removed
    }

    /// Up to `count` random nodes for whose records `eligible` holds. Go: `kRandomNodes`. In large tables it draws
    /// at random, at most three times the number of records.
    pub fn pick(&self, count: usize, rng: &mut Rng, eligible: impl Fn(&Record) -> bool) -> Vec<Arc<Node>> {
        let len = self.list.len();
        if count == 0 {
            return Vec::new();
        }
        if len < count.saturating_mul(3) {
            let eligible = self.list.iter().filter(|record| eligible(record));
            let mut all: Vec<_> = eligible.map(|record| Arc::clone(&record.node)).collect();
            rng.shuffle(&mut all);
            all.truncate(count);
            return all;
        }
        let mut picked: Vec<usize> = Vec::with_capacity(count);
        for _ in 0..len.saturating_mul(3) {
            let position = rng.below(len);
            let fits = self.list.get(position).is_some_and(&eligible) && !picked.contains(&position);
            if fits {
                picked.push(position);
                if picked.len() == count {
                    break;
                }
            }
        }
        let picked = picked.into_iter().filter_map(|position| self.list.get(position));
        picked.map(|record| Arc::clone(&record.node)).collect()
    }

    fn position(&self, name: &[u8]) -> Option<usize> {
        let same = |&position: &u32| {
            self.list.get(position as usize).is_some_and(|record| record.node.name.as_bytes() == name)
        };
        self.index.find(hash(self.salt, name), same).map(|&position| position as usize)
    }

    fn enter(&mut self, position: usize) {
        let Self { list, index, salt, .. } = self;
        let rehash = |&position: &u32| name_hash(*salt, list, position);
        let own = name_hash(*salt, list, position as u32);
        index.insert_unique(own, position as u32, rehash);
    }

    /// Indexes a record by its address. Unless it `has_answered`, a record that is more likely to be at that address
    /// keeps the entry.
    fn claim_addr(&mut self, position: usize, has_answered: bool) {
        let Self { list, addrs, salt, .. } = self;
        let position = position as u32;
        let Some(addr) = addr_at(list, position) else { return };
        let rank = |position: u32| {
            let record = list.get(position as usize)?;
            Some((record.state.is_live(), record.state == State::Alive, record.since))
        };
        let rehash = |&other: &u32| addr_at(list, other).map_or(0, |addr| hash(*salt, addr));
        let entry = addrs.entry(hash(*salt, addr), |&other| addr_at(list, other) == Some(addr), rehash);
        let holder = entry.or_insert(position).into_mut();
        if has_answered || rank(position) > rank(*holder) {
            *holder = position;
        }
    }

    /// Removes a record from the index of addresses, and returns whether it was there.
    fn release_addr(&mut self, position: usize) -> bool {
        let Some(addr) = addr_at(&self.list, position as u32) else { return false };
        let entry = self.addrs.find_entry(hash(self.salt, addr), |&other| other as usize == position);
        entry.map(|entry| entry.remove()).is_ok()
    }
}

/// Reads each cache line of the nodes.
fn touch<'a>(nodes: impl Iterator<Item = &'a Arc<Node>>) {
    let read = |node: &Arc<Node>| {
        Arc::strong_count(node) + node.meta.as_bytes().len() + usize::from(node.versions.dcur)
    };
    black_box(nodes.map(read).max());
}

fn addr_at(list: &[Record], position: u32) -> Option<SocketAddr> {
    list.get(position as usize).map(|record| record.node.addr.socket_addr())
}

fn name_hash(salt: u64, list: &[Record], position: u32) -> u64 {
    list.get(position as usize).map_or(0, |record| hash(salt, record.node.name.as_bytes()))
}

fn hash(salt: u64, key: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    (salt, key).hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addr(number: usize) -> SocketAddr {
        ([10, 0, 0, 1], number as u16).into()
    }

    fn record(number: usize) -> Record {
        let node = Node::at(addr(number), format!("n{number}").as_str().into());
        Record::alive(node.into(), 1, Time::ZERO)
    }

    fn roster(count: usize, rng: &mut Rng) -> Roster {
        let mut roster = Roster::new(rng);
        (0..count).for_each(|number| roster.insert(record(number), rng));
        roster
    }

    #[test]
    fn every_inserted_name_is_found_after_any_shuffle() {
        let mut rng = Rng::from_seed(1);
        let mut roster = roster(500, &mut rng);

        roster.reap_and_shuffle(|record| !record.node.name.as_bytes().ends_with(b"7"), &mut rng);

        for number in 0..500 {
            let name = format!("n{number}");
            let found = roster.get(name.as_bytes()).map(|record| record.node.name.to_string());
            assert_eq!(found, (number % 10 != 7).then_some(name));
        }
    }

    #[test]
    fn an_address_leads_to_the_member_that_answered_there_last() {
        let mut rng = Rng::from_seed(3);
        let mut roster = roster(500, &mut rng);
        let name_at = |roster: &Roster, number| Some(roster.live_at(addr(number))?.node.name.to_string());

        roster.relocate(Node::at(addr(1), "n0".into()).into());
        roster.get_mut(b"n1").unwrap().state = State::Suspect;
        roster.get_mut(b"n2").unwrap().state = State::Dead;

        for _ in 0..2 {
            assert_eq!([0, 1, 2].map(|number| name_at(&roster, number)), [None, Some("n0".to_owned()), None]);
            assert!((3..500).all(|number| name_at(&roster, number) == Some(format!("n{number}"))));
            roster.reap_and_shuffle(|_| true, &mut rng);
        }
    }

    #[test]
    fn picks_are_distinct_and_eligible() {
        let mut rng = Rng::from_seed(2);
        for size in [1, 5, 8, 9, 100] {
            let roster = roster(size, &mut rng);

            let picked = roster.pick(3, &mut rng, |record| record.node.name.as_bytes() != b"n0");

            let mut names: Vec<_> = picked.iter().map(|node| node.name.clone()).collect();
            names.sort();
            names.dedup();
            assert_eq!(names.len(), 3.min(size - 1), "of {size}");
            assert!(!names.contains(&"n0".into()));
        }
    }

    #[test]
    fn a_record_and_its_node_fit_the_budget_of_a_member() {
        // The worst case: the record with an eighth of spare capacity, the node in its `Arc` with a short name and 32
        // bytes of metadata, two index entries at their lowest load factor, and the member in the view. The benchmark
        // measures the average, which is lower.
        let record = size_of::<Record>() * 9 / 8;
        let index = 2 * (size_of::<u32>() + 1) * 16 / 7;
        let bytes = record + 16 + size_of::<Node>() + 32 + index + size_of::<Member>();
        assert!(bytes <= 230, "a member costs {bytes} bytes");
    }
}
