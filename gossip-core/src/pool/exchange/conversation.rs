//! The state machine of an exchange: how it handles each input in each stage.

mod linking;
mod receiving;
mod refusals;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::exchange::conversation::refusals::Refusals;
use crate::pool::exchange::error::{ExchangeError, Refusal, Verdict};
use crate::pool::exchange::link::DISTANT;
use crate::pool::exchange::news::{ExchangeInput, ExchangeNews, Opening, PaddingNews};
use crate::pool::exchange::own_state::OwnState;
use crate::pool::exchange::stage::{AckFor, ExchangeStage, Expected, IDLE_TIMEOUT_INBOUND, PushPullKind};
use crate::pool::exchange::traffic::Traffic;
use crate::wire::encode::{encode, encode_watch};
use crate::wire::layers::Wire;
use crate::wire::message::{Ack, Message, MessageType, Ping, Ticket};
use crate::wire::nonce::Nonces;
use crate::wire::padding;
use crate::wire::stream::{self, FrameReader};
use crate::wire::watch::WatchResponse;

/// A request or state gets more time than the timeout if it arrives at this many bytes per second on average. At this
/// rate, 32 messages at a time fit a link of 1 Mbit/s.
const RATE_MIN: u64 = 4096;

/// How often the progress of a message of the map is reported. Each report wakes the machine.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(50);

/// This much padding fills a segment, unless the network has jumbo frames.
const ETHERNET_MTU: u16 = 1500;

/// The protocol on one connection. The [parent module](super) explains how to drive it.
#[derive(Debug)]
pub struct Exchange {
    nonces: Nonces,
    timeout: Duration,
    deadline: Time,
    /// The deadline of the current message before any extension.
    message_due: Time,
    /// This node's name, if a peer opened the exchange.
    name: NodeName,
    stage: ExchangeStage,
    reader: FrameReader,
    /// At most one message in each direction at a time.
    outgoing: Option<Bytes>,
    news: VecDeque<ExchangeNews>,
    /// Whether the push/pull has been reported to the machine.
    is_announced: bool,
    /// A message was acknowledged, and the next one has not begun.
    is_idle: bool,
    /// The response to a push/pull did not arrive in time.
    gave_up: bool,
    /// The latest request was a message of the shared map.
    is_map: bool,
    /// When the next part of a message of the shared map is worth reporting.
    progress_due: Time,
    /// When an outbound exchange began to connect.
    begun: Time,
    /// The peer is on the local network, so neither requests of the shared map nor records of a link are compressed.
    is_near: bool,
    /// The driver can keep an inbound connection as a watch.
    allows_watch: bool,
    /// The node has links.
    allows_link: bool,
    /// The peer may regard this connection as a watch.
    is_watch: bool,
    refusals: Refusals,
    traffic: Traffic,
}

/// Where a message is on its connection.
#[derive(Clone, Copy, PartialEq)]
enum Position {
    /// The dialler's first message, which carries the prefix and the label.
    Opening,
    Later,
}

/// What happens to a connection once its ack is written.
#[derive(Clone, Copy)]
enum AfterAck {
    KeepOpen,
    Close,
}

impl Exchange {
    /// An exchange that this node opens. It isn't connected yet.
    ///
    /// `deadline` is for connecting and writing. A push/pull then gets another `timeout`
    /// for its answer (Go: `sendAndReceiveState`); a ping does not.
    pub fn outbound(
        now: Time,
        wire: Arc<Wire>,
        nonces: Nonces,
        opening: Opening,
        deadline: Time,
        timeout: Duration,
    ) -> Self {
        let reader = FrameReader::response(wire);
        let stage = ExchangeStage::Connecting(opening);
        Self { begun: now, ..Self::new(nonces, reader, "".into(), stage, deadline, timeout) }
    }

    /// An exchange that a peer opened, after the prefix has been read. `name` is this node's.
    ///
    /// The peer has `timeout` for its request, longer while bytes keep arriving, and `timeout` again to read the
    /// response.
    pub fn inbound(now: Time, wire: Arc<Wire>, nonces: Nonces, name: NodeName, timeout: Duration) -> Self {
        let reader = FrameReader::request(wire);
        Self::new(nonces, reader, name, ExchangeStage::Reading, now + timeout, timeout)
    }

    /// Lets the peer of an inbound exchange ask for a watch. Otherwise it gets an ordinary ack.
    pub fn allow_watch(&mut self) {
        self.allows_watch = true;
    }

