//! Reads messages from streams, and removes their layers.
//!
//! A connection has one request and at most one response. Counts and lengths show where a message ends,
//! and bytes after it are ignored. Another request may follow only a user message with an ack
//! ([`FrameReader::next`]).

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::budget::Reservation;
use super::compress::{self, Coder};
use super::decode::{
    decode_abilities, decode_ack, decode_error_reply, decode_extension, decode_ping, decode_user_header,
};
use super::error::Refused;
use super::frame::{ENCRYPT, UNIT_HEAD_LEN, unit_aad};
use super::keyring::Key;
use super::label::{self, WhichLabel};
use super::layers::Wire;
use super::limits::{
    DECOMPRESSED_MAX, MAP_MESSAGE_MAX, ROWS_MESSAGE_MAX, STREAM_COMPRESSED_MAX, STREAM_RECORD_MAX,
    STREAM_UNIT_MAX, USER_MESSAGE_MAX,
};
use super::link::Hello;
use super::message::{Addressee, MessageType, Ticket, UserHeader, blob_bytes};
use super::msgpack::scan::Scan;
use super::padding;
use super::push_pull::{RemoteState, StateReader, checked};
use super::seal;
use super::step::StepRequest;
use super::watch::WatchRequest;
use crate::base::name::NodeName;

pub use super::frame::{
    encode_map, encode_rows, encode_step, encode_user, frame, frame_pieces, frame_uncompressed,
};

/// A message on a stream, without layers.
#[derive(Debug, Clone)]
pub enum Frame {
    /// A request. An empty name is for any node.
    Ping {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
    },
    /// A ping for any node that asks for an ack with padding.
    PadAck {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The padding, in bytes.
        len: u16,
    },
    /// A ping that asks to keep the connection as a watch.
    Watch {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
        /// What the sender asks for.
        request: WatchRequest,
    },
    /// A ping that opens the connection of a link.
    Hello {
        /// The sequence number, which the ack repeats.
        seq: u32,
        /// The receiver's name.
        node: NodeName,
        /// The first message of the link.
        hello: Box<Hello>,
    },
    /// The response to a ping, or to a user message with a ticket. The payload then says why the message was
    /// not accepted; empty if it was.
    Ack {
        /// The sequence number of the request.
        seq: u32,
        /// The response, which may be empty.
        payload: Bytes,
        /// The sender's boot id, which only the welcome of a link has; otherwise 0.
        boot_id: u64,
        /// What the sender of a welcome can read, such as [`CAN_READ_HEADERS`](super::link::CAN_READ_HEADERS).
        abilities: u8,
    },
    /// A request, and its response.
    PushPull(RemoteState),
    /// A request. With a ticket, the sender waits for an ack.
    User {
        /// The bytes of the application.
        payload: Bytes,
        /// Identifies the message and its receiver.
        ticket: Option<Ticket>,
    },
    /// A message of the shared map. The response is the payload of the ack.
    Map {
        /// The encoded message.
        message: Bytes,
        /// Identifies the message and its receiver.
        ticket: Ticket,
    },
    /// The request of a comparison of broadcasts. The response is the payload of the ack.
    Rows {
        /// The encoded message.
        message: Bytes,
        /// Identifies the message and its receiver.
        ticket: Ticket,
    },
    /// A request to take a step of a migration.
    Step {
        /// What the sender asks for.
        request: StepRequest,
        /// Identifies the message and its receiver.
        ticket: Ticket,
    },
    /// The same for a step that this version does not know. An empty ack says so.
    UnknownStep {
        /// Identifies the message and its receiver.
        ticket: Option<Ticket>,
    },
    /// The response to a refused request.
    Error(String),
}

impl Frame {
    /// The type byte that the message has on the wire.
    pub fn message_type(&self) -> MessageType {
        match self {
            Self::Ping { .. } | Self::PadAck { .. } | Self::Watch { .. } | Self::Hello { .. } => {
                MessageType::Ping
            }
            Self::Ack { .. } => MessageType::Ack,
            Self::PushPull(_) => MessageType::PushPull,
            Self::User { .. }
            | Self::Map { .. }
            | Self::Rows { .. }
            | Self::Step { .. }
            | Self::UnknownStep { .. } => MessageType::User,
            Self::Error(_) => MessageType::Err,
        }
    }
}

