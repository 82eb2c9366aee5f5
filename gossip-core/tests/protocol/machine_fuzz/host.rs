//! A driver whose machine, peers and application are controlled by the fuzzer's input.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, SystemTime};

use bytes::Bytes;

use gossip_core::internal::base::addr::Target;
use gossip_core::internal::base::ids::{ExchangeId, TaskId};
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Action, Asks, MapFileAction, Question, Reply};
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::descriptors::USUAL_DESCRIPTORS;
use gossip_core::internal::pool::api::publication::SubscriptionId;
use gossip_core::internal::pool::api::request::RequestId;
use gossip_core::internal::pool::api::roll::StoredRoll;
use gossip_core::internal::pool::api::selection::Progress;
use gossip_core::internal::pool::api::stats::Stats;
use gossip_core::internal::pool::exchange::{Exchange, ExchangeError, Opening, Refusal};
use gossip_core::internal::pool::machine::crashes::{WatchTable, Watcher};
use gossip_core::internal::pool::machine::map_file::{MapFileAnswer, RestoredMap, RollFile, SaveEnd};
use gossip_core::internal::pool::machine::{
    CALL_MEMORY, Descent, DriverTables, Identity, Machine, Setup, StoredMap,
};
use gossip_core::internal::wire::budget::Budget;
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::internal::wire::nonce::Nonces;
use gossip_core::internal::wire::step::{StepAnswer, Token};

/// Longer than anything that a machine waits for.
const LONG: Duration = Duration::from_secs(3600);

/// The port takes the prefix of the pool off.
pub(super) const PREFIX: usize = 2;

/// Datagrams that are remembered, so that the pings in them can be answered.
const SENT_KEPT: usize = 8;

/// No turn needs more steps than this.
const STEPS_MAX: usize = 10_000;

/// A scarce pool has two inbound links, and one tunnel in each direction.
const FEW_DESCRIPTORS: usize = 8;
const LITTLE_MEMORY: usize = 4096;

#[derive(Default)]
pub(super) struct Tables {
    watches: WatchTable,
    /// Whether the program has read all publications, or none.
    pub(super) has_read: bool,
}

impl DriverTables for Tables {
    fn with_watches(&mut self, work: &mut dyn FnMut(&mut WatchTable, Watcher)) {
        work(&mut self.watches, Watcher(0));
    }

    fn progress(&self, _: SubscriptionId) -> Progress {
        if self.has_read { Progress::ENDED } else { Progress::default() }
    }
}

pub(super) struct Host {
    pub(super) machine: Machine,
    pub(super) now: Time,
    pub(super) talks: BTreeMap<ExchangeId, Exchange>,
    /// The peers' ends of links, tunnels and watches, by the id of this node's end.
    pub(super) far_ends: BTreeMap<ExchangeId, Exchange>,
    pub(super) tables: Tables,
    /// The requests that the program has not answered.
    pub(super) requests: BTreeSet<RequestId>,
    /// All that it has ever got.
    requested: BTreeSet<RequestId>,
    pub(super) subscriptions: Vec<SubscriptionId>,
    /// The numbers that exchanges want acknowledged.
    pub(super) asked: BTreeMap<ExchangeId, u32>,
    /// The latest datagrams of the machine, and the numbers of the peers that they went to.
    pub(super) sent: Vec<(u8, Vec<u8>)>,
    /// Commands that have not ended.
    pub(super) tasks: BTreeSet<TaskId>,
    /// The application says yes, and takes messages.
    pub(super) admits: bool,
    /// For the next step of a migration.
    pub(super) token: Token,
    pub(super) seed: u64,
}

pub(super) fn key(byte: u8) -> Option<Key> {
    Key::new(&[byte; 16]).ok()
}

pub(super) fn peer(number: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, number & 7], 7946))
}

/// Passes bytes to an exchange as a port does, which takes the prefix off the first ones.
pub(super) fn read(exchange: &mut Exchange, now: Time, bytes: &[u8]) {
    let is_first = exchange.traffic().received == 0 && !exchange.traffic().connected;
    exchange.handle_bytes(now, if is_first { bytes.get(PREFIX..).unwrap_or_default() } else { bytes });
    while exchange.has_unread_frames() {
        exchange.handle_bytes(now, &[]);
    }
}

