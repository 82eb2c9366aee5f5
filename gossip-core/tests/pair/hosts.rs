//! The smallest driver: a perfect network without delay, and streams that are finished at once.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::internal::base::ids::{AskId, ExchangeId, TaskId};
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Action, Asks, Notice, Outcome, Question};
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::exchange::{Exchange, ExchangeError, ExchangeInput, ExchangeNews, Opening};
use gossip_core::internal::pool::machine::{Identity, Machine, Received, Setup};
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::nonce::Nonces;

use crate::turns::LoneTables;

/// One machine and its output.
pub(crate) struct Host {
    pub(crate) machine: Machine,
    /// Takes and sends nothing any more.
    pub(crate) is_down: bool,
    /// Datagrams to it and from it get lost.
    pub(crate) is_deaf: bool,
    config: PoolConfig,
    has_links: bool,
    notices: Vec<Notice>,
    done: Vec<(TaskId, Outcome)>,
    asked: Vec<(AskId, Question)>,
    tables: LoneTables,
    /// What the machine has for its connections.
    inputs: Vec<(ExchangeId, ExchangeInput)>,
}

/// Several machines and their time.
pub(crate) struct Hosts {
    pub(crate) list: Vec<Host>,
    pub(crate) now: Time,
    /// The largest datagram sent, prefix included.
    pub(crate) largest: usize,
    /// While set, everything that hosts send is added.
    pub(crate) recording: Option<Vec<Recorded>>,
    /// Push/pulls whose responder has yet to answer: both ends.
    open: Vec<Conversation>,
}

/// A datagram, or the first request of a connection, without the prefix.
pub(crate) struct Recorded {
    pub(crate) from: usize,
    pub(crate) to: usize,
    is_stream: bool,
    bytes: Vec<u8>,
}

struct Conversation {
    ends: [(usize, ExchangeId, Exchange); 2],
}

/// The address of host `number`.
pub(crate) fn addr(number: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, number as u8], 7946))
}

/// The names that `host` holds in `state`, sorted.
pub(crate) fn names(hosts: &Hosts, host: usize, state: State) -> Vec<String> {
    let members = hosts.list[host].machine.members().filter(|member| member.state == state);
    let mut names: Vec<_> = members.map(|member| member.name().to_string()).collect();
    names.sort();
    names
}

/// `count` hosts that have all joined through the first.
pub(crate) fn joined(count: usize, config: &PoolConfig) -> Hosts {
    Hosts::new(&vec![config.clone(); count]).joined()
}

impl Hosts {
    pub(crate) fn new(configs: &[PoolConfig]) -> Self {
        Self::with_links(configs, true)
    }

    /// Without links, each reliable message has a connection of its own, as with a Go member.
    pub(crate) fn with_links(configs: &[PoolConfig], has_links: bool) -> Self {
        let now = Time::ZERO + Duration::from_secs(1);
        let host = |(number, config): (usize, &PoolConfig)| {
            host(number, config, has_links, Asks::default(), number as u64, now)
        };
        Self {
            list: configs.iter().enumerate().map(host).collect(),
            now,
            largest: 0,
            recording: None,
            open: Vec::new(),
        }
    }

    /// Lets all join through the first.
    pub(crate) fn joined(mut self) -> Self {
        for host in 1..self.list.len() {
            self.join(host, 0);
        }
        self.run_for(Duration::from_secs(3));
        for host in &mut self.list {
            host.notices.clear();
            host.done.clear();
        }
        self
    }

    /// Puts a machine that asks in the place of a host's.
    pub(crate) fn replace(&mut self, number: usize, asks: Asks) {
        let Host { config, has_links, .. } = &self.list[number];
        self.list[number] = host(number, config, *has_links, asks, number as u64, self.now);
    }

    /// Replaces a host's machine with one that has other random numbers.
    pub(crate) fn restart(&mut self, number: usize) {
        self.open.retain(|open| open.ends.iter().all(|(host, ..)| *host != number));
        let Host { config, has_links, .. } = &self.list[number];
        self.list[number] = host(number, config, *has_links, Asks::default(), 1000, self.now);
    }

