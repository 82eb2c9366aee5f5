//! The steps that the fuzzer's input can select.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use super::host::{Host, PREFIX, key, peer, target};
use gossip_core::internal::base::ids::{ExchangeId, TaskId};
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::error::CommandError;
use gossip_core::internal::pool::api::labels::Labels;
use gossip_core::internal::pool::api::migration::{Migration, MigrationOptions};
use gossip_core::internal::pool::exchange::{Exchange, ExchangeError};
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::wire::encode::encode;
use gossip_core::internal::wire::keyring::Key;
use gossip_core::internal::wire::message::{Ack, Message, MessageType, Ping, Ticket};
use gossip_core::internal::wire::packet::{self, Scratch};
use gossip_core::internal::wire::step::{MigrationKind, StepRequest, seal_token};
use gossip_core::internal::wire::stream;

/// What a command has to end in.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);

/// Connections that peers hold open at a time.
const INBOUND_MAX: usize = 8;

fn ack(seq: u32, payload: Option<&[u8]>) -> Vec<u8> {
    let mut plain = Vec::new();
    encode(&Message::Ack(Ack { seq, payload: payload.map(Into::into), boot_id: 0, sum: 0 }), &mut plain);
    plain
}

fn ticket(from: u8, sequence: u8) -> Ticket {
    let sequence = u64::from(sequence);
    Ticket {
        instance: u64::from(from & 7),
        sequence,
        from: format!("n{}", from & 7).as_str().into(),
        to: None,
    }
}

impl Host {
    /// One thing happens, then time passes. `what` names it, `how` says by which peer, what the application
    /// thinks of it, and how much time passes.
    pub(super) fn step(&mut self, what: u8, how: u8, bytes: &[u8]) {
        self.admits = how & 8 != 0;
        match what {
            0 => self.hear(how, bytes.to_vec()),
            1 | 2 => self.peer_step(how, bytes),
            3 | 6 => self.program_step(how, bytes),
            4 => self.hear_message(how, bytes),
            7 if self.machine.map().is_ok() => {
                let message = [&crc32fast::hash(b"n0").to_be_bytes(), bytes].concat();
                self.hear_message(how, &[&[MessageType::Map as u8], &*message].concat());
                self.welcome_message(how, &stream::encode_map(&message, &ticket(how, 0)));
            }
            5 | 7 => self.hear_message(how, &[&[MessageType::User as u8], &b"\xf7rly"[..], bytes].concat()),
            8 => self.welcome(peer(how), bytes),
            9 => {
                let ticket = ticket(how, bytes.first().copied().unwrap_or_default());
                self.welcome_message(how, &stream::encode_user(bytes, Some(&ticket)));
            }
            10 => {
                if let Some(request) = self.step_request(bytes) {
                    self.welcome_message(how, &stream::encode_step(&request, &ticket(how, 0)));
                }
            }
            11 => self.answer_pings(),
            12 => self.acknowledge(how, bytes),
            13..=15 => self.talk(how, |exchange, now| match what {
                14 => exchange.handle_eof(now),
                15 => exchange.handle_failure(now, ExchangeError::Reset("reset".into())),
                _ => exchange.handle_bytes(now, bytes),
            }),
            _ => {
                // A refused command changes nothing.
                let _ = self
                    .command(what, how, Bytes::copy_from_slice(bytes))
                    .map(|begun| self.tasks.extend(begun));
            }
        }
        match how >> 4 {
            // The next step belongs to the same turn.
            0 if how & 8 == 0 => {}
            0 => self.drain(),
            steps => {
                self.end_turn();
                self.pass(if steps == 15 {
                    Duration::from_secs(10)
                } else {
                    Duration::from_millis(40) * u32::from(steps)
                });
            }
        }
    }

    fn command(&mut self, what: u8, how: u8, bytes: Bytes) -> Result<Option<TaskId>, CommandError> {
        let (machine, now, to, timeout) = (&mut self.machine, self.now, target(how), Some(TIMEOUT));
        let first = bytes.first().copied().unwrap_or_default();
        let done = match what {
            16 => return machine.join(now, vec![to], timeout).map(Some),
            17 => return machine.leave(now, timeout).map(Some),
            18 => return machine.update(now, bytes, timeout).map(Some),
            19 => return machine.send_reliable(now, to, bytes, timeout).map(Some),
            20 => return machine.ping(now, to, timeout).map(Some),
            21 => return machine.doctor(now, to, TIMEOUT).map(Some),
            22 => {
                let migration = match key(first) {
                    Some(key) if how & 8 == 0 => Migration::Key(key),
                    Some(key) if how & 16 == 0 => Migration::Encryption(key),
                    _ => Migration::Label(bytes),
                };
                let options = MigrationOptions { by_hand: how & 1 != 0, ..MigrationOptions::default() };
                return machine.migrate(now, migration, options, timeout).map(Some);
            }
            23 => {
                let (name, message) = bytes.split_at(usize::from(first & 3).min(bytes.len()));
                machine.broadcast_named(now, name, message)
            }
            24 => machine.send(&to, &bytes),
            25 => machine.set_local_state(bytes),
            26 => machine.set_ack_payload(bytes),
            27 => match key(first) {
                Some(key) if how & 3 == 0 => machine.add_key(key),
                Some(key) if how & 3 == 1 => machine.use_key(&key),
                Some(key) => machine.remove_key(&key),
                None => Ok(()),
            },
            28 => machine.set_labels(Labels { own: bytes, next: None, former: None }),
            29 => machine.set_gossip_verify(how & 1 != 0, how & 2 != 0),
            30 => {
                machine.move_to(now, to.addr.into());
                Ok(())
            }
            _ => {
                let oldest = self.tasks.first().copied();
                oldest.into_iter().for_each(|task| machine.abandon(task));
                Ok(())
            }
        };
        done.map(|()| None)
    }