/// A stream that can't be read, and the response to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamRefused {
    /// The reason.
    pub why: Refused,
    /// The text for the peer; `None` where Go closes the connection without an answer.
    pub reply: Option<String>,
}

/// Reads a message that arrives in pieces. The buffer grows with the bytes that arrive, not with the lengths
/// that the peer announces.
#[derive(Debug)]
pub struct FrameReader {
    wire: Arc<Wire>,
    is_request: bool,
    stage: FrameStage,
    bytes: Vec<u8>,
    /// Memory for the bytes.
    share: Reservation,
    /// Bytes received.
    received_len: usize,
    /// Bytes of the label header and of the head of an encrypted unit.
    front: usize,
    /// Where the current layer begins.
    at: usize,
    /// A layer was removed, so that no more bytes belong to the message.
    is_whole: bool,
    /// The key that has decrypted the message.
    key: Option<Key>,
    kind: Option<MessageType>,
    record_max: usize,
}

#[derive(Debug)]
enum FrameStage {
    /// The label header of a request.
    Label,
    /// Encrypted or not.
    Outer,
    /// The record around the compressed message.
    Compressed(Scan),
    Type,
    /// A message that is one record.
    Record(MessageType, Scan),
    UserHeader(Scan),
    UserPayload {
        place: Range<usize>,
        ticket: Option<Ticket>,
        kind: PayloadKind,
    },
    State(StateReader),
    /// The message is complete, or refused.
    Over,
}

/// What follows the header of a user message.
#[derive(Debug, Clone, Copy)]
enum PayloadKind {
    User,
    Map,
    Rows,
}

enum ReadStep {
    Next(FrameStage),
    Found(Frame),
}

impl FrameReader {
    /// For a connection that a peer opened. The prefix has been removed.
    pub fn request(wire: Arc<Wire>) -> Self {
        Self::new(wire, true, FrameStage::Label)
    }

    /// For a connection that this node opened.
    pub fn response(wire: Arc<Wire>) -> Self {
        Self::new(wire, false, FrameStage::Outer)
    }

    /// Adds received bytes, and returns the message once it is complete.
    pub fn push(&mut self, chunk: &[u8]) -> Result<Option<Frame>, StreamRefused> {
        if matches!(self.stage, FrameStage::Over) {
            return Ok(None);
        }
        if !self.share.cover(self.bytes.len() + chunk.len()) {
            let stage = std::mem::replace(&mut self.stage, FrameStage::Over);
            return Err(self.refused(Refused::TooMuchHeld, &stage));
        }
        self.received_len += chunk.len();
        self.bytes.extend_from_slice(chunk);
        loop {
            let mut stage = std::mem::replace(&mut self.stage, FrameStage::Over);
            match self.step(&mut stage) {
                Ok(Some(ReadStep::Next(next))) => self.stage = next,
                Ok(Some(ReadStep::Found(frame))) => return Ok(Some(frame)),
                Ok(None) if self.is_whole => {
                    return Err(StreamRefused { why: Refused::EndOfStream, reply: None });
                }
                Ok(None) => {
                    self.stage = stage;
                    return Ok(None);
                }
                Err(why) => return Err(self.refused(why, &stage)),
            }
        }
    }

    /// How much [`push`](Self::push) would decrypt or decompress with `chunk`, in bytes: 10 kB may become 40 MB.
    pub fn decoded_len(&self, chunk: &[u8]) -> usize {
        let have = self.bytes.len() + chunk.len();
        match &self.stage {
            FrameStage::Label | FrameStage::Outer => {
                let begun = self.bytes.get(self.at..).unwrap_or_default();
                match unit_end(begun) {
                    Some(end) if end <= begun.len() + chunk.len() => compress::work_at_most(end),
                    Some(_) => 0,
                    None if begun.is_empty() => self.work_in(chunk),
                    // The label header or the head of an encrypted unit is incomplete.
                    None => self.work_in(&[begun, chunk].concat()),
                }
            }
            FrameStage::Compressed(scan) if scan.needs() <= have => match self.bytes.get(scan.start()..) {
                Some(begun) if have < compress::MEASURED_MAX => compress::work(&[begun, chunk].concat()),
                _ => have,
            },
            _ => 0,
        }
    }

