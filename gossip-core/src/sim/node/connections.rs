//! Runs the exchanges of a node on virtual TCP connections.

use crate::base::addr::Target;
use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::exchange::{Exchange, ExchangeError, ExchangeInput, ExchangeNews, Opening};
use crate::sim::network::event_queue::NodeInput;
use crate::sim::network::fabric::Fabric;
use crate::sim::network::stream::{Piece, Side, StreamId};
use crate::sim::node::{SimConnection, SimNode};

impl SimConnection {
    /// Writes until the exchange has no more output or the send buffer is full. Returns whether anything was written.
    fn write(&mut self, fabric: &mut Fabric) -> bool {
        let (stream, side, is_link) = (self.stream, self.side, self.exchange.is_link());
        let mut wrote = is_link && fabric.write_rest(stream, side);
        while !fabric.is_blocked(stream, side) {
            let Some(bytes) = self.exchange.poll_write() else {
                if wrote {
                    self.exchange.handle_written(fabric.now);
                }
                break;
            };
            let bytes = fabric.intercept(stream, side, is_link, bytes);
            if is_link {
                fabric.write_frame(stream, side, bytes);
            } else {
                fabric.write(stream, side, bytes);
            }
            wrote = true;
        }
        wrote
    }
}

impl SimNode {
    /// Opens a connection that the machine has requested.
    pub(crate) fn dial(
        &mut self,
        fabric: &mut Fabric,
        id: ExchangeId,
        to: &Target,
        opening: Opening,
        deadline: Time,
    ) {
        let Some(machine) = self.machine_mut() else { return };
        if machine.is_other_host(to.addr.ip()) {
            machine.refuse_other_host(fabric.now, to.addr);
            return machine.handle_exchange(
                fabric.now,
                id,
                ExchangeNews::Failed(ExchangeError::other_host()),
            );
        }
        let wire = machine.wire_of(id, to.addr).clone();
        let timeout = self.pool.tuning().stream_timeout;
        let mut exchange =
            Exchange::outbound(fabric.now, wire, self.next_nonces(), opening, deadline, timeout);
        let stream = fabric.dial(self.id, self.life, id, self.addr(), to.addr);
        exchange.set_source_port(|| fabric.streams.get(&stream).map_or(0, |stream| stream.dialer.port()));
        self.add_connection(fabric, id, exchange, stream, Side::Dialer, deadline);
    }

    /// Passes an input from the machine to an exchange.
    pub(crate) fn instruct(&mut self, fabric: &mut Fabric, id: ExchangeId, input: ExchangeInput) {
        if let Some(connection) = self.connections.get_mut(&id) {
            if let ExchangeInput::Message { deadline, .. } = input {
                connection.deadline = deadline;
            }
            connection.exchange.handle_input(fabric.now, input);
            self.drive_exchange(fabric, id);
        }
    }

    /// Whether this end of a stream carries the frames of a link or a tunnel.
    pub(super) fn is_link(&self, fabric: &mut Fabric, stream: StreamId, at: Side) -> bool {
        let Some(Some(id)) = fabric.owner_of(stream, at, self.life) else { return false };
        self.connections.get(&id).is_some_and(|connection| connection.exchange.is_link())
    }

    pub(crate) fn handle_piece(&mut self, fabric: &mut Fabric, stream: StreamId, at: Side, piece: Piece) {
        let Some(owner) = fabric.owner_of(stream, at, self.life) else { return };
        let Some(id) = owner else {
            // The port has just routed the connection to this pool.
            return if let Piece::Bytes(first) = piece {
                self.serve_inbound(fabric, stream, &first)
            };
        };
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let now = fabric.now;
        match piece {
            Piece::Open => {}
            Piece::Opened => connection.exchange.handle_connected(now),
            Piece::Refused => {
                connection.exchange.handle_failure(now, ExchangeError::Connect("connection refused".into()));
            }
            Piece::Bytes(bytes) => {
                if connection.exchange.is_link() {
                    fabric.note_read(stream, at, bytes.len());
                }
                connection.exchange.handle_bytes(now, &bytes);
                while connection.exchange.has_unread_frames() {
                    connection.exchange.handle_bytes(now, &[]);
                }
            }
            Piece::Window(length) => fabric.free_buffer(stream, at, length),
            Piece::End => connection.exchange.handle_eof(now),
            Piece::Reset => {
                connection
                    .exchange
                    .handle_failure(now, ExchangeError::Reset("connection reset by peer".into()));
            }
        }
        self.drive_exchange(fabric, id);
    }

