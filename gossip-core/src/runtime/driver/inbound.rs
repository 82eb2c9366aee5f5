//! The part of the driver that serves inbound connections, up to a limit.

use std::io::Write;
use std::time::Duration;

use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::net::inbound::{InboundStream, StrayStream};
use crate::runtime::driver::input::Input;
use crate::runtime::driver::{Driver, nonces};
use crate::runtime::node::address::AddressChoice;

/// At the limit, a new connection waits this long before the pool closes another one.
const FULL_WAIT: Duration = Duration::from_secs(1);

/// How often the driver checks for room meanwhile.
pub(super) const FULL_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// If more connections and inputs than this are unhandled, the limit was reached because this node is slow, not its
/// peers.
const BACKLOG_MAX: usize = 32;

/// How long a slow node waits before it closes connections anyway.
const BACKLOG_WAIT: Duration = Duration::from_secs(10);

/// How much of a stray connection is read. A new node's join is shorter, so the notice after it is seen too.
const STRAY_PEEK: usize = 4096;

impl Driver {
    /// The next inbound connection, unless one is already waiting for room.
    pub(super) fn next_stream(&mut self) -> Option<Input> {
        if self.held.is_some() {
            return None;
        }
        // `try_recv` can replace the waker of the channel.
        self.inbound_flag.raise();
        self.inbound.try_recv().ok().map(Input::Stream)
    }

    /// Serves a connection that another node opened, or holds it until there is room. Not inlined, to keep
    /// its large stack frame off the path of datagrams.
    #[inline(never)]
    pub(super) fn serve(&mut self, now: Time, mut inbound: InboundStream) {
        if let Some(stray) = inbound.stray.take() {
            return self.refuse_stray(now, inbound, stray);
        }
        if self.is_other_host(now, inbound.peer.ip()) {
            return self.machine.refuse_other_host(now, inbound.peer);
        }
        let choice = self.address.on_connection(now, &mut self.machine, inbound.peer);
        if choice == AddressChoice::Open {
            self.look_up_seeds();
        }
        if choice != AddressChoice::Made {
            self.held = Some(inbound);
            return;
        }
        if self.streams.has_room() || self.streams.unread() + self.control.len() <= BACKLOG_MAX {
            self.backlogged_since = None;
        } else if now.since(*self.backlogged_since.get_or_insert(now)) < BACKLOG_WAIT {
            // Connections that look silent may hold complete messages, which Go nodes would never send again.
            self.held = Some(inbound);
            return;
        }
        if self.streams.has_room() || self.machine.make_room(now, false) {
            self.full_since = None;
        } else if now.since(*self.full_since.get_or_insert(now)) < FULL_WAIT {
            self.held = Some(inbound);
            return;
        } else {
            self.machine.make_room(now, true);
        }
        self.drain(now);
        if !self.streams.has_room() {
            self.shared.resources.counters.streams_refused.raise();
            let peer = inbound.peer;
            warn_limited!(
                self.limiter, now, "the pool serves too many connections, new ones are closed",
                hint: "find the peer that opens them, or give the process more CPU time", %peer
            );
            return;
        }
        let Some(id) = self.machine.accept(now, inbound.peer) else { return };
        let mut exchange = self.machine.inbound_exchange(now, nonces());
        let peer = inbound.peer.ip().to_canonical();
        if peer.is_loopback() || self.machine.local().is_some_and(|own| own.addr().ip() == peer) {
            exchange.set_on_this_host();
        }
        self.streams.serve(id, exchange, inbound.stream);
    }

    /// Needs no task, because a new connection has room for the notice. If that is lost, the peer's next attempt gets one.
    #[cold]
    fn refuse_stray(&mut self, now: Time, inbound: InboundStream, mut stray: Box<StrayStream>) {
        let so_far = stray.is_allowed.then_some(true);
        let is_waiting = self.machine.judge_stray(now, inbound.peer).or(so_far);
        if is_waiting != Some(false)
            && let Some(next) = stray.other_pools.pop()
        {
            stray.is_allowed = is_waiting.is_some();
            let _ = next.try_send(InboundStream { stray: Some(stray), ..inbound });
            return;
        }
        let (Some(is_waiting), Ok(mut stream)) = (is_waiting, inbound.stream.into_std()) else { return };
        let mut first = [0; STRAY_PEEK];
        let first = stream.peek(&mut first).ok().and_then(|len| first.get(..len)).unwrap_or_default();
        let _ = stream.write(&self.machine.refuse_stray(inbound.peer, first, stray.is_only_pool, is_waiting));
    }
}