fn number(peer: SocketAddr) -> u8 {
    if let IpAddr::V4(ip) = peer.ip() { ip.octets()[3] & 7 } else { 0 }
}

/// Peers below 4 have a name.
pub(super) fn target(number: u8) -> Target {
    let name = (number & 7 < 4).then(|| format!("n{}", number & 7).as_str().into());
    Target { name, addr: peer(number) }
}

impl Host {
    /// A node of a pool in which everything is scarce. The bits of `settings` say what it has.
    pub(super) fn new(settings: u8) -> Self {
        let has = |bit: u8| settings >> bit & 1 == 1;
        let pool = PoolConfig {
            keyring: Keyring::new([], key(1).filter(|_| has(0))).unwrap(),
            gossip_verify_incoming: false,
            seeds: if has(1) { vec!["10.0.0.2:7946".to_owned()] } else { Vec::new() },
            broadcast_queue_depth: 4,
            max_members: 8,
            map_size: if has(6) { 2000 } else { 0 },
            map_file: if has(6) && has(7) { "map".to_owned() } else { String::new() },
            ..PoolConfig::local(1)
        };
        let asks =
            Asks { admit_alive: has(2), admit_merge: has(3), local_state: has(4), allow_stream_ping: has(5) };
        let identity = Identity { name: "n0".into(), addr: peer(1).into() };
        let map_file = (!pool.map_file.is_empty()).then(|| StoredMap {
            restored: RestoredMap::empty(&pool),
            roll: RollFile { stored: StoredRoll { disk: 1, ..StoredRoll::default() }, folder: 1 },
            clock: SystemTime::UNIX_EPOCH,
            is_behind: false,
            mark_age: None,
            is_shared: false,
        });
        let descriptors = if has(7) { FEW_DESCRIPTORS } else { USUAL_DESCRIPTORS };
        let setup = Setup {
            pool: pool.check().unwrap(),
            identity,
            asks,
            seed: 7,
            phase_seed: None,
            nonces: Nonces::seeded(7),
            budget: Budget::default(),
            call_memory: if has(7) { LITTLE_MEMORY } else { CALL_MEMORY },
            descriptors,
            has_links: true,
            has_tunnels: true,
            saves_keys: has(7),
            has_journal: false,
            own_addresses: None,
            generated_key: None,
            map_file: map_file.map(Box::new),
            worker: None,
            descent: Descent::Unrelated,
        };
        let machine = Machine::new(setup, Time::ZERO).unwrap();
        let mut host = Self {
            machine,
            now: Time::ZERO,
            talks: BTreeMap::new(),
            far_ends: BTreeMap::new(),
            tables: Tables::default(),
            requests: BTreeSet::new(),
            requested: BTreeSet::new(),
            subscriptions: Vec::new(),
            asked: BTreeMap::new(),
            sent: Vec::new(),
            tasks: BTreeSet::new(),
            admits: true,
            token: Token::default(),
            seed: 7,
        };
        host.end_turn();
        host
    }

    /// Nothing more happens: all commands come to an end, and no table holds more than it may.
    pub(super) fn end(mut self) -> Stats {
        self.end_turn();
        let (stats, config) = (self.machine.stats(), self.machine.config());
        let (members, broadcasts) = (stats.members.iter().sum::<u64>(), stats.broadcasts_user);
        debug_assert!(members <= config.max_members as u64, "{members} members");
        debug_assert!(broadcasts <= config.broadcast_queue_depth as u64, "{broadcasts} broadcasts");
        // A watch and the check of a crash aren't counted.
        let exchanges = stats.exchanges_inbound + stats.exchanges_outbound;
        debug_assert!(exchanges <= self.talks.len() as u64, "{exchanges} exchanges");
        // A command may wait for several timeouts in a row.
        for _ in 0..4 {
            self.pass(LONG);
        }
        debug_assert!(self.tasks.is_empty(), "{:?} have not ended", self.tasks);
        debug_assert_eq!(self.machine.stats().asks_open, 0);
        self.machine.stop();
        self.end_turn();
        stats
    }

