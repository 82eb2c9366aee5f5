//! What this node tells the nodes that it refuses, and what it learns from a refusal. `parts/rejoin/refusals.rs` decides
//! which refusals keep it from becoming ready.

use std::net::SocketAddr;

use crate::base::ids::PoolId;
use crate::base::time::Time;
use crate::pool::context::{Doubts, Purpose};
use crate::pool::exchange::{ExchangeError, RefusalNews};
use crate::pool::machine::Machine;
use crate::wire::error::Refused;
use crate::wire::notice::{self, Mismatch, NOTICE_LEN, RefusalNotice};

impl Machine {
    /// Whether this node may tell others that they miss nothing without it. A program that never asks whether its node is
    /// ready may be serving, so the node must also have doubts, and no complete map.
    pub(super) fn is_waiting(&self) -> bool {
        self.rejoin.outlook().doubts != Doubts::None
            && !self.has_left()
            && !self.may_serve()
            && self.map.as_ref().is_none_or(|map| !map.view().is_complete())
    }

    /// A connection from `peer` is meant for a pool that this node doesn't have. Returns whether this pool is waiting, or
    /// `None` if it doesn't allow that source.
    pub(crate) fn judge_stray(&mut self, now: Time, peer: SocketAddr) -> Option<bool> {
        self.at(now);
        self.context.swim.allows(peer.ip().into()).then(|| self.is_waiting())
    }

    /// Returns what the driver writes before it closes such a connection. `first` are the bytes that have arrived.
    ///
    /// Beside other pools, this one can't tell whether the peer belongs to the application. So it only draws conclusions
    /// if it `is_only_pool`.
    pub(crate) fn refuse_stray(
        &mut self,
        peer: SocketAddr,
        first: &[u8],
        is_only_pool: bool,
        is_waiting: bool,
    ) -> [u8; NOTICE_LEN] {
        if is_only_pool {
            let last = first.last_chunk().and_then(|last| RefusalNotice::decode(*last));
            self.rejoin.on_stray(&self.context, peer, last.is_some_and(|notice| notice.is_waiting));
            self.serve_rejoin();
        }
        let request = if let [PoolId::MAGIC, _, request @ ..] = first { request } else { first };
        let encrypts = notice::is_encrypted(request).unwrap_or_else(|| self.wire().encrypts());
        RefusalNotice { cause: Some(Mismatch::Pool), is_waiting }.encode(encrypts)
    }

    /// The node has got another pool, for which the refused connections may have been meant.
    pub(crate) fn forget_strays(&mut self, now: Time) {
        self.at(now);
        self.rejoin.forget_strays();
        self.serve_rejoin();
    }

    /// An exchange with `peer` has failed. Returns the error that the parts get.
    pub(super) fn weigh_refusal(
        &mut self,
        purpose: Purpose,
        peer: SocketAddr,
        error: ExchangeError,
        news: Option<RefusalNews>,
    ) -> ExchangeError {
        let is_waiting = news == Some(RefusalNews::PeerIsWaiting);
        // The nodes of an application needn't all have the same pools. A worker's first pool judges its neighbours.
        let may_lack_pool = self.context.is_further_pool()
            || news == Some(RefusalNews::SharesOtherPool)
            || self.context.is_later_pool() && self.context.is_own_host(peer.ip());
        match error {
            ExchangeError::OtherPool if may_lack_pool => {
                self.rejoin.on_seed_without_pool(peer);
                return ExchangeError::Closed;
            }
            ExchangeError::Refused(
                why @ (Refused::NoKey | Refused::Encrypted | Refused::NotEncrypted | Refused::LabelMismatch),
            ) if purpose.is_inbound() => {
                self.rejoin.on_refused_peer(&self.context, peer, Some(why), is_waiting);
            }
            _ if purpose == Purpose::Join && error.is_contact() => self.rejoin.on_refuser(peer, is_waiting),
            _ => {}
        }
        error
    }
}