    pub(crate) fn handle_exchange_timer(&mut self, fabric: &mut Fabric, id: ExchangeId) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        if connection.timer.take_if(|due| *due <= fabric.now).is_some() {
            connection.exchange.handle_timeout(fabric.now);
            self.drive_exchange(fabric, id);
        }
    }

    /// Writes the output of an exchange, reports its news, and sets its timer.
    pub(crate) fn drive_exchange(&mut self, fabric: &mut Fabric, id: ExchangeId) {
        let Some(machine) = &mut self.machine else { return };
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let mut failed = false;
        connection.exchange.note_time(fabric.now);
        loop {
            let wrote = connection.write(fabric);
            match connection.exchange.poll_news() {
                Some(news) => {
                    failed |= matches!(news, ExchangeNews::Failed(_));
                    machine.handle_exchange(fabric.now, id, news);
                }
                None if wrote => {}
                None => break,
            }
        }
        if connection.exchange.is_over() {
            let resets = failed || connection.exchange.is_watch();
            let stream = connection.stream;
            let side = connection.side;
            machine.handle_traffic(connection.exchange.traffic());
            self.connections.remove(&id);
            return if resets { fabric.abort(stream, side) } else { fabric.close(stream, side) };
        }
        if connection.exchange.is_idle() || connection.exchange.is_link() {
            connection.begun = fabric.now;
        }
        let due = connection.exchange.poll_timeout();
        // The receiver of a message waits for its application, which may take longer than any timeout of the pool.
        if let Some(due) = due.filter(|_| connection.exchange.owes_verdict()) {
            connection.deadline = due;
        }
        if due != connection.timer {
            connection.timer = due;
            if let Some(due) = due {
                fabric.schedule_at(due, self.id, NodeInput::ExchangeTimer(id));
            }
        }
    }

    fn add_connection(
        &mut self,
        fabric: &mut Fabric,
        id: ExchangeId,
        exchange: Exchange,
        stream: StreamId,
        side: Side,
        deadline: Time,
    ) {
        let connection = SimConnection { exchange, stream, side, begun: fabric.now, deadline, timer: None };
        self.connections.insert(id, connection);
        self.most_connections = self.most_connections.max(self.connections.len());
        self.drive_exchange(fabric, id);
    }

    /// Runs an inbound exchange on an accepted stream that belongs to the pool.
    fn serve_inbound(&mut self, fabric: &mut Fabric, stream: StreamId, first: &[u8]) {
        let Some(machine) = &mut self.machine else { return };
        let Some((from, stray)) = fabric.streams.get(&stream).map(|it| (it.dialer, it.stray)) else { return };
        if let Some(is_only_pool) = stray {
            if let Some(is_waiting) = machine.judge_stray(fabric.now, from) {
                let notice = machine.refuse_stray(from, first, is_only_pool, is_waiting);
                fabric.write(stream, Side::Acceptor, notice.to_vec().into());
            }
            return fabric.abort(stream, Side::Acceptor);
        }
        let Some(id) = machine.accept(fabric.now, from) else {
            return fabric.abort(stream, Side::Acceptor);
        };
        let nonces = self.next_nonces();
        let Some(machine) = self.machine() else { return };
        let mut exchange = machine.inbound_exchange(fabric.now, nonces);
        exchange.handle_bytes(fabric.now, first);
        fabric.adopt(stream, id);
        self.add_connection(fabric, id, exchange, stream, Side::Acceptor, fabric.now);
    }
}