    /// Lets time pass, and everything that is due happen.
    pub(super) fn pass(&mut self, time: Duration) {
        self.now += time;
        let late = |(id, exchange): (&ExchangeId, &Exchange)| {
            exchange.poll_timeout().is_some_and(|due| due <= self.now).then_some(*id)
        };
        let late: Vec<_> = self.talks.iter().filter_map(late).collect();
        for id in late {
            self.with(id, |exchange, now| exchange.handle_timeout(now));
        }
        self.machine.handle_timeout(self.now);
        self.end_turn();
        debug_assert!(self.machine.poll_timeout().is_none_or(|next| next > self.now), "time stands still");
        debug_assert!(self.machine.local().is_some(), "the machine knows itself");
    }

    /// Something happens on a connection. What the exchange writes goes to the far end, if there is one; its news go to
    /// the machine.
    pub(super) fn with(&mut self, id: ExchangeId, happens: impl FnOnce(&mut Exchange, Time)) {
        let Some(exchange) = self.talks.get_mut(&id) else { return };
        happens(exchange, self.now);
        loop {
            let mut wrote = false;
            while let Some(bytes) = exchange.poll_write() {
                wrote = true;
                if let Some(far_end) = self.far_ends.get_mut(&id) {
                    read(far_end, self.now, &bytes);
                }
            }
            if wrote {
                exchange.handle_written(self.now);
            }
            match exchange.poll_news() {
                Some(news) => self.machine.handle_exchange(self.now, id, news),
                None if wrote => {}
                None => break,
            }
        }
        if exchange.is_over() {
            self.machine.handle_traffic(exchange.traffic());
            self.talks.remove(&id);
            self.asked.remove(&id);
            self.far_ends.remove(&id);
        }
    }

    pub(super) fn end_turn(&mut self) {
        for _ in 0..STEPS_MAX {
            self.drain();
            if !self.machine.end_turn(self.now, &mut self.tables) {
                return;
            }
            while let Some((_, signal)) = self.tables.watches.poll_signal() {
                self.machine.handle_watch_signal(self.now, signal);
            }
        }
        panic!("the turn does not end");
    }

    /// The time of day.
    pub(super) fn clock(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + LONG + self.now.since(Time::ZERO)
    }

    /// Does what the machine wants.
    pub(super) fn drain(&mut self) {
        loop {
            let mut out = Vec::new();
            let to = self.machine.poll_transmit(self.now, &mut out);
            let is_idle = to.is_none();
            let limit = self.machine.config().udp_buffer_size + PREFIX;
            debug_assert!(out.len() <= limit, "{} bytes, at most {limit} fit", out.len());
            if self.sent.len() >= SENT_KEPT {
                self.sent.clear();
            }
            self.sent.extend(to.map(|to| (number(to), out)));
            match self.machine.poll_action() {
                Some(action) => self.act(action),
                None if is_idle => return,
                None => {}
            }
        }
    }