    /// Sets the local port of an outbound connection. Call it before [`handle_connected`](Self::handle_connected).
    /// `port` is called only if the number is needed.
    pub fn set_source_port(&mut self, port: impl FnOnce() -> u16) {
        if let ExchangeStage::Connecting(Opening::Watch { request, .. }) = &mut self.stage {
            request.port = port();
        }
    }

    /// Likewise for the round-trip time that the kernel has measured. Without it, the time to connect counts, which is
    /// too long on a busy host.
    pub(crate) fn set_round_trip(&mut self, rtt: impl FnOnce() -> Option<Duration>) {
        if let ExchangeStage::Connecting(Opening::Map { .. } | Opening::Link { .. }) = self.stage {
            self.is_near = rtt().is_some_and(|rtt| rtt < DISTANT);
        }
    }

    /// Likewise for the maximum segment size. One beyond jumbo frames is that of loopback, and says nothing about a
    /// network.
    pub(crate) fn set_segment_size(&mut self, size: impl FnOnce() -> Option<u16>) {
        if let ExchangeStage::Connecting(Opening::PaddedPing { len: len @ None, .. }) = &mut self.stage {
            *len = size().filter(|size| (ETHERNET_MTU..=padding::PADDING_MAX).contains(size));
        }
    }

    /// Whether the peer would interpret a FIN as the end of this process. The driver must reset such a connection when it
    /// closes it, but must not set `SO_LINGER` earlier.
    pub(crate) fn is_watch(&self) -> bool {
        self.is_watch
    }

    /// The number of bytes that [`handle_connected`](Self::handle_connected) will encode.
    pub fn encoded_len(&self) -> usize {
        match &self.stage {
            ExchangeStage::Connecting(Opening::PushPull { state, .. }) => state.encoded_len(),
            ExchangeStage::Connecting(
                Opening::User { payload, .. }
                | Opening::Map { message: payload, .. }
                | Opening::Rows { message: payload, .. },
            ) => payload.len(),
            _ => 0,
        }
    }

    /// The connection is established. Queues the request in one piece with its prefix and label.
    pub fn handle_connected(&mut self, now: Time) {
        let opening = match std::mem::replace(&mut self.stage, ExchangeStage::Over) {
            ExchangeStage::Connecting(opening) => opening,
            other => return self.stage = other,
        };
        self.traffic.connected = true;
        self.is_near |= now.since(self.begun) < DISTANT;
        let expected = match opening {
            Opening::PushPull { join, state } => {
                let kind = if join { PushPullKind::Join } else { PushPullKind::Routine };
                self.queue_state(Position::Opening, kind, &state);
                if join {
                    self.begin_join(state.is_waiting);
                }
                Expected::State
            }
            Opening::Ping { seq, node } => {
                self.news.push_back(ExchangeNews::Connected);
                self.put(Position::Opening, &encode_ping(seq, &node));
                Expected::Ack { seq, of: AckFor::Ping }
            }
            Opening::PaddedPing { seq, padded, len } => {
                let len = len.unwrap_or(ETHERNET_MTU);
                self.news.push_back(ExchangeNews::Padding(PaddingNews::Sent(len)));
                self.put(Position::Opening, &padding::encode_padded_ping(seq, padded, len));
                Expected::Ack { seq, of: AckFor::PaddedPing }
            }
            Opening::Watch { seq, node, request } => {
                let mut plain = Vec::new();
                encode_watch(seq, node.as_bytes(), &request, &mut plain);
                self.put(Position::Opening, &plain);
                self.is_watch = true;
                Expected::Ack { seq, of: AckFor::Watch }
            }
            Opening::Link { seq, node, hello, since } => self.put_hello(now, seq, &node, *hello, since),
            Opening::User { payload, ticket } => {
                self.put(Position::Opening, &stream::encode_user(&payload, Some(&ticket)));
                Expected::Ack { seq: ticket.seq(), of: AckFor::Message }
            }
            Opening::Map { message, ticket } => self.queue_map(Position::Opening, &message, &ticket),
            Opening::Rows { message, ticket } => {
                self.reader.expect_rows();
                self.put(Position::Opening, &stream::encode_rows(&message, &ticket));
                Expected::Ack { seq: ticket.seq(), of: AckFor::Rows }
            }
            Opening::Step { request, ticket } => {
                self.put(Position::Opening, &stream::encode_step(&request, &ticket));
                Expected::Ack { seq: ticket.seq(), of: AckFor::Step }
            }
        };
        self.stage = ExchangeStage::Asking(expected);
    }

