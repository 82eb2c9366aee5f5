//! Writes and reads the [notices](crate::wire::notice) at the end of refused connections.
//!
//! Only a join reads the cause in a notice. For any other request, the peer has simply closed the connection.

use super::Exchange;
use crate::pool::exchange::error::ExchangeError;
use crate::pool::exchange::news::{ExchangeNews, RefusalNews};
use crate::pool::exchange::stage::ExchangeStage;
use crate::wire::error::Refused;
use crate::wire::notice::{Mismatch, NOTICE_LEN, RefusalNotice};
use crate::wire::stream::StreamRefused;

#[derive(Debug, Default)]
pub(super) struct Refusals {
    role: Role,
    /// The last bytes that have arrived.
    tail: [u8; NOTICE_LEN],
    /// A join has failed with this error, and a notice may still follow.
    pending: Option<Box<ExchangeError>>,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Role {
    #[default]
    None,
    Joiner,
    Ready,
    Waiting,
}

impl Refusals {
    pub(super) fn on_bytes(&mut self, chunk: &[u8]) {
        if self.role != Role::None {
            for &byte in chunk.last_chunk::<NOTICE_LEN>().map_or(chunk, |last| last) {
                let [_, b, c, d] = self.tail;
                self.tail = [b, c, d, byte];
            }
        }
    }
}

impl Exchange {
    /// Lets an inbound exchange add notices to its refusals.
    pub(crate) fn allow_notices(&mut self, is_waiting: bool) {
        self.refusals.role = if is_waiting { Role::Waiting } else { Role::Ready };
    }

    /// The queued request is a join. A peer that can't decrypt it still learns that this node `is_waiting`.
    pub(super) fn begin_join(&mut self, is_waiting: bool) {
        self.refusals.role = Role::Joiner;
        if is_waiting {
            self.append(RefusalNotice::WAITING);
        }
    }

    /// Ends the exchange. If Go would respond with an error message, that is sent first.
    pub(super) fn refuse(&mut self, StreamRefused { why, reply }: StreamRefused) {
        let is_waiting = self.refusals.role == Role::Waiting;
        let has_other_label = matches!(why, Refused::LabelMismatch | Refused::LabelDouble);
        if let Some(text) = reply {
            self.send_error(text.as_bytes(), Err(why.into()));
            if is_waiting && why.is_of_encryption() {
                self.append(RefusalNotice::WAITING);
            }
        } else if has_other_label && self.refusals.role != Role::None {
            self.append(RefusalNotice { cause: Some(Mismatch::Label), is_waiting });
            self.stage = ExchangeStage::Ending(Err(why.into()));
        } else {
            self.fail(why.into());
        }
    }

    /// A join that has met other keys reads on, until the peer closes the connection after its error message.
    pub(super) fn fail(&mut self, error: ExchangeError) {
        if self.refusals.role == Role::Joiner && error.is_of_encryption() {
            self.refusals.pending = Some(Box::new(error));
        } else {
            self.end(Err(error));
        }
    }

    /// The exchange ends with `error`. Returns the error that the machine gets.
    pub(super) fn explain(&mut self, error: ExchangeError) -> ExchangeError {
        let error = self.refusals.pending.take().map_or(error, |first| *first);
        let Some(notice) = RefusalNotice::decode(self.refusals.tail) else { return error };
        if notice.is_waiting {
            self.news.push_back(ExchangeNews::Refusal(RefusalNews::PeerIsWaiting));
        }
        match notice.cause.filter(|_| self.refusals.role == Role::Joiner) {
            Some(Mismatch::Label) => ExchangeError::OtherLabel,
            Some(Mismatch::Pool) => ExchangeError::OtherPool,
            None => error,
        }
    }

    fn append(&mut self, notice: RefusalNotice) {
        let encrypts = self.reader.looks_encrypted().unwrap_or_else(|| self.reader.wire().encrypts());
        let message = self.outgoing.take().unwrap_or_default();
        self.traffic.sent += NOTICE_LEN as u64;
        self.outgoing = Some([&message[..], &notice.encode(encrypts)].concat().into());
    }
}
