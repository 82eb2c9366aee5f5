//! The handshake of a link, after which the exchange passes everything to its [`Channel`].

use std::time::Duration;

use bytes::Bytes;

use super::{Exchange, Position};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::exchange::error::ExchangeError;
use crate::pool::exchange::link::{Channel, Handshake, LinkInput, LinkNews, Welcomed};
use crate::pool::exchange::news::ExchangeNews;
use crate::pool::exchange::stage::{ExchangeStage, Expected, Greeting};
use crate::wire::encode::{encode_hello, encode_welcome};
use crate::wire::error::Refused;
use crate::wire::link::{CAN_READ_HEADERS, Hello, Random, TUNNEL_ACCEPTED, Welcome, WriteBuffer};

impl Exchange {
    /// Lets the peer of an inbound exchange open a link. Otherwise its hello gets an ordinary ack.
    pub fn allow_link(&mut self) {
        self.allows_link = true;
    }

    /// Whether the connection carries the frames of a link.
    pub fn is_link(&self) -> bool {
        matches!(self.stage, ExchangeStage::Linked(_))
    }

    pub(super) fn put_hello(
        &mut self,
        now: Time,
        seq: u32,
        node: &NodeName,
        hello: Hello,
        since: Time,
    ) -> Expected {
        let random = self.random();
        let mut plain = Vec::new();
        encode_hello(seq, node.as_bytes(), &Hello { random, ..hello }, &mut plain);
        self.put(Position::Opening, &plain);
        Expected::Welcome(Greeting { seq, random, sent: now, connecting: now.since(since) })
    }

    pub(super) fn handle_hello(&mut self, now: Time, seq: u32, hello: Box<Hello>) {
        self.deadline = now + self.timeout;
        self.stage = ExchangeStage::LinkOffered { seq, random: hello.random };
        let key = self.reader.key().cloned();
        self.news.push_back(ExchangeNews::Link(LinkNews::Hello { hello, key }));
    }

    pub(super) fn handle_welcome(
        &mut self,
        now: Time,
        greeting: Greeting,
        seq: u32,
        payload: &[u8],
        boot_id: u64,
        abilities: u8,
    ) {
        if seq != greeting.seq {
            return self.end(Err(ExchangeError::WrongSeq { expected: greeting.seq, found: seq }));
        }
        // A Go node sends an ordinary ack. A receiver that can't read headers would change what a request means.
        if payload.is_empty() || abilities & CAN_READ_HEADERS == 0 {
            self.news.push_back(ExchangeNews::Link(LinkNews::Unsupported));
            return self.end(Ok(()));
        }
        let Some(welcome) = Welcome::decode(payload).filter(|welcome| welcome.echo == greeting.random) else {
            return self.end(Err(Refused::RecordForm.into()));
        };
        // A busy driver makes either of the two longer than the path.
        let rtt = now.since(greeting.sent).min(greeting.connecting);
        let Welcome { echo, random, link, highest, name } = welcome;
        let key = self.reader.key().cloned();
        let welcomed = Welcomed { link, highest, name, boot_id, key, rtt };
        self.news.push_back(ExchangeNews::Link(LinkNews::Welcomed(welcomed.into())));
        self.begin_link(now, [echo, random], Some(if self.is_near { Duration::ZERO } else { rtt }));
    }

    pub(super) fn handle_link_input(&mut self, now: Time, input: LinkInput) {
        match (&mut self.stage, input) {
            (
                &mut ExchangeStage::LinkOffered { seq, random: echo },
                LinkInput::Welcome { link, highest, boot_id },
            ) => {
                let random = self.random();
                let welcome = Welcome { echo, random, link, highest, name: self.name.clone() };
                let mut plain = Vec::new();
                encode_welcome(seq, &welcome, boot_id, &mut plain);
                self.put(Position::Later, &plain);
                self.begin_link(now, [echo, random], None);
                if let (ExchangeStage::Linked(channel), TUNNEL_ACCEPTED) = (&mut self.stage, highest) {
                    channel.set_tunnel();
                }
            }
            (ExchangeStage::Linked(channel), input) => {
                channel.handle_input(now, input);
                self.deadline = channel.deadline();
            }
            _ => {}
        }
    }