    /// Passes on an input from the pool's machine.
    pub fn handle_input(&mut self, now: Time, input: ExchangeInput) {
        match input {
            ExchangeInput::State(state) => self.handle_answer(now, state),
            ExchangeInput::Message { payload, ticket, deadline } => {
                self.handle_message(now, &payload, &ticket, deadline);
            }
            ExchangeInput::Verdict { verdict, rests: keep_open } => {
                self.handle_verdict(now, verdict, keep_open)
            }
            ExchangeInput::Reply(answer) => self.handle_reply(now, &answer),
            ExchangeInput::Finish => self.handle_finish(now),
            ExchangeInput::Link(input) => self.handle_link_input(now, input),
        }
    }

    /// Sends another message if the connection is idle, and otherwise does nothing. The response must arrive before
    /// `deadline`.
    pub fn handle_message(&mut self, _now: Time, payload: &[u8], ticket: &Ticket, deadline: Time) {
        if let ExchangeStage::Idle = self.stage {
            self.deadline = deadline;
            self.is_idle = false;
            self.reader.next();
            if self.is_map {
                self.stage = ExchangeStage::Asking(self.queue_map(Position::Later, payload, ticket));
                return;
            }
            self.put(Position::Later, &stream::encode_user(payload, Some(ticket)));
            self.stage = ExchangeStage::Asking(Expected::Ack { seq: ticket.seq(), of: AckFor::Message });
        }
    }

    /// Sends the application's verdict on the received message. If `keep_open` is set, the connection then stays open.
    pub fn handle_verdict(&mut self, now: Time, verdict: Verdict, keep_open: bool) {
        let why = verdict.err().map(Refusal::encode);
        self.acknowledge(now, why.as_deref(), if keep_open { AfterAck::KeepOpen } else { AfterAck::Close });
    }

    /// Responds to a migration step, which ends the exchange, to a map message or to a request for a watch. For a
    /// push/pull, `answer` is the reason why it is refused.
    pub fn handle_reply(&mut self, now: Time, answer: &[u8]) {
        if let ExchangeStage::WatchOffered { seq } = self.stage {
            self.send_last(&encode_ack(seq, Some(answer)), Ok(()));
            if WatchResponse::decode(answer) == WatchResponse::Accepted {
                self.begin_watch();
            }
            return;
        }
        if let ExchangeStage::Parked { .. } = self.stage {
            self.deadline = now + self.timeout;
            return self.send_error(answer, Ok(()));
        }
        self.message_due = now + self.timeout;
        self.acknowledge(now, Some(answer), if self.is_map { AfterAck::KeepOpen } else { AfterAck::Close });
    }

    /// The peer of an inbound exchange runs on this host, so compressing the map for it would only cost time.
    pub(crate) fn set_on_this_host(&mut self) {
        self.is_near = true;
    }

    fn begin_watch(&mut self) {
        self.is_watch = true;
        self.stage = ExchangeStage::Watching;
        self.deadline = Time::FAR;
    }

    fn acknowledge(&mut self, now: Time, payload: Option<&[u8]>, after: AfterAck) {
        if let ExchangeStage::AwaitingVerdict { seq } = self.stage {
            self.deadline = now + self.timeout;
            self.put(Position::Later, &encode_ack(seq, payload));
            self.stage = match after {
                AfterAck::KeepOpen => ExchangeStage::Acknowledging,
                AfterAck::Close => ExchangeStage::Ending(Ok(())),
            };
        }
    }

    /// Ends a connection that is idle, or will be once everything is written.
    pub fn handle_finish(&mut self, _now: Time) {
        match self.stage {
            ExchangeStage::Acknowledging => self.stage = ExchangeStage::Ending(Ok(())),
            _ if self.is_idle => self.end(Ok(())),
            _ => {}
        }
    }

    /// The number of bytes that [`handle_bytes`](Self::handle_bytes) would decrypt or decompress at once for `chunk`;
    /// see [`FrameReader::decoded_len`].
    pub fn decoded_len(&self, chunk: &[u8]) -> usize {
        self.reader.decoded_len(chunk)
    }