    /// A datagram comes.
    fn hear(&mut self, from: u8, mut bytes: Vec<u8>) {
        let received = Received { from: peer(from), at: self.now, bytes: &mut bytes };
        self.machine.handle_packet(self.now, received);
    }

    /// The same, in the layers of the pool.
    pub(super) fn hear_message(&mut self, from: u8, plain: &[u8]) {
        let datagram = self.datagram(plain, from & 8 != 0);
        self.hear(from, datagram);
    }

    /// A message in the layers of the pool, without the prefix.
    pub(super) fn datagram(&mut self, plain: &[u8], has_checksum: bool) -> Vec<u8> {
        let (wire, mut nonces, mut out) = (self.machine.wire().clone(), self.nonces(), Vec::new());
        packet::close(&wire, &mut Scratch::default(), &mut nonces, plain, has_checksum, &mut out);
        out.split_off(PREFIX)
    }

    /// The peers answer the pings in the latest datagrams.
    fn answer_pings(&mut self) {
        let wire = self.machine.wire().clone();
        for (number, mut bytes) in std::mem::take(&mut self.sent) {
            let (mut acks, datagram) = (Vec::new(), bytes.get_mut(PREFIX..).unwrap_or_default());
            let _refused = packet::open(&wire, &mut Scratch::default(), datagram, &mut |message| {
                if let Ok(Message::Ping(Ping { seq, .. })) = message {
                    acks.push(ack(seq, None));
                }
            });
            acks.iter().for_each(|plain| self.hear_message(number, plain));
        }
    }

    /// A peer acknowledges what it was asked on a connection.
    fn acknowledge(&mut self, number: u8, payload: &[u8]) {
        let Some((&id, &seq)) = self.asked.iter().nth(usize::from(number & 7)) else { return };
        let plain = ack(seq, Some(payload).filter(|payload| !payload.is_empty()));
        let framed = stream::frame(&self.machine.wire().clone(), &mut self.nonces(), false, &plain);
        self.with(id, |exchange, now| exchange.handle_bytes(now, &framed));
    }

    /// A peer opens a connection.
    pub(super) fn accept(&mut self, from: SocketAddr) -> Option<ExchangeId> {
        if self.talks.len() >= INBOUND_MAX && self.machine.make_room(self.now, true) {
            self.drain();
        }
        let id = self.machine.accept(self.now, from)?;
        let nonces = self.nonces();
        self.talks.insert(id, self.machine.inbound_exchange(self.now, nonces));
        Some(id)
    }

    /// The same, with these first bytes.
    fn welcome(&mut self, from: SocketAddr, bytes: &[u8]) {
        if let Some(id) = self.accept(from) {
            self.with(id, |exchange, now| exchange.handle_bytes(now, bytes));
        }
    }

    /// A connection comes that begins with this message in the layers of the pool.
    fn welcome_message(&mut self, from: u8, plain: &[u8]) {
        let wire = self.machine.wire().clone();
        let framed = stream::frame(&wire, &mut self.nonces(), true, plain);
        self.welcome(peer(from), framed.get(PREFIX..).unwrap_or_default());
    }

    /// A step of any migration, with the token that the machine gave last.
    fn step_request(&mut self, bytes: &[u8]) -> Option<StepRequest> {
        let [kind, step, body @ ..] = bytes else { return None };
        let request = StepRequest::decode(&[&[1 + kind % 3, 1 + step % 3, 0], body].concat())?;
        let held = Key::new(body).ok().or_else(|| key(1));
        let token = match held.filter(|_| request.kind != MigrationKind::Label) {
            Some(key) => seal_token(&key, self.nonces().next(), request.kind, request.step, self.token),
            None => self.token.to_vec(),
        };
        Some(StepRequest { token, ..request })
    }

    /// Something happens on the connection that is in this place.
    fn talk(&mut self, number: u8, happens: impl FnOnce(&mut Exchange, Time)) {
        if let Some(&id) = self.talks.keys().nth(usize::from(number & 7)) {
            self.with(id, happens);
        }
    }
}