    /// The same for a message that begins with `chunk`.
    fn work_in(&self, chunk: &[u8]) -> usize {
        let message = match (&self.stage, label::split(chunk)) {
            (FrameStage::Label, Ok((_, rest))) => rest,
            (FrameStage::Label, _) => return 0,
            _ => chunk,
        };
        match message.split_first() {
            Some((&ENCRYPT, _)) => {
                unit_end(message).filter(|&end| end <= message.len()).map_or(0, compress::work_at_most)
            }
            Some((&COMPRESS, record)) => {
                let whole = Scan::of_record(0).advance(record, STREAM_COMPRESSED_MAX);
                whole.ok().flatten().map_or(0, compress::work)
            }
            _ => 0,
        }
    }

    /// The peer has closed the connection before the end of the message.
    pub fn eof(&mut self) -> StreamRefused {
        let why = match std::mem::replace(&mut self.stage, FrameStage::Over) {
            FrameStage::Label if !self.bytes.is_empty() => Refused::LabelTruncated,
            _ => Refused::EndOfStream,
        };
        StreamRefused { why, reply: None }
    }

    /// Waits for another message, which has no label header.
    pub fn next(&mut self) {
        *self = Self::new(Arc::clone(&self.wire), self.is_request, FrameStage::Outer);
    }

    /// The message is the ack of a message of the shared map, which is longer than other acks.
    pub fn expect_map(&mut self) {
        self.record_max = MAP_MESSAGE_MAX;
    }

    /// The same for the response of a comparison of broadcasts.
    pub fn expect_rows(&mut self) {
        self.record_max = ROWS_MESSAGE_MAX;
    }

    /// The layers of this stream, with the label that the peer chose.
    pub fn wire(&self) -> &Wire {
        &self.wire
    }

    /// The type of the message, once it is known.
    pub fn kind(&self) -> Option<MessageType> {
        self.kind
    }

    /// Bytes of the message as received, without label header and the head of an encrypted unit.
    pub fn size(&self) -> usize {
        self.received_len.saturating_sub(self.front)
    }

    /// Valid once the message is complete.
    pub fn is_encrypted(&self) -> bool {
        self.key.is_some()
    }