    /// Bytes have arrived from the peer.
    pub fn handle_bytes(&mut self, now: Time, chunk: &[u8]) {
        self.traffic.received += chunk.len() as u64;
        let frame = match &self.stage {
            ExchangeStage::Asking(_) | ExchangeStage::Awaiting(_) | ExchangeStage::Reading => {
                self.refusals.on_bytes(chunk);
                self.reader.push(chunk)
            }
            ExchangeStage::Linked(_) => return self.handle_link_bytes(now, chunk),
            // No member sends anything on a watch.
            ExchangeStage::Watching => return self.end(Ok(())),
            // Only one message may be in progress in each direction, so further bytes are ignored.
            _ => return,
        };
        if std::mem::take(&mut self.is_idle) {
            self.deadline = now + self.timeout;
            self.message_due = now + self.timeout;
            // Most messages arrive in one piece, and have their own news.
            if let Ok(None) = frame {
                self.report_progress(now);
            }
        } else if self.is_map
            || matches!(
                self.stage,
                ExchangeStage::Reading
                    | ExchangeStage::Awaiting(Expected::State | Expected::Ack { of: AckFor::Rows, .. })
            )
        {
            self.extend_deadline(now, self.reader.size() as u64);
        }
        self.announce_push_pull();
        match frame {
            Ok(None) => self.report_map_progress(now),
            Ok(Some(frame)) => self.handle_frame(now, frame),
            Err(refused) => self.refuse(refused),
        }
    }

    /// The peer has closed its sending side. It may still read: Go peers do not half-close, but others might.
    pub fn handle_eof(&mut self, _now: Time) {
        match self.stage {
            ExchangeStage::Reading if !self.reader.has_begun() => self.end(Ok(())),
            ExchangeStage::Idle | ExchangeStage::Linked(_) => self.end(Ok(())),
            ExchangeStage::Watching => {
                self.news.push_back(ExchangeNews::HungUp);
                self.end(Ok(()));
            }
            ExchangeStage::Awaiting(_) if self.ends_well_by_eof() => self.end(Ok(())),
            ExchangeStage::Reading | ExchangeStage::Awaiting(_) | ExchangeStage::Asking(_) => {
                let why = self.reader.eof().why;
                self.end(Err(why.into()));
            }
            // The peer has given up: it does not wait for the verdict.
            ExchangeStage::Connecting(_)
            | ExchangeStage::AwaitingVerdict { .. }
            | ExchangeStage::LinkOffered { .. }
            | ExchangeStage::WatchOffered { .. } => self.end(Err(ExchangeError::Closed)),
            ExchangeStage::Parked { .. }
            | ExchangeStage::Acknowledging
            | ExchangeStage::Ending(_)
            | ExchangeStage::Over => {}
        }
    }

    /// The connection could not be opened or has broken, or the driver gives up.
    pub fn handle_failure(&mut self, _now: Time, error: ExchangeError) {
        self.gave_up |= matches!(self.stage, ExchangeStage::Awaiting(Expected::State));
        match std::mem::replace(&mut self.stage, ExchangeStage::Over) {
            // The first error is the cause.
            ExchangeStage::Ending(Err(first)) => self.end(Err(first)),
            ExchangeStage::Over => {}
            // A link resumes on another connection, so nothing has failed.
            ExchangeStage::Idle | ExchangeStage::Linked(_) => self.end(Ok(())),
            _ if self.is_idle => self.end(Ok(())),
            _ => self.end(Err(error)),
        }
    }

    /// Responds to a push/pull with this node's state, or to a comparison of broadcasts with its part `relay`.
    pub fn handle_answer(&mut self, now: Time, state: OwnState) {
        if let ExchangeStage::AwaitingVerdict { .. } = self.stage {
            return self.handle_reply(now, &state.relay);
        }
        if let ExchangeStage::Parked { kind } = self.stage {
            self.deadline = now + self.timeout;
            self.message_due = now + self.timeout;
            self.queue_state(Position::Later, kind, &state);
            self.stage = ExchangeStage::Ending(Ok(()));
        }
    }

    /// `left` of the polled bytes are still to be written. This call is optional; without it, the peer has less time to
    /// read a large state.
    pub fn handle_partly_written(&mut self, now: Time, left: usize) {
        if let ExchangeStage::Linked(channel) = &mut self.stage {
            channel.handle_partly_written(now);
            self.deadline = channel.deadline();
        } else if self.is_map
            || matches!(
                self.stage,
                ExchangeStage::Asking(Expected::State | Expected::Ack { of: AckFor::Rows, .. })
                    | ExchangeStage::Ending(_)
            )
        {
            self.extend_deadline(now, self.traffic.sent.saturating_sub(left as u64));
        }
    }