    /// Sends a recording to host `to`, from its original address.
    pub(crate) fn replay(&mut self, recorded: &Recorded, to: usize) {
        let (machine, now, from) = (&mut self.list[to].machine, self.now, addr(recorded.from));
        if recorded.is_stream {
            let (id, name) = (machine.accept(now, from).unwrap(), format!("n{to}").as_str().into());
            let mut inbound = Exchange::inbound(
                now,
                machine.wire().clone(),
                Nonces::seeded(3),
                name,
                Duration::from_secs(1),
            );
            inbound.handle_bytes(now, &recorded.bytes);
            while let Some(news) = inbound.poll_news() {
                machine.handle_exchange(now, id, news);
            }
        } else {
            machine.handle_packet(now, Received { from, at: now, bytes: &mut recorded.bytes.clone() });
        }
        self.settle();
    }

    fn record(&mut self, from: usize, to: usize, is_stream: bool, bytes: &[u8]) {
        if let Some(recording) = &mut self.recording {
            recording.push(Recorded { from, to, is_stream, bytes: bytes[2..].to_vec() });
        }
    }

    pub(crate) fn join(&mut self, host: usize, through: usize) -> TaskId {
        let now = self.now;
        let timeout = Some(Duration::from_secs(10));
        self.list[host].machine.join(now, vec![addr(through).into()], timeout).unwrap()
    }

    pub(crate) fn notices(&mut self, host: usize) -> Vec<Notice> {
        std::mem::take(&mut self.list[host].notices)
    }

    pub(crate) fn done(&mut self, host: usize) -> Vec<(TaskId, Outcome)> {
        std::mem::take(&mut self.list[host].done)
    }

    pub(crate) fn asked(&mut self, host: usize) -> Vec<(AskId, Question)> {
        std::mem::take(&mut self.list[host].asked)
    }