    fn act(&mut self, action: Action) {
        let now = self.now;
        match action {
            Action::Open { id, to, opening, deadline } => {
                let (wire, timeout) =
                    (self.machine.wire_of(id, to.addr).clone(), self.machine.config().tcp_timeout);
                let nonces = self.nonces();
                self.asked.extend(match &opening {
                    Opening::PushPull { .. } => None,
                    Opening::Ping { seq, .. }
                    | Opening::PaddedPing { seq, .. }
                    | Opening::Watch { seq, .. }
                    | Opening::Link { seq, .. } => Some((id, *seq)),
                    Opening::User { ticket, .. }
                    | Opening::Step { ticket, .. }
                    | Opening::Map { ticket, .. }
                    | Opening::Rows { ticket, .. } => Some((id, ticket.seq())),
                });
                if let Opening::Link { node, .. } = &opening {
                    let mut far_end =
                        Exchange::inbound(now, wire.clone(), self.nonces(), node.clone(), timeout);
                    far_end.allow_link();
                    self.far_ends.insert(id, far_end);
                }
                self.talks.insert(id, Exchange::outbound(now, wire, nonces, opening, deadline, timeout));
                // At one of the addresses nothing listens, and another one is silent.
                match to.addr {
                    addr if addr == peer(7) => {
                        self.with(id, |exchange, now| {
                            exchange.handle_failure(now, ExchangeError::Connect("refused".into()));
                        });
                    }
                    addr if addr == peer(6) => {}
                    _ => self.with(id, Exchange::handle_connected),
                }
            }
            Action::Drop { id } => {
                self.far_ends.remove(&id);
                self.asked.remove(&id);
                if let Some(exchange) = self.talks.remove(&id) {
                    self.machine.handle_traffic(exchange.traffic());
                }
            }
            Action::Relabel { labels } => {
                let changed = self.machine.set_labels(labels).is_ok();
                self.machine.handle_relabelled(now, changed);
            }
            Action::Resolve => self.machine.set_seeds(now, vec![target(2), target(6)], 1),
            Action::Deliver { id, .. } => {
                let verdict = if self.admits { Ok(()) } else { Err(Refusal::Unheard) };
                self.machine.handle_verdict(now, id, verdict);
            }
            Action::Ask { id, question, .. } => {
                let reply = match question {
                    Question::LocalState { .. } => Reply::State(Bytes::from_static(b"state")),
                    _ if self.admits => Reply::Admit,
                    _ => Reply::Refuse,
                };
                self.machine.handle_reply(now, id, reply);
            }
            Action::Done { id, outcome } => {
                debug_assert!(self.tasks.remove(&id), "{id:?} was not under way: {outcome:?}");
            }
            Action::Replied { id, .. } | Action::AllReplied { id, .. } => {
                debug_assert!(self.tasks.remove(&id), "{id:?} was not under way");
            }
            Action::Requested(request) => {
                debug_assert!(self.requested.insert(request.id), "{request:?} came twice");
                self.requests.insert(request.id);
            }
            Action::Withdraw { id, .. } => {
                // An application that admits has already begun the request.
                if !self.admits && self.requests.remove(&id) {
                    self.machine.withdrawn(id);
                }
            }
            Action::FillQueues => self.machine.take_queue_actions().for_each(drop),
            Action::WriteMetrics(kind) => {
                let report = Bytes::from_static(b"metrics");
                self.machine.send_metrics(kind, self.admits.then_some(&report));
            }
            Action::SaveKeys(_) => self.machine.handle_keys_saved(now, self.admits),
            Action::MapFile(MapFileAction::Save) => {
                let snapshot = self.machine.begin_map_save(now, self.clock());
                debug_assert!(snapshot.is_some(), "no save is due");
                let saved = if self.admits { Ok(SaveEnd::written(1)) } else { Err("full".to_owned()) };
                self.machine.handle_map_file(now, MapFileAnswer::Saved(saved));
            }
            Action::MapFile(MapFileAction::StoreRoll(change)) => {
                let stored =
                    if self.admits { Ok(Box::new(change.apply(None))) } else { Err("full".to_owned()) };
                self.machine.handle_map_file(now, MapFileAnswer::RollStored(stored));
            }
            Action::Tell(_)
            | Action::Progress { .. }
            | Action::BroadcastEnded { .. }
            | Action::Forget(_)
            | Action::MapFile(MapFileAction::ChangeNotes { .. }) => {}
            Action::MapFile(_) | Action::ReadKeys | Action::FindWorkers(_) => {
                panic!("{action:?}, but the node is not a worker")
            }
            Action::Say { id, ref ticket, .. } => {
                self.asked.insert(id, ticket.seq());
                self.instruct(action);
            }
            Action::Reply { ref answer, .. } => {
                self.token = StepAnswer::decode(answer).map_or(self.token, |answer| answer.token);
                self.instruct(action);
            }
            Action::Answer { .. } | Action::Settle { .. } | Action::Finish { .. } | Action::Link { .. } => {
                self.instruct(action);
            }
        }
    }

    fn instruct(&mut self, action: Action) {
        if let Some((id, input)) = action.into_exchange() {
            self.with(id, |exchange, now| exchange.handle_input(now, input));
        }
    }

    pub(super) fn nonces(&mut self) -> Nonces {
        self.seed += 1;
        Nonces::seeded(self.seed)
    }
}
