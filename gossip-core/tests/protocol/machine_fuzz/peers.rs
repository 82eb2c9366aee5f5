//! The steps of peers that run this library: hellos, frames, tunnelled datagrams and watches.
//!
//! Their end of a connection is a real `Exchange`, so that handshakes and encryption succeed. The input decides what it says.

use std::time::Duration;

use bytes::Bytes;

use super::host::{Host, peer, read};
use super::steps::TIMEOUT;
use gossip_core::Headers;
use gossip_core::internal::base::ids::ExchangeId;
use gossip_core::internal::base::name::NodeName;
use gossip_core::internal::pool::api::rendezvous::fnv1a;
use gossip_core::internal::pool::exchange::link::LinkInput;
use gossip_core::internal::pool::exchange::{Exchange, ExchangeInput, Opening};
use gossip_core::internal::wire::encode::encode;
use gossip_core::internal::wire::link::{
    Batch, Head, Hello, LinkRecord, Status, TUNNEL_ACCEPTED, TUNNEL_INSTANCE,
};
use gossip_core::internal::wire::message::{Alive, Dead, Message};
use gossip_core::internal::wire::publications::HIDDEN_TOPIC;
use gossip_core::internal::wire::watch::WatchRequest;

/// Two of the program, that of publications, and that of reports.
const TOPICS: [&[u8]; 4] = [b"t0", b"t1", HIDDEN_TOPIC, b""];

/// The words of the reports, which a fuzzer would hardly find.
const REPORTS: [&[u8]; 4] = [b"metrics", b"all metrics", b"lost", b""];

const STATUSES: [Status; 4] = [Status::Done, Status::Failed, Status::NotTaken, Status::Rejected];

fn name(number: u8) -> NodeName {
    format!("n{}", number & 7).as_str().into()
}

/// Small numbers, and the largest ones.
fn wide(byte: u8) -> u64 {
    i64::from(byte.cast_signed()).cast_unsigned()
}

impl Host {
    /// The first byte names the step, and three more are its arguments. `how` names the peer or its connection.
    pub(super) fn peer_step(&mut self, how: u8, bytes: &[u8]) {
        let &[step, first, second, third, ref rest @ ..] = bytes else { return };
        let boot_id = u64::from(first & 3);
        match step % 12 {
            0 => self.announce(how, boot_id, second, third),
            1 => self.send_hello(how, 1 + boot_id),
            2 => self.send_hello(how, TUNNEL_INSTANCE),
            3 => {
                let request = WatchRequest { port: 0, boot_id, addr: peer(how), from: name(how) };
                self.dial(how, Opening::Watch { seq: 1, node: "n0".into(), request });
            }
            4 => {
                let highest = if third & 1 == 0 { wide(second) } else { TUNNEL_ACCEPTED };
                self.instruct_far_end(how, LinkInput::Welcome { link: wide(third >> 1), highest, boot_id });
            }
            5 | 6 => {
                let topic = TOPICS.get(usize::from(second & 7)).copied();
                let data = if topic == Some(b"") { REPORTS[usize::from(third & 3)] } else { rest };
                let deadline = self.now + Duration::from_millis(20) * u32::from(third);
                let head = Head::Call { topic: topic.map(Into::into), deadline, headers: Headers::default() };
                self.send_record(how, first, head, Bytes::copy_from_slice(data), second >> 4);
            }
            7 => {
                let head = Head::Result(STATUSES[usize::from(second & 3)]);
                self.send_record(how, first, head, Bytes::copy_from_slice(rest), third);
            }
            8 => {
                let head = Head::Call { topic: None, deadline: self.now, headers: Headers::default() };
                let datagram = self.datagram(rest, second & 1 == 1);
                self.send_record(how, first, head, datagram.into(), 0);
            }
            9 => {
                let cancelled = rest.iter().take(4).copied().map(wide).collect();
                let batch =
                    Batch { asks: second & 1 == 1, confirmed: wide(first), cancelled, records: Vec::new() };
                self.instruct_far_end(how, LinkInput::Send(batch));
            }
            10 => self.instruct_far_end(how, LinkInput::Close { lingers: first & 1 == 1 }),
            _ => {
                let (node, from) = (name(second), name(how));
                let dead = Dead {
                    incarnation: third.into(),
                    node: node.as_bytes().into(),
                    from: from.as_bytes().into(),
                };
                self.say(how, &Message::Crashed(dead, boot_id));
            }
        }
    }

    /// The low bits of `services` select its topics, and the others are its incarnation.
    fn announce(&mut self, number: u8, boot_id: u64, features: u8, services: u8) {
        let served = (0..3).filter(|bit| services >> bit & 1 == 1);
        let mut hashes: Vec<_> = served.map(|bit| fnv1a(TOPICS[bit])).collect();
        hashes.sort_unstable();
        let node = name(number);
        let alive = Alive {
            incarnation: u32::from(1 + (services >> 3)),
            node: node.as_bytes().into(),
            addr: Some(vec![10, 0, 0, number & 7].into()),
            port: peer(number).port(),
            meta: None,
            features,
            boot_id,
            topics: Some(hashes.into_iter().flat_map(u64::to_be_bytes).collect()),
            versions: Some(vec![1, 5, 2, 0, 0, 0].into()),
        };
        self.say(number, &Message::Alive(alive));
    }

    fn say(&mut self, from: u8, message: &Message<'_>) {
        let mut plain = Vec::new();
        encode(message, &mut plain);
        self.hear_message(from, &plain);
    }

    fn send_hello(&mut self, from: u8, instance: u64) {
        let hello = Box::new(Hello { random: [0; 16], instance, dialled: peer(1), from: name(from) });
        self.dial(from, Opening::Link { seq: 1, node: "n0".into(), hello, since: self.now });
    }

    fn dial(&mut self, from: u8, opening: Opening) {
        let Some(id) = self.accept(peer(from)) else { return };
        let (wire, nonces) = (self.machine.wire().clone(), self.nonces());
        let mut far_end = Exchange::outbound(self.now, wire, nonces, opening, self.now + TIMEOUT, TIMEOUT);
        far_end.set_source_port(|| peer(from).port());
        far_end.handle_connected(self.now);
        self.far_ends.insert(id, far_end);
        self.pass_on(id);
    }

    fn send_record(&mut self, place: u8, number: u8, head: Head, data: Bytes, confirmed: u8) {
        let records = vec![LinkRecord { number: wide(number), head, data }];
        let batch = Batch { asks: true, confirmed: wide(confirmed), records, cancelled: Vec::new() };
        self.instruct_far_end(place, LinkInput::Send(batch));
    }

    /// `place` counts from the newest connection.
    fn instruct_far_end(&mut self, place: u8, input: LinkInput) {
        let Some((&id, far_end)) = self.far_ends.iter_mut().nth_back(usize::from(place & 7)) else { return };
        far_end.handle_input(self.now, ExchangeInput::Link(input));
        self.pass_on(id);
    }

    /// Passes what a peer has written to this node's end of the connection.
    fn pass_on(&mut self, id: ExchangeId) {
        let Some(far_end) = self.far_ends.get_mut(&id) else { return };
        let written: Vec<_> = std::iter::from_fn(|| far_end.poll_write()).collect();
        if !written.is_empty() {
            far_end.handle_written(self.now);
        }
        for bytes in written {
            self.with(id, |exchange, now| read(exchange, now, &bytes));
        }
    }
}