    /// Extends the deadline of a message of which `passed` bytes have been transferred.
    fn extend_deadline(&mut self, now: Time, passed: u64) {
        let latest = self.message_due + Duration::from_secs(passed / RATE_MIN);
        self.deadline = self.deadline.max(latest.min(now + self.timeout));
    }

    /// All bytes that were polled are written.
    pub fn handle_written(&mut self, now: Time) {
        if self.outgoing.is_some() {
            return;
        }
        match &mut self.stage {
            ExchangeStage::Acknowledging => {
                self.reader.next();
                self.is_idle = true;
                self.deadline = now + IDLE_TIMEOUT_INBOUND;
                self.stage = ExchangeStage::Reading;
            }
            &mut ExchangeStage::Asking(expected) => {
                if let Expected::State | Expected::Ack { of: AckFor::Rows, .. } = expected {
                    self.deadline = now + self.timeout;
                    self.message_due = now + self.timeout;
                }
                self.stage = ExchangeStage::Awaiting(expected);
            }
            ExchangeStage::Ending(ending) => {
                let ending = std::mem::replace(ending, Ok(()));
                self.end(ending);
            }
            ExchangeStage::Linked(_) => self.handle_link_written(now),
            _ => {}
        }
    }

    /// Handles the deadline of [`poll_timeout`](Self::poll_timeout), if it has passed.
    pub fn handle_timeout(&mut self, now: Time) {
        if now >= self.deadline {
            let connects = matches!(self.stage, ExchangeStage::Connecting(_));
            let error = if connects { ExchangeError::ConnectTimeout } else { ExchangeError::Timeout };
            self.handle_failure(now, error);
        }
    }

    /// Bytes to be written now.
    pub fn poll_write(&mut self) -> Option<Bytes> {
        self.outgoing.take().or_else(|| self.next_link_frame())
    }

    /// The next event for the machine.
    pub fn poll_news(&mut self) -> Option<ExchangeNews> {
        self.news.pop_front()
    }

    /// When [`handle_timeout`](Self::handle_timeout) must be called; `None` for a watch, and once over.
    pub fn poll_timeout(&self) -> Option<Time> {
        let is_timed = !matches!(self.stage, ExchangeStage::Watching | ExchangeStage::Over);
        is_timed.then_some(self.deadline).filter(|deadline| !self.is_link() || *deadline < Time::FAR)
    }

    /// The traffic so far. When the exchange has ended or is dropped, pass it to
    /// [`Machine::handle_traffic`](crate::pool::machine::Machine::handle_traffic).
    pub fn traffic(&self) -> Traffic {
        self.traffic
    }

    /// Whether nothing is in progress: the connection is kept for the next message.
    pub fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Whether the peer is waiting for the verdict on its message. It would take a normal close as an acknowledgement.
    pub fn owes_verdict(&self) -> bool {
        matches!(self.stage, ExchangeStage::AwaitingVerdict { .. })
    }

    /// Whether the connection must be closed with a reset. That is so while a verdict is owed, and while the response
    /// to a push/pull is outstanding: the peer merges a state unless it notices that this node has given up, and it
    /// doesn't notice a normal close.
    pub fn ends_by_reset(&self) -> bool {
        self.gave_up || self.owes_verdict() || matches!(self.stage, ExchangeStage::Awaiting(Expected::State))
    }

    /// Whether a normal close by the peer would mean that it has the message. Go nodes close without a response.
    pub fn ends_well_by_eof(&self) -> bool {
        let ExchangeStage::Awaiting(Expected::Ack { of, .. }) = self.stage else { return false };
        !matches!(of, AckFor::Ping | AckFor::PaddedPing | AckFor::Watch) && !self.reader.has_begun()
    }

    /// Whether the request is still unanswered, and can safely be sent twice.
    pub fn may_ask_again(&self) -> bool {
        let (ExchangeStage::Asking(expected) | ExchangeStage::Awaiting(expected)) = &self.stage else {
            return false;
        };
        matches!(expected, Expected::State | Expected::Ack { of: AckFor::Ping, .. })
            && !self.reader.has_begun()
    }

