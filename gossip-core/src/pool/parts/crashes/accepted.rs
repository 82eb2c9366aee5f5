//! The watches that other members have opened to this node.

use std::net::SocketAddr;

use bytes::Bytes;
use tracing::debug;

use crate::base::ids::ExchangeId;
use crate::base::small_map::{SmallMap, SmallMapExt};
use crate::pool::api::action::Action;
use crate::pool::context::Context;
use crate::pool::exchange::ExchangeNews;
use crate::pool::parts::crashes::table::{WatchTable, Watcher};
use crate::swim::roster::Record;
use crate::wire::watch::{WatchRequest, WatchResponse};

#[derive(Debug, Default)]
pub(super) struct AcceptedWatches {
    /// Requests without a response yet, and the peers of their connections.
    requests: SmallMap<ExchangeId, (WatchRequest, SocketAddr)>,
    /// The open watches, and the boot id under which each opener's name was listed when it asked.
    open: SmallMap<ExchangeId, (WatchRequest, u64)>,
    /// The latest request came from another port than it was sent from.
    is_proxied: bool,
}

impl AcceptedWatches {
    pub(super) fn has(&self, id: ExchangeId) -> bool {
        self.open.contains_key(&id) || self.requests.contains_key(&id)
    }

    pub(super) fn count(&self) -> usize {
        self.open.len()
    }

    pub(super) fn is_proxied(&self) -> bool {
        self.is_proxied
    }

    pub(super) fn on_request(&mut self, context: &mut Context, id: ExchangeId, request: WatchRequest) {
        // A watch never ends by itself, so it doesn't count as an exchange in progress.
        if let Some(stream) = context.streams.remove(&id) {
            self.requests.insert(id, (request, stream.peer));
        }
    }

    /// Returns the request of a watch that its opener has hung up.
    pub(super) fn on_news(&mut self, id: ExchangeId, news: &ExchangeNews) -> Option<WatchRequest> {
        self.requests.remove(&id);
        let (request, _) = self.open.remove(&id)?;
        matches!(news, ExchangeNews::HungUp).then_some(request)
    }

    /// Closes the watches that are of no use any more, and responds to requests.
    pub(super) fn update(&mut self, context: &mut Context, table: &mut WatchTable, watcher: Watcher) {
        self.close_if(context, |context, request, listed| {
            // The late FIN of a process says nothing about its successor.
            let is_replaced = ![0, listed, request.boot_id].contains(&listed_boot_id(context, request));
            is_replaced || !is_welcome(context, request)
        });
        table.set_accepted(watcher, self.open.len());
        while let Some((id, (request, peer))) = self.requests.pop_first() {
            self.is_proxied = request.port != peer.port();
            let response = if self.is_proxied {
                debug!(member = %request.from, %peer, "no watch, because a proxy or a NAT changes the source port");
                WatchResponse::Declined
            } else if !is_welcome(context, &request) {
                WatchResponse::Busy
            } else {
                // The member has lost its former watch, or it would not ask again.
                self.close_if(context, |_, former, _| {
                    former.from == request.from && former.boot_id == request.boot_id
                });
                table.set_accepted(watcher, self.open.len());
                context.stats.watches_overflowed += u64::from(!table.can_accept());
                if table.can_accept() { WatchResponse::Accepted } else { WatchResponse::Busy }
            };
            if response == WatchResponse::Accepted {
                let listed = listed_boot_id(context, &request);
                self.open.insert(id, (request, listed));
                table.set_accepted(watcher, self.open.len());
            }
            context.act(Action::Reply { id, answer: Bytes::from_static(response.encode()) });
        }
    }

    fn close_if(&mut self, context: &mut Context, is_meant: impl Fn(&Context, &WatchRequest, u64) -> bool) {
        self.open.retain(|&id, (request, listed)| {
            let closes = is_meant(context, request, *listed);
            if closes {
                context.act(Action::Drop { id });
            }
            !closes
        });
    }
}

/// The boot id of the process that is listed under the opener's name; 0 if unknown.
fn listed_boot_id(context: &Context, request: &WatchRequest) -> u64 {
    context.swim.roster().get(request.from.as_bytes()).map_or(0, Record::last_boot_id)
}

/// The record of the process that has asked for a watch.
fn opener<'c>(context: &'c Context, request: &WatchRequest) -> Option<&'c Record> {
    let record = context.swim.roster().get(request.from.as_bytes())?;
    [0, request.boot_id].contains(&record.last_boot_id()).then_some(record)
}

/// A node that has only just joined is welcome, although it may not be listed yet.
fn is_welcome(context: &Context, request: &WatchRequest) -> bool {
    let is_gone = opener(context, request).is_some_and(|record| !record.state.is_live());
    !is_gone && !context.swim.has_announced_leave() && context.allows_tcp_ping(&request.from)
}