    /// The key that has decrypted the message.
    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_ref()
    }

    /// Whether a request that was refused for its label is encrypted. `None` if too little of it has arrived.
    pub(crate) fn looks_encrypted(&self) -> Option<bool> {
        super::notice::is_encrypted(&self.bytes)
    }

    /// Whether a part of a message has arrived.
    pub fn has_begun(&self) -> bool {
        !self.bytes.is_empty() || self.kind.is_some()
    }

    fn new(wire: Arc<Wire>, is_request: bool, stage: FrameStage) -> Self {
        let share = wire.budget.share();
        Self {
            wire,
            is_request,
            stage,
            bytes: Vec::new(),
            share,
            received_len: 0,
            front: 0,
            at: 0,
            is_whole: false,
            key: None,
            kind: None,
            record_max: STREAM_RECORD_MAX,
        }
    }

    /// `None` if the stage needs more bytes.
    fn step(&mut self, stage: &mut FrameStage) -> Result<Option<ReadStep>, Refused> {
        match stage {
            FrameStage::Label => self.label(),
            FrameStage::Outer => self.outer(),
            FrameStage::Compressed(scan) => self.compressed(scan),
            FrameStage::Type => self.message_type(),
            FrameStage::Record(kind, scan) => self.record(*kind, scan),
            FrameStage::UserHeader(scan) => self.user_header(scan),
            FrameStage::UserPayload { place, ticket, kind } => {
                Ok(self.user_payload(place.clone(), ticket, *kind))
            }
            FrameStage::State(state) => self.state(state),
            FrameStage::Over => Ok(None),
        }
    }

    fn label(&mut self) -> Result<Option<ReadStep>, Refused> {
        let (received, rest) = match label::split(&self.bytes) {
            Ok(([], [])) | Err(Refused::LabelTruncated) => return Ok(None),
            split => split?,
        };
        let which = self.wire.check_label(received)?;
        self.at = self.bytes.len() - rest.len();
        // The response has the label that the peer chose.
        if let Some(swapped) = self.wire.with_labels_swapped().filter(|_| which == WhichLabel::Other) {
            self.wire = Arc::new(swapped);
        }
        self.front = self.at;
        Ok(Some(ReadStep::Next(FrameStage::Outer)))
    }

    fn outer(&mut self) -> Result<Option<ReadStep>, Refused> {
        let has_keys = !self.wire.keyring.is_empty();
        match self.first() {
            None => Ok(None),
            Some(ENCRYPT) if has_keys => self.encrypted(),
            Some(ENCRYPT) => Err(Refused::Encrypted),
            Some(_) if has_keys && self.wire.verify_incoming => Err(Refused::NotEncrypted),
            Some(_) => Ok(self.inner()),
        }
    }

    fn encrypted(&mut self) -> Result<Option<ReadStep>, Refused> {
        let unit = self.bytes.get_mut(self.at..).unwrap_or_default();
        let Some((head, payload)) = unit.split_first_chunk_mut::<UNIT_HEAD_LEN>() else { return Ok(None) };
        let [_, a, b, c, d] = *head;
        let announced = u32::from_be_bytes([a, b, c, d]);
        let len = checked(announced.into(), STREAM_UNIT_MAX).ok_or(Refused::UnitTooLong(announced))?;
        let Some(payload) = payload.get_mut(..len) else { return Ok(None) };
        let aad = unit_aad(head, &self.wire.label);
        let (message, key) = seal::open_with_key(&self.wire.keyring, &aad, payload, &mut Vec::new())?;
        if message.is_empty() {
            return Err(Refused::Empty);
        }
        self.front += UNIT_HEAD_LEN;
        self.at += UNIT_HEAD_LEN + message.start;
        self.bytes.truncate(self.at + message.len());
        self.is_whole = true;
        self.key = Some(key.clone());
        Ok(self.inner())
    }

    /// Inside the encryption: compressed or not.
    fn inner(&self) -> Option<ReadStep> {
        Some(ReadStep::Next(match self.first()? {
            COMPRESS => FrameStage::Compressed(Scan::of_record(self.at + 1)),
            _ => FrameStage::Type,
        }))
    }

    fn compressed(&mut self, scan: &mut Scan) -> Result<Option<ReadStep>, Refused> {
        let Some(record) = scan.advance(&self.bytes, STREAM_COMPRESSED_MAX)? else { return Ok(None) };
        let mut message = Vec::new();
        let mut share = self.wire.budget.share();
        // An estimate could refuse messages although there is memory for them.
        if !share.cover(compress::unpacked_len(record).min(DECOMPRESSED_MAX)) {
            return Err(Refused::TooMuchHeld);
        }
        Coder::default().unpack(record, DECOMPRESSED_MAX, &mut message)?;
        if message.is_empty() {
            return Err(Refused::DecompressedEmpty);
        }
        share.cover(message.capacity());
        self.bytes = message;
        self.share = share;
        self.at = 0;
        self.is_whole = true;
        Ok(Some(ReadStep::Next(FrameStage::Type)))
    }

    fn message_type(&mut self) -> Result<Option<ReadStep>, Refused> {
        let Some(first) = self.first() else { return Ok(None) };
        let scan = Scan::of_record(self.at + 1);
        let kind = MessageType::from_byte(first).ok_or(Refused::UnknownType(first))?;
        let stage = match (kind, self.is_request) {
            (MessageType::PushPull, _) => FrameStage::State(StateReader::new(scan)),
            (MessageType::User, true) => FrameStage::UserHeader(scan),
            (MessageType::Ping, true) | (MessageType::Ack | MessageType::Err, false) => {
                FrameStage::Record(kind, scan)
            }
            _ => return Err(Refused::UnknownType(first)),
        };
        self.kind = Some(kind);
        Ok(Some(ReadStep::Next(stage)))
    }

    fn record(&self, kind: MessageType, scan: &mut Scan) -> Result<Option<ReadStep>, Refused> {
        let Some(record) = scan.advance(&self.bytes, self.record_max)? else { return Ok(None) };
        Ok(Some(ReadStep::Found(match kind {
            MessageType::Ping => {
                let ping = decode_ping(record)?;
                let node = ping.node.as_ref().into();
                if let Some(hello) = decode_extension(record, b"Link", Hello::decode)? {
                    return Ok(Some(ReadStep::Found(Frame::Hello {
                        seq: ping.seq,
                        node,
                        hello: hello.into(),
                    })));
                }
                if ping.node.is_empty()
                    && let Some(len) = decode_extension(record, b"PadAck", padding::decode_len)?
                {
                    return Ok(Some(ReadStep::Found(Frame::PadAck { seq: ping.seq, len })));
                }
                match decode_extension(record, b"Watch", WatchRequest::decode)? {
                    Some(request) => Frame::Watch { seq: ping.seq, node, request },
                    None => Frame::Ping { seq: ping.seq, node },
                }
            }
            MessageType::Ack => {
                let ack = decode_ack(record)?;
                let payload = Bytes::copy_from_slice(blob_bytes(&ack.payload));
                Frame::Ack {
                    seq: ack.seq,
                    payload,
                    boot_id: ack.boot_id,
                    abilities: decode_abilities(record)?,
                }
            }
            _ => Frame::Error(String::from_utf8_lossy(&decode_error_reply(record)?.text).into_owned()),
        })))
    }

    fn user_header(&self, scan: &mut Scan) -> Result<Option<ReadStep>, Refused> {
        let Some(record) = scan.advance(&self.bytes, STREAM_RECORD_MAX)? else { return Ok(None) };
        let UserHeader { ack, step, map, rows, to, len } = decode_user_header(record)?;
        let ticket =
            Ticket::decode(&ack).map(|ticket| Ticket { to: Addressee::decode(&to).map(Box::new), ..ticket });
        if len == 0 && !step.is_empty() {
            return Ok(Some(ReadStep::Found(match (StepRequest::decode(&step), ticket) {
                (Some(request), Some(ticket)) => Frame::Step { request, ticket },
                (_, ticket) => Frame::UnknownStep { ticket },
            })));
        }
        let (kind, len, max) = match (len, &ticket) {
            (0, Some(_)) if map != 0 => (PayloadKind::Map, map, MAP_MESSAGE_MAX),
            (0, Some(_)) if rows != 0 => (PayloadKind::Rows, rows, ROWS_MESSAGE_MAX),
            _ => (PayloadKind::User, len, USER_MESSAGE_MAX),
        };
        let len = checked(len, max).ok_or(Refused::UserMessageLen(len))?;
        let place = scan.end()..scan.end() + len;
        Ok(Some(ReadStep::Next(FrameStage::UserPayload { place, ticket, kind })))
    }

    fn user_payload(
        &mut self,
        place: Range<usize>,
        ticket: &mut Option<Ticket>,
        kind: PayloadKind,
    ) -> Option<ReadStep> {
        if self.bytes.len() < place.end {
            return None;
        }
        let payload = Bytes::from(std::mem::take(&mut self.bytes)).slice(place);
        self.share.cover(0);
        Some(ReadStep::Found(match (kind, ticket.take()) {
            (PayloadKind::Map, Some(ticket)) => Frame::Map { message: payload, ticket },
            (PayloadKind::Rows, Some(ticket)) => Frame::Rows { message: payload, ticket },
            (_, ticket) => Frame::User { payload, ticket },
        }))
    }

    fn state(&mut self, state: &mut StateReader) -> Result<Option<ReadStep>, Refused> {
        let is_complete = state.advance(&self.bytes)?;
        let message = if self.is_whole { self.bytes.capacity() } else { self.bytes.len() };
        if !self.share.cover(message + state.index_size()) {
            return Err(Refused::TooMuchHeld);
        }
        if !is_complete {
            return Ok(None);
        }
        let share = std::mem::replace(&mut self.share, self.wire.budget.share());
        let bytes = Bytes::from(std::mem::take(&mut self.bytes));
        Ok(Some(ReadStep::Found(Frame::PushPull(state.finish(bytes, share, self.is_encrypted())))))
    }

    /// Go answers only what is refused in an outer layer of a request.
    fn refused(&self, why: Refused, stage: &FrameStage) -> StreamRefused {
        let is_outer_layer = matches!(stage, FrameStage::Outer | FrameStage::Compressed(_));
        StreamRefused { why, reply: why.reply().filter(|_| self.is_request && is_outer_layer) }
    }

    /// The first byte of the current layer.
    fn first(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }
}

const COMPRESS: u8 = MessageType::Compress as u8;

/// Where the encrypted unit at the start of `message` ends.
fn unit_end(message: &[u8]) -> Option<usize> {
    let (&[kind, ref len @ ..], _) = message.split_first_chunk::<UNIT_HEAD_LEN>()?;
    let len = usize::try_from(u32::from_be_bytes(*len)).ok()?;
    (kind == ENCRYPT).then(|| UNIT_HEAD_LEN.saturating_add(len))
}