    /// Whether the exchange has ended. Its last news may still be waiting.
    pub fn is_over(&self) -> bool {
        matches!(self.stage, ExchangeStage::Over)
    }

    fn new(
        nonces: Nonces,
        reader: FrameReader,
        name: NodeName,
        stage: ExchangeStage,
        deadline: Time,
        timeout: Duration,
    ) -> Self {
        Self {
            nonces,
            timeout,
            deadline,
            message_due: deadline,
            name,
            stage,
            reader,
            outgoing: None,
            news: VecDeque::new(),
            is_announced: false,
            is_idle: false,
            gave_up: false,
            is_map: false,
            progress_due: Time::ZERO,
            begun: Time::ZERO,
            is_near: false,
            allows_watch: false,
            allows_link: false,
            is_watch: false,
            refusals: Refusals::default(),
            traffic: Traffic::default(),
        }
    }

    /// Reports a push/pull as soon as its type is known, which on a plain stream is long before its end.
    fn announce_push_pull(&mut self) {
        let is_inbound = matches!(self.stage, ExchangeStage::Reading);
        if is_inbound && !self.is_announced && self.reader.kind() == Some(MessageType::PushPull) {
            self.is_announced = true;
            self.news.push_back(ExchangeNews::PushPullBegun);
        }
    }

    fn report_map_progress(&mut self, now: Time) {
        let is_response =
            matches!(self.stage, ExchangeStage::Awaiting(Expected::Ack { of: AckFor::Map, .. }));
        let is_request = self.is_map && matches!(self.stage, ExchangeStage::Reading);
        if (is_response || is_request) && now >= self.progress_due {
            self.report_progress(now);
        }
    }

    fn report_progress(&mut self, now: Time) {
        self.progress_due = now + PROGRESS_INTERVAL;
        self.news.push_back(ExchangeNews::NextBegun);
    }

    /// Sends the last message of the exchange.
    fn send_last(&mut self, plain: &[u8], ending: Result<(), ExchangeError>) {
        self.put(Position::Later, plain);
        self.stage = ExchangeStage::Ending(ending);
    }

    /// Wraps a message in the layers and queues it for writing.
    fn put(&mut self, position: Position, plain: &[u8]) {
        let wrap = if self.is_map && self.is_near { stream::frame_uncompressed } else { stream::frame };
        let frame = wrap(self.reader.wire(), &mut self.nonces, position == Position::Opening, plain);
        self.send(frame);
    }

    fn queue_map(&mut self, position: Position, message: &[u8], ticket: &Ticket) -> Expected {
        self.is_map = true;
        self.message_due = self.deadline;
        self.reader.expect_map();
        self.put(position, &stream::encode_map(message, ticket));
        Expected::Ack { seq: ticket.seq(), of: AckFor::Map }
    }

    fn queue_state(&mut self, position: Position, kind: PushPullKind, state: &OwnState) {
        let wire = self.reader.wire();
        let write = |put: &mut dyn FnMut(&[u8])| state.write(kind == PushPullKind::Join, put);
        let (frame, front) = stream::frame_pieces(
            wire,
            &mut self.nonces,
            position == Position::Opening,
            state.encoded_len(),
            write,
        );
        self.traffic.local_state = Some((frame.len() - front) as u64);
        self.send(frame);
    }

    fn send(&mut self, frame: Vec<u8>) {
        self.traffic.sent += frame.len() as u64;
        self.outgoing = Some(frame.into());
    }

    fn end(&mut self, ending: Result<(), ExchangeError>) {
        self.stage = ExchangeStage::Over;
        self.outgoing = None;
        let news = match ending {
            Ok(()) => ExchangeNews::Finished,
            Err(error) => ExchangeNews::Failed(self.explain(error)),
        };
        self.news.push_back(news);
    }
}

fn encode_ping(seq: u32, node: &NodeName) -> Vec<u8> {
    let mut plain = Vec::new();
    let node = node.as_bytes().into();
    encode(&Message::Ping(Ping { seq, node, ..Ping::default() }), &mut plain);
    plain
}

fn encode_ack(seq: u32, payload: Option<&[u8]>) -> Vec<u8> {
    let mut plain = Vec::new();
    encode(&Message::Ack(Ack { seq, payload: payload.map(Into::into), ..Ack::default() }), &mut plain);
    plain
}
