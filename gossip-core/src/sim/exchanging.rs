//! How a host runs its exchanges: each is driven like the machine.

use crate::base::addr::Target;
use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::exchange::{Exchange, ExchangeError, ExchangeInput, ExchangeNews, Opening};
use crate::pool::hosted::HostedPool;
use crate::sim::fabric::Fabric;
use crate::sim::host::{Host, SimConversation};
use crate::sim::queue::HostInput;
use crate::sim::stream::{Piece, Side, StreamId};

impl Host {
    /// Dials for the machine.
    pub(super) fn dial(
        &mut self,
        fabric: &mut Fabric,
        id: ExchangeId,
        to: &Target,
        opening: Opening,
        deadline: Time,
    ) {
        let Some(machine) = self.machine() else { return };
        let wire = machine.wire_of(id, to.addr).clone();
        let timeout = self.pool.tuning().stream_timeout;
        let mut exchange =
            Exchange::outbound(fabric.now, wire, self.next_nonces(), opening, deadline, timeout);
        let stream = fabric.dial(self.id, self.life, id, self.addr(), to.addr);
        exchange.set_source_port(|| fabric.streams.get(&stream).map_or(0, |stream| stream.dialer.port()));
        self.begin_conversation(fabric, id, exchange, stream, Side::Dialer, deadline);
    }

    /// Passes on what the machine has for an exchange.
    pub(super) fn instruct(&mut self, fabric: &mut Fabric, id: ExchangeId, input: ExchangeInput) {
        if let Some(talk) = self.conversations.get_mut(&id) {
            if let ExchangeInput::Message { deadline, .. } = input {
                talk.deadline = deadline;
            }
            talk.exchange.handle_input(fabric.now, input);
            self.converse(fabric, id);
        }
    }

    pub(super) fn take_piece(&mut self, fabric: &mut Fabric, stream: StreamId, at: Side, piece: Piece) {
        let Some(holder) = fabric.holder(stream, at, self.life) else { return };
        let Some(id) = holder else {
            // The port has found out that it is for this pool.
            return if let Piece::Bytes(first) = piece {
                self.welcome(fabric, stream, &first)
            };
        };
        let Some(talk) = self.conversations.get_mut(&id) else { return };
        let now = fabric.now;
        match piece {
            Piece::Open => {}
            Piece::Opened => talk.exchange.handle_connected(now),
            Piece::Refused => {
                talk.exchange.handle_failure(now, ExchangeError::Connect("connection refused".into()));
            }
            Piece::Bytes(bytes) => talk.exchange.handle_bytes(now, &bytes),
            Piece::End => talk.exchange.handle_eof(now),
            Piece::Reset => {
                talk.exchange.handle_failure(now, ExchangeError::Reset("connection reset by peer".into()));
            }
        }
        self.converse(fabric, id);
    }

    pub(super) fn take_exchange_timer(&mut self, fabric: &mut Fabric, id: ExchangeId) {
        let Some(talk) = self.conversations.get_mut(&id) else { return };
        if talk.timer.take_if(|due| *due <= fabric.now).is_some() {
            talk.exchange.handle_timeout(fabric.now);
            self.converse(fabric, id);
        }
    }

    /// Does what an exchange wants done, and sets its timer.
    pub(super) fn converse(&mut self, fabric: &mut Fabric, id: ExchangeId) {
        let Some(HostedPool { machine, .. }) = &mut self.hosted else { return };
        let Some(talk) = self.conversations.get_mut(&id) else { return };
        let mut failed = false;
        loop {
            let mut wrote = false;
            while let Some(bytes) = talk.exchange.poll_write() {
                fabric.write(talk.stream, talk.side, bytes);
                wrote = true;
            }
            if wrote {
                talk.exchange.handle_written(fabric.now);
            }
            match talk.exchange.poll_news() {
                Some(news) => {
                    failed |= matches!(news, ExchangeNews::Failed(_));
                    machine.handle_exchange(fabric.now, id, news);
                }
                None if wrote => {}
                None => break,
            }
        }
        if talk.exchange.is_over() {
            let resets = failed || talk.exchange.is_watch();
            let stream = talk.stream;
            let side = talk.side;
            machine.handle_traffic(talk.exchange.traffic());
            self.conversations.remove(&id);
            return if resets { fabric.abort(stream, side) } else { fabric.close(stream, side) };
        }
        if talk.exchange.rests() {
            talk.begun = fabric.now;
        }
        let due = talk.exchange.poll_timeout();
        if due != talk.timer {
            talk.timer = due;
            if let Some(due) = due {
                fabric.schedule_at(due, self.id, HostInput::ExchangeTimer(id));
            }
        }
    }

    fn begin_conversation(
        &mut self,
        fabric: &mut Fabric,
        id: ExchangeId,
        exchange: Exchange,
        stream: StreamId,
        side: Side,
        deadline: Time,
    ) {
        let talk = SimConversation { exchange, stream, side, begun: fabric.now, deadline, timer: None };
        self.conversations.insert(id, talk);
        self.converse(fabric, id);
    }

    /// Runs an inbound exchange on an accepted stream that belongs to the pool.
    fn welcome(&mut self, fabric: &mut Fabric, stream: StreamId, first: &[u8]) {
        let Some(HostedPool { machine, .. }) = &mut self.hosted else { return };
        let Some(from) = fabric.streams.get(&stream).map(|stream| stream.dialer) else { return };
        let Some(id) = machine.accept(fabric.now, from) else {
            return fabric.abort(stream, Side::Acceptor);
        };
        let wire = machine.wire().clone();
        let allows_watch = machine.detects_crashes();
        let timeout = self.pool.tuning().stream_timeout;
        let name = self.identity.name.clone();
        let mut exchange = Exchange::inbound(fabric.now, wire, self.next_nonces(), name, timeout);
        if allows_watch {
            exchange.allow_watch();
        }
        exchange.handle_bytes(fabric.now, first);
        fabric.adopt(stream, id);
        self.begin_conversation(fabric, id, exchange, stream, Side::Acceptor, fabric.now);
    }
}