    pub(super) fn handle_link_bytes(&mut self, now: Time, chunk: &[u8]) {
        let ExchangeStage::Linked(channel) = &mut self.stage else { return };
        match channel.handle_bytes(now, chunk) {
            Ok(news) => {
                self.deadline = channel.deadline();
                self.news.extend(news.map(ExchangeNews::Link));
                if channel.is_done() {
                    self.end(Ok(()));
                }
            }
            Err(why) => self.end(Err(why.into())),
        }
    }

    /// Whether the driver must call `handle_bytes` again without new bytes, because one call decompresses only so much.
    pub fn has_unread_frames(&self) -> bool {
        matches!(&self.stage, ExchangeStage::Linked(channel) if channel.has_unread_frames())
    }

    /// Whether a link has a further frame to write.
    pub(crate) fn has_link_frame(&self) -> bool {
        matches!(&self.stage, ExchangeStage::Linked(channel) if channel.has_frame())
    }

    /// How many bytes a link has compressed or decompressed since the last call.
    pub(crate) fn take_coded_bytes(&mut self) -> usize {
        let ExchangeStage::Linked(channel) = &mut self.stage else { return 0 };
        std::mem::take(&mut channel.coded)
    }

    /// The next news, if it consists of frames.
    pub(crate) fn poll_frames(&mut self) -> Option<crate::wire::link::Batch> {
        match self.news.pop_front()? {
            ExchangeNews::Link(LinkNews::Frames(batch)) => Some(batch),
            other => {
                self.news.push_front(other);
                None
            }
        }
    }

    /// Returns the traffic so far and counts from zero again, because a link may stay open for days.
    pub(crate) fn take_traffic(&mut self) -> crate::pool::exchange::traffic::Traffic {
        std::mem::take(&mut self.traffic)
    }

    pub(super) fn handle_link_written(&mut self, now: Time) {
        let ExchangeStage::Linked(channel) = &mut self.stage else { return };
        if channel.handle_written(now) {
            self.end(Ok(()));
        }
    }

    pub(super) fn next_link_frame(&mut self) -> Option<Bytes> {
        let mut frame = WriteBuffer::default();
        self.write_frames(&mut frame, 0);
        (!frame.is_empty()).then(|| frame.into_vec().into())
    }

    /// Like `poll_write`, into an empty buffer and without a copy of long records.
    pub(crate) fn poll_write_into(&mut self, out: &mut WriteBuffer, enough: usize) {
        match self.outgoing.take() {
            Some(message) => out.share(message),
            None => self.write_frames(out, enough),
        }
    }

    fn write_frames(&mut self, out: &mut WriteBuffer, enough: usize) {
        let ExchangeStage::Linked(channel) = &mut self.stage else { return };
        channel.write_frames(out, enough);
        self.deadline = channel.deadline();
        self.traffic.sent += out.len() as u64;
    }

    /// For a link, the room into which the driver can receive directly.
    pub(crate) fn link_buffer(&mut self) -> Option<bytes::buf::Limit<&mut Vec<u8>>> {
        let ExchangeStage::Linked(channel) = &mut self.stage else { return None };
        Some(channel.spare())
    }

    /// Like `handle_bytes`, for `count` bytes in the [`link_buffer`](Self::link_buffer).
    pub(crate) fn handle_link_read(&mut self, now: Time, count: usize) {
        self.traffic.received += count as u64;
        self.handle_link_bytes(now, &[]);
    }

    /// Notes the time at which a frame of a link was written, before the driver polls the next one.
    pub(crate) fn note_time(&mut self, now: Time) {
        if let ExchangeStage::Linked(channel) = &mut self.stage {
            channel.note_time(now);
        }
    }

    fn begin_link(&mut self, now: Time, randoms: [Random; 2], rtt: Option<Duration>) {
        let handshake = Handshake { wire: self.reader.wire(), peer_key: self.reader.key(), randoms, rtt };
        match Channel::new(now, &handshake, self.timeout) {
            Some(channel) => {
                self.deadline = channel.deadline();
                self.stage = ExchangeStage::Linked(channel);
                self.reader.next();
            }
            None => self.end(Err(Refused::NoKey.into())),
        }
    }

    fn random(&mut self) -> Random {
        let mut random = Random::default();
        self.nonces.fill(&mut random);
        random
    }
}