    /// Lets time pass, from one thing that is due to the next.
    pub(crate) fn run_for(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            self.settle();
            let next = self.list.iter().filter_map(|host| host.machine.poll_timeout()).min();
            let Some(next) = next.filter(|next| *next <= end) else { break };
            self.now = self.now.max(next);
            let now = self.now;
            self.list.iter_mut().for_each(|host| host.machine.handle_timeout(now));
        }
        self.now = end;
    }

    /// Delivers everything until no host has output.
    fn settle(&mut self) {
        loop {
            let mut packets = VecDeque::new();
            let mut opened = Vec::new();
            for number in 0..self.list.len() {
                self.drain(number, &mut packets, &mut opened);
            }
            if packets.is_empty() && opened.is_empty() && !self.converse() {
                return;
            }
            for (from, to, mut bytes) in packets {
                self.deliver(from, to, &mut bytes);
            }
            for (from, id, to, opening) in opened {
                self.connect(from, id, to, opening);
            }
        }
    }

    fn drain(
        &mut self,
        number: usize,
        packets: &mut VecDeque<(usize, SocketAddr, Vec<u8>)>,
        opened: &mut Vec<(usize, ExchangeId, SocketAddr, Opening)>,
    ) {
        let host = &mut self.list[number];
        loop {
            let mut out = Vec::new();
            if let Some(to) = host.machine.poll_transmit(self.now, &mut out) {
                self.largest = self.largest.max(out.len());
                packets.push_back((number, to, out));
                continue;
            }
            let Some(action) = host.machine.poll_action() else {
                if host.tables.end_turn(&mut host.machine, self.now) { continue } else { return }
            };
            match action {
                Action::Open { id, to, opening, .. } => opened.push((number, id, to.addr, opening)),
                Action::Tell(notice) => host.notices.push(notice),
                Action::Deliver { id, message } => {
                    host.notices.push(Notice::Message(message));
                    host.machine.handle_verdict(self.now, id, Ok(()));
                }
                Action::Ask { id, question, .. } => host.asked.push((id, question)),
                Action::Done { id, outcome } => host.done.push((id, outcome)),
                Action::Answer { .. }
                | Action::Say { .. }
                | Action::Settle { .. }
                | Action::Reply { .. }
                | Action::Link { .. } => host.inputs.extend(action.into_exchange()),
                // Connections stay open, no test has seeds, and a node has no other pools.
                Action::Drop { .. } | Action::Finish { .. } | Action::Resolve | Action::Forget(_) => {}
                // There are no migrations in these tests.
                Action::Relabel { .. } | Action::Progress { .. } => {}
                action => panic!("no test of a pair causes {action:?}"),
            }
        }
    }

    fn find(&self, to: SocketAddr) -> Option<usize> {
        (0..self.list.len()).find(|&number| addr(number) == to && !self.list[number].is_down)
    }

    fn deliver(&mut self, from: usize, to: SocketAddr, bytes: &mut [u8]) {
        if let Some(receiver) = self.find(to).filter(|_| !self.list[from].is_down) {
            if self.list[receiver].is_deaf || self.list[from].is_deaf {
                return;
            }
            assert_eq!(bytes[..2], self.list[receiver].config.id.prefix());
            self.record(from, receiver, false, bytes);
            let received = Received { from: addr(from), at: self.now, bytes: &mut bytes[2..] };
            self.list[receiver].machine.handle_packet(self.now, received);
        }
    }

    fn connect(&mut self, from: usize, id: ExchangeId, to: SocketAddr, opening: Opening) {
        let now = self.now;
        let receiver = self.find(to).filter(|_| !self.list[from].is_down);
        let Some(receiver) = receiver else {
            let error = ExchangeError::Connect("no listener".into());
            return self.list[from].machine.handle_exchange(now, id, ExchangeNews::Failed(error));
        };
        let timeout = Duration::from_secs(10);
        let wire = self.list[from].machine.wire().clone();
        let mut outbound = Exchange::outbound(now, wire, Nonces::seeded(1), opening, now + timeout, timeout);
        outbound.set_source_port(|| addr(from).port());
        outbound.handle_connected(now);
        let machine = &mut self.list[receiver].machine;
        let inbound_id = machine.accept(now, addr(from)).unwrap();
        let mut inbound = machine.inbound_exchange(now, Nonces::seeded(2));
        // The receiver's port has removed the prefix before the exchange begins.
        while let Some(bytes) = outbound.poll_write() {
            self.record(from, receiver, true, &bytes);
            inbound.handle_bytes(now, &bytes[2..]);
        }
        outbound.handle_written(now);
        self.open.push(Conversation { ends: [(from, id, outbound), (receiver, inbound_id, inbound)] });
    }

    /// Lets the open conversations go on; true if anything happened.
    fn converse(&mut self) -> bool {
        let now = self.now;
        let mut happened = false;
        // A test may have removed hosts.
        self.open.retain(|open| open.ends.iter().all(|(host, ..)| *host < self.list.len()));
        for conversation in &mut self.open {
            for (host, id, exchange) in &mut conversation.ends {
                for (_, input) in self.list[*host].inputs.extract_if(.., |(meant, _)| meant == id) {
                    exchange.handle_input(now, input);
                    happened = true;
                }
            }
            let [(_, _, one), (_, _, other)] = &mut conversation.ends;
            happened |= pass(now, one, other) | pass(now, other, one);
            for (host, id, exchange) in &mut conversation.ends {
                while let Some(news) = exchange.poll_news() {
                    self.list[*host].machine.handle_exchange(now, *id, news);
                    happened = true;
                }
            }
        }
        self.open.retain(|conversation| conversation.ends.iter().any(|(_, _, exchange)| !exchange.is_over()));
        happened
    }
}

/// Hands what `writer` has to say to `reader`; true if it said anything.
fn pass(now: Time, writer: &mut Exchange, reader: &mut Exchange) -> bool {
    let mut said = false;
    while let Some(bytes) = writer.poll_write() {
        reader.handle_bytes(now, &bytes);
        said = true;
    }
    if said {
        writer.handle_written(now);
    }
    said
}

fn host(number: usize, config: &PoolConfig, has_links: bool, asks: Asks, seed: u64, now: Time) -> Host {
    let name = format!("n{number}").as_str().into();
    let identity = Identity { name, addr: addr(number).into() };
    let pool = config.clone().check().unwrap();
    let machine =
        Machine::new(Setup { asks, has_links, ..Setup::for_test(pool, identity, seed) }, now).unwrap();
    Host {
        machine,
        is_down: false,
        is_deaf: false,
        config: config.clone(),
        has_links,
        notices: Vec::new(),
        done: Vec::new(),
        asked: Vec::new(),
        tables: LoneTables::default(),
        inputs: Vec::new(),
    }
}
