//! Handles the complete requests and responses that an exchange has read.

use bytes::Bytes;

use super::{Exchange, encode_ack};
use crate::base::time::Time;
use crate::pool::exchange::error::{ExchangeError, Refusal};
use crate::pool::exchange::news::{ExchangeNews, MapRequest, PaddingNews};
use crate::pool::exchange::stage::{
    AckFor, ExchangeStage, Expected, IDLE_TIMEOUT, PushPullKind, VERDICT_WAIT_MAX,
};
use crate::wire::encode::encode_error_reply;
use crate::wire::message::{ErrorReply, MessageType, Ticket};
use crate::wire::padding::padding;
use crate::wire::stream::Frame;
use crate::wire::watch::WatchResponse;

impl Exchange {
    pub(super) fn handle_frame(&mut self, now: Time, frame: Frame) {
        if let Frame::PushPull(_) = &frame {
            self.traffic.remote_state = Some(self.reader.size() as u64);
        }
        match self.stage {
            ExchangeStage::Reading => self.handle_request(now, frame),
            ExchangeStage::Asking(expected) | ExchangeStage::Awaiting(expected) => {
                self.handle_response(now, expected, frame)
            }
            _ => {}
        }
    }

    fn handle_request(&mut self, now: Time, frame: Frame) {
        self.is_map = matches!(frame, Frame::Map { .. });
        match frame {
            Frame::PushPull(state) => {
                self.deadline = now + self.timeout;
                let kind = if state.join { PushPullKind::Join } else { PushPullKind::Routine };
                self.stage = ExchangeStage::Parked { kind };
                self.news.push_back(ExchangeNews::RemoteState(state));
            }
            Frame::Watch { seq, node, request } if self.allows_watch && node == self.name => {
                self.deadline = now + self.timeout;
                self.stage = ExchangeStage::WatchOffered { seq };
                self.news.push_back(ExchangeNews::WatchAsked(request));
            }
            // The caller checks the name, because it knows which of its calls are meant for any node.
            Frame::Hello { seq, hello, .. } if self.allows_link => self.handle_hello(now, seq, hello),
            Frame::Ping { seq, node } | Frame::Watch { seq, node, .. } | Frame::Hello { seq, node, .. }
                if node.is_empty() || node == self.name =>
            {
                self.deadline = now + self.timeout;
                self.send_last(&encode_ack(seq, None), Ok(()));
            }
            Frame::PadAck { seq, len } => {
                self.deadline = now + self.timeout;
                self.send_last(&encode_ack(seq, Some(&padding(len))), Ok(()));
            }
            Frame::User { payload, ticket } => {
                let encrypted = self.reader.is_encrypted();
                let asked = ticket.as_ref().map(Ticket::seq);
                if let Some(seq) = asked {
                    self.deadline = now + VERDICT_WAIT_MAX;
                    self.stage = ExchangeStage::AwaitingVerdict { seq };
                }
                // memberlist delivers no empty messages from streams, so a Go sender doesn't expect that.
                if asked.is_some() || !payload.is_empty() {
                    self.news.push_back(ExchangeNews::User { payload, encrypted, ticket });
                }
                if asked.is_none() {
                    self.end(Ok(()));
                }
            }
            Frame::Map { message, ticket } => {
                self.deadline = now + self.timeout;
                self.stage = ExchangeStage::AwaitingVerdict { seq: ticket.seq() };
                self.news.push_back(ExchangeNews::MapAsked(MapRequest { from: ticket.from, message }));
            }
            Frame::Rows { message, ticket } => {
                self.deadline = now + self.timeout;
                self.stage = ExchangeStage::AwaitingVerdict { seq: ticket.seq() };
                self.news.push_back(ExchangeNews::RowsAsked(message));
            }
            Frame::Step { request, ticket } => {
                self.deadline = now + VERDICT_WAIT_MAX;
                self.stage = ExchangeStage::AwaitingVerdict { seq: ticket.seq() };
                let encrypted = self.reader.is_encrypted();
                self.news.push_back(ExchangeNews::StepAsked { request, encrypted, ticket });
            }
            Frame::UnknownStep { ticket: Some(ticket) } => {
                self.deadline = now + self.timeout;
                self.send_last(&encode_ack(ticket.seq(), None), Ok(()));
            }
            Frame::UnknownStep { ticket: None } => self.end(Ok(())),
            Frame::Ping { .. } | Frame::Watch { .. } | Frame::Hello { .. } => {
                self.traffic.misdirected = true;
                self.end(Ok(()));
            }
            // The reader has already refused these as requests.
            Frame::Ack { .. } | Frame::Error(_) => self.end(Ok(())),
        }
    }

    fn handle_response(&mut self, now: Time, expected: Expected, frame: Frame) {
        match (expected, frame) {
            (_, Frame::Error(text)) => self.fail(ExchangeError::RemoteError(text)),
            (Expected::State, Frame::PushPull(state)) => {
                self.news.push_back(ExchangeNews::RemoteState(state));
                self.end(Ok(()));
            }
            (Expected::Ack { seq, of }, Frame::Ack { seq: found, payload, .. }) if found == seq => {
                self.handle_ack(now, of, payload);
            }
            (Expected::Ack { seq: expected, .. }, Frame::Ack { seq: found, .. }) => {
                self.end(Err(ExchangeError::WrongSeq { expected, found }));
            }
            (Expected::Welcome(greeting), Frame::Ack { seq, payload, boot_id, abilities }) => {
                self.handle_welcome(now, greeting, seq, &payload, boot_id, abilities);
            }
            (Expected::State, frame) => self.refuse_type(MessageType::PushPull, &frame),
            (Expected::Ack { .. } | Expected::Welcome(_), frame) => {
                self.refuse_type(MessageType::Ack, &frame)
            }
        }
    }

    fn handle_ack(&mut self, now: Time, of: AckFor, payload: Bytes) {
        let news = match of {
            AckFor::Ping => ExchangeNews::Acked,
            AckFor::PaddedPing => ExchangeNews::Padding(PaddingNews::Acked(payload.len())),
            AckFor::Watch => ExchangeNews::WatchAnswered(WatchResponse::decode(&payload)),
            AckFor::Step => ExchangeNews::StepAnswered(payload),
            AckFor::Map => ExchangeNews::MapAnswered(payload),
            AckFor::Rows => {
                ExchangeNews::RowsAnswered { response: payload, encrypted: self.reader.is_encrypted() }
            }
            AckFor::Message => ExchangeNews::Verdict(Refusal::decode(&payload).map_or(Ok(()), Err)),
        };
        let begins_watch = matches!(news, ExchangeNews::WatchAnswered(WatchResponse::Accepted));
        self.news.push_back(news);
        if begins_watch {
            self.begin_watch();
        } else if let AckFor::Message | AckFor::Map = of {
            self.deadline = now + IDLE_TIMEOUT;
            self.is_idle = true;
            self.stage = ExchangeStage::Idle;
        } else {
            self.end(Ok(()));
        }
    }

    fn refuse_type(&mut self, expected: MessageType, frame: &Frame) {
        self.end(Err(ExchangeError::UnexpectedType { expected, found: frame.message_type() }));
    }

    /// Sends an error message, and then ends.
    pub(super) fn send_error(&mut self, text: &[u8], ending: Result<(), ExchangeError>) {
        let mut plain = Vec::new();
        encode_error_reply(&ErrorReply { text: text.into() }, &mut plain);
        self.send_last(&plain, ending);
    }
}
