//! Virtual TCP: connections whose bytes arrive in order, in pieces of random size.
//!
//! ```text
//!  dialer                                  acceptor
//!    | Open ------------------------------>  |   without a computer at the address, the dialer times out
//!    |  <------------------- Opened/Refused  |   refused if no process listens
//!    | Bytes, Bytes, ... ----------------->  |   each piece has the path's latency, and keeps its order
//!    |  <---------------- Bytes, Bytes, End  |   End after a normal close, otherwise Reset
//! ```
//!
//! A lost piece is retransmitted with exponential backoff, and delays the pieces after it. The frames of links pass
//! through a send buffer of limited size, so a peer that doesn't read blocks their writer.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::ExchangeId;
use crate::sim::network::balancer::SimBalancer;
use crate::sim::network::event_queue::{NodeInput, SimEvent};
use crate::sim::network::fabric::{Carrier, Fabric, Packet};
use crate::sim::network::ports::HostId;
use crate::sim::network::ports::PortReceiver;
use crate::sim::network::stream::{End, Piece, Side, SimStream, StreamId, StreamWrite};

impl Fabric {
    /// Dials `to` for an exchange of `node`. If no computer has the address, there is no response.
    pub(crate) fn dial(
        &mut self,
        node: HostId,
        life: u32,
        exchange: ExchangeId,
        from: SocketAddr,
        to: SocketAddr,
    ) -> StreamId {
        self.streams_dialed += 1;
        self.traffic[node.index()].streams += 1;
        let id = StreamId(self.streams_dialed);
        let to = self.balancers.get_mut(&to).and_then(SimBalancer::choose).unwrap_or(to);
        let Some(acceptor) = self.ports.at(to) else { return id };
        let port = EPHEMERAL + u16::try_from(id.0 % 20_000).unwrap_or_default();
        let ends = [
            End { node, life, exchange: Some(exchange), open: true, owned: true },
            End { node: acceptor, life: 0, exchange: None, open: false, owned: false },
        ];
        let dialer = SocketAddr::new(from.ip(), port);
        let stream = SimStream {
            ends,
            ways: Default::default(),
            dialer,
            port: to,
            first: Vec::new(),
            stray: None,
            is_forgotten: false,
        };
        self.streams.insert(id, stream);
        self.push(id, Side::Dialer, Piece::Open);
        id
    }

    /// The acceptor's kernel accepts the connection, unless the process has stopped listening.
    pub(crate) fn accept(&mut self, id: StreamId, life: u32) {
        if let Some(stream) = self.streams.get_mut(&id) {
            let end = &mut stream.ends[Side::Acceptor as usize];
            if self.not_listening.contains(&end.node) {
                return self.refuse(id);
            }
            end.life = life;
            end.open = true;
            self.push(id, Side::Acceptor, Piece::Opened);
        }
    }

    /// Nothing listens on the acceptor's side.
    pub(crate) fn refuse(&mut self, id: StreamId) {
        self.push(id, Side::Acceptor, Piece::Refused);
    }

    /// Routes an input of a computer to one of its nodes.
    pub(crate) fn arrive(&mut self, id: HostId, input: NodeInput) -> Option<(HostId, NodeInput)> {
        match input {
            NodeInput::Packet { from, to, mut bytes } => {
                let PortReceiver::SimNode { id, skip } = self.ports.judge_datagram(to, &bytes) else {
                    return None;
                };
                bytes.drain(..skip);
                Some((id, NodeInput::Packet { from, to, bytes }))
            }
            NodeInput::Piece { stream, at, piece } => {
                let (id, piece) = self.receive(stream, at, piece)?;
                Some((id, NodeInput::Piece { stream, at, piece }))
            }
            input => Some((id, input)),
        }
    }

    /// Routes a piece to a node, without the prefix. The first pieces of a stream are buffered until the port can tell
    /// which pool they are for.
    fn receive(&mut self, id: StreamId, at: Side, piece: Piece) -> Option<(HostId, Piece)> {
        let stream = self.streams.get_mut(&id)?;
        let end = &mut stream.ends[at as usize];
        let bytes = match piece {
            Piece::Bytes(bytes) if !end.owned => bytes,
            Piece::End | Piece::Reset if !end.owned => {
                self.abort(id, at);
                return None;
            }
            piece => return Some((end.node, piece)),
        };
        stream.first.extend_from_slice(&bytes);
        match self.ports.judge_stream(stream.port, &stream.first) {
            PortReceiver::SimNode { id, skip } => {
                end.node = id;
                end.owned = true;
                let first = Bytes::from(std::mem::take(&mut stream.first));
                Some((id, Piece::Bytes(first.slice(skip..))))
            }
            PortReceiver::Refuser { id, is_only_pool } => {
                (end.node, end.owned, stream.stray) = (id, true, Some(is_only_pool));
                Some((id, Piece::Bytes(std::mem::take(&mut stream.first).into())))
            }
            PortReceiver::Undecided => None,
            PortReceiver::None => {
                self.abort(id, at);
                None
            }
        }
    }

    /// The accepted end belongs to an exchange from now on.
    pub(crate) fn adopt(&mut self, id: StreamId, exchange: ExchangeId) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.ends[Side::Acceptor as usize].exchange = Some(exchange);
        }
    }

    /// The exchange of an end, or `None` if the end is closed or belongs to another life of its node.
    pub(crate) fn owner_of(&self, id: StreamId, side: Side, life: u32) -> Option<Option<ExchangeId>> {
        let end = &self.streams.get(&id)?.ends[side as usize];
        (end.open && end.life == life).then_some(end.exchange)
    }

    /// Writes `bytes` from one side; they are sent in pieces of random size.
    pub(crate) fn write(&mut self, id: StreamId, side: Side, mut bytes: Bytes) {
        let Some(stream) = self.streams.get(&id) else { return };
        let from = stream.ends[side as usize].node;
        self.traffic[from.index()].stream_bytes += bytes.len() as u64;
        while !bytes.is_empty() {
            let length = self.links[from.index()].cut(bytes.len());
            self.push(id, side, Piece::Bytes(bytes.split_to(length)));
        }
    }

    /// Returns the bytes that the scenario's interceptor puts in the place of `bytes`.
    pub(crate) fn intercept(&mut self, id: StreamId, side: Side, is_link: bool, bytes: Bytes) -> Bytes {
        let Some(stream) = self.streams.get_mut(&id) else { return bytes };
        let way = &mut stream.ways[side as usize];
        way.writes += 1;
        let Some(interceptor) = &mut self.interceptor else { return bytes };
        interceptor(StreamWrite {
            at: self.now,
            from: stream.ends[side as usize].node,
            to: stream.ends[side.other() as usize].node,
            source: stream.dialer,
            is_outbound: side == Side::Dialer,
            is_frame: is_link && way.writes > 1,
            bytes,
        })
    }

    /// Writes as much of a frame as fits the send buffer, and keeps the rest. The side must not be blocked.
    pub(crate) fn write_frame(&mut self, id: StreamId, side: Side, frame: Bytes) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.ways[side as usize].unwritten = frame;
            self.write_rest(id, side);
        }
    }

    /// Continues to write a frame. Returns whether any bytes were written.
    pub(crate) fn write_rest(&mut self, id: StreamId, side: Side) -> bool {
        let Some(stream) = self.streams.get_mut(&id) else { return false };
        let way = &mut stream.ways[side as usize];
        let length = way.unwritten.len().min(self.send_buffer.saturating_sub(way.buffered));
        way.buffered += length;
        let bytes = way.unwritten.split_to(length);
        self.write(id, side, bytes);
        length > 0
    }

    /// Whether a part of a frame is waiting for room in the send buffer.
    pub(crate) fn is_blocked(&self, id: StreamId, side: Side) -> bool {
        self.streams.get(&id).is_some_and(|stream| !stream.ways[side as usize].unwritten.is_empty())
    }

    /// The process at `side` has read bytes of frames. After half a buffer, the writer gets a window update.
    pub(crate) fn note_read(&mut self, id: StreamId, side: Side, length: usize) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let read = &mut stream.ways[side.other() as usize].read;
        *read += length;
        if *read >= self.send_buffer / 2 {
            let update = Piece::Window(std::mem::take(read));
            self.push(id, side, update);
        }
    }

    /// A window update has arrived at `side`.
    pub(crate) fn free_buffer(&mut self, id: StreamId, side: Side, length: usize) {
        if let Some(stream) = self.streams.get_mut(&id) {
            let buffered = &mut stream.ways[side as usize].buffered;
            *buffered = buffered.saturating_sub(length);
        }
    }

    /// The streams between two computers that the acceptor's kernel has accepted.
    pub(crate) fn streams_between(&self, nodes: [HostId; 2]) -> Vec<StreamId> {
        let [a, b] = nodes.map(|node| self.ports.computer(node));
        let is_meant = |stream: &SimStream| {
            let ends = stream.ends.each_ref().map(|end| self.ports.computer(end.node));
            stream.ends[Side::Acceptor as usize].life != 0 && (ends == [a, b] || ends == [b, a])
        };
        self.streams.iter().filter(|(_, stream)| is_meant(stream)).map(|(id, _)| *id).collect()
    }

    /// Sends a reset to both ends, ahead of the pieces in transit.
    pub(crate) fn reset(&mut self, id: StreamId) {
        for at in [Side::Dialer, Side::Acceptor] {
            let Some(stream) = self.streams.get(&id) else { return };
            let node = self.ports.computer(stream.ends[at as usize].node);
            self.schedule_at(self.now, node, NodeInput::Piece { stream: id, at, piece: Piece::Reset });
        }
    }

    /// Closes one side after everything written has been sent.
    pub(crate) fn close(&mut self, id: StreamId, side: Side) {
        self.leave(id, side, Piece::End);
    }

    /// Closes one side at once, and discards its unsent pieces.
    pub(crate) fn abort(&mut self, id: StreamId, side: Side) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.ways[side as usize].waiting.clear();
            self.leave(id, side, Piece::Reset);
        }
    }

    /// Aborts every stream of a node.
    pub(crate) fn abort_all(&mut self, node: HostId) {
        let ends = |(&id, stream): (&StreamId, &SimStream)| {
            [Side::Dialer, Side::Acceptor]
                .into_iter()
                .filter(|&side| stream.ends[side as usize].node == node && stream.ends[side as usize].open)
                .map(|side| (id, side))
                .collect::<Vec<_>>()
        };
        let held: Vec<_> = self.streams.iter().flat_map(ends).collect();
        for (id, side) in held {
            self.abort(id, side);
        }
    }

    /// Retransmits the waiting pieces of one side.
    pub(crate) fn resend(&mut self, id: StreamId, from: Side) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.ways[from as usize].resending = false;
            let nodes = stream.ends.each_ref().map(|end| end.node);
            self.note_stall(nodes, Duration::ZERO);
            self.pump(id, from);
        }
    }

    fn leave(&mut self, id: StreamId, side: Side, last: Piece) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        if !std::mem::take(&mut stream.ends[side as usize].open) {
            return;
        }
        let deserted = !stream.ends[side.other() as usize].open;
        self.push(id, side, last);
        if deserted {
            self.streams.remove(&id);
        }
    }

    fn push(&mut self, id: StreamId, side: Side, piece: Piece) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.ways[side as usize].waiting.push_back(piece);
            self.pump(id, side);
        }
    }

    fn pump(&mut self, id: StreamId, side: Side) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let [from, to] =
            [side, side.other()].map(|side| self.ports.computer(stream.ends[side as usize].node));
        let is_forgotten = stream.is_forgotten;
        let mut way = std::mem::take(&mut stream.ways[side as usize]);
        while !way.resending {
            let Some(piece) = way.waiting.front() else { break };
            let packet = Packet { sent: self.now, from, to, carrier: Carrier::Stream, bytes: piece.bytes() };
            match if is_forgotten { None } else { self.fate(&packet) } {
                Some(delay) => {
                    way.losses = 0;
                    way.arrival = way.arrival.max(self.now + delay);
                    if let Some(piece) = way.waiting.pop_front() {
                        let at = side.other();
                        self.schedule_at(way.arrival, to, NodeInput::Piece { stream: id, at, piece });
                    }
                }
                None if way.losses == LOSSES_MAX => {
                    way.waiting.clear();
                    for (node, at) in [(to, side.other()), (from, side)] {
                        let input = NodeInput::Piece { stream: id, at, piece: Piece::Reset };
                        self.schedule_at(self.now, node, input);
                    }
                }
                None => {
                    let wait = if matches!(piece, Piece::Open) { SYN_WAIT } else { RESEND_WAIT };
                    self.schedule(wait * (1 << way.losses), SimEvent::Resend { stream: id, from: side });
                    way.losses += 1;
                    way.resending = true;
                }
            }
        }
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.ways[side as usize] = way;
        }
    }
}

/// First wait before a connection attempt is repeated (RFC 6298).
const SYN_WAIT: Duration = Duration::from_secs(1);
/// First wait before bytes are repeated; Linux waits at least 200 ms.
const RESEND_WAIT: Duration = Duration::from_millis(200);
/// After this many losses in a row, both ends get a reset.
const LOSSES_MAX: u32 = 12;
/// Lowest port of dialers.
const EPHEMERAL: u16 = 40_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::Time;
    use crate::sim::network::fabric::PacketFate;

    const DIALER: HostId = HostId::new(0);

    fn connected() -> (Fabric, StreamId) {
        let (mut fabric, _, [from, to]) = Fabric::of_two();
        let id = fabric.dial(DIALER, 0, ExchangeId(1), from, to);
        fabric.accept(id, 0);
        while fabric.next(Time::FAR).is_some() {}
        (fabric, id)
    }

    /// All pieces that arrive, including retransmissions.
    fn arriving(fabric: &mut Fabric) -> (Vec<u8>, Vec<Piece>) {
        let mut bytes = Vec::new();
        let mut others = Vec::new();
        while let Some(event) = fabric.next(Time::FAR) {
            match event {
                SimEvent::Resend { stream, from } => fabric.resend(stream, from),
                SimEvent::Input(_, NodeInput::Piece { piece: Piece::Bytes(piece), .. }) => {
                    bytes.extend(piece)
                }
                SimEvent::Input(_, NodeInput::Piece { piece, .. }) => others.push(piece),
                other => panic!("{other:?}"),
            }
        }
        (bytes, others)
    }

    #[test]
    fn bytes_arrive_in_order_whatever_the_link_loses() {
        let (mut fabric, id) = connected();
        let sent: Vec<u8> = (0..50_000_u32).map(|n| n as u8).collect();
        let mut unlucky = 0;
        let _loss = fabric.install(move |_: &Packet<'_>| {
            unlucky += 1;
            if unlucky % 3 == 0 { PacketFate::Drop } else { PacketFate::Pass }
        });

        fabric.write(id, Side::Dialer, sent.clone().into());
        fabric.close(id, Side::Dialer);
        let (bytes, others) = arriving(&mut fabric);

        assert!(bytes == sent);
        assert!(matches!(others[..], [Piece::End]));
    }

    #[test]
    fn an_aborted_stream_ends_in_a_reset_and_is_forgotten_by_both() {
        let (mut fabric, id) = connected();

        fabric.abort_all(DIALER);
        let (_, others) = arriving(&mut fabric);
        fabric.close(id, Side::Acceptor);

        assert!(matches!(others[..], [Piece::Reset]));
        assert!(fabric.streams.is_empty());
    }

    #[test]
    fn a_writer_is_blocked_until_the_peer_reads() {
        let (mut fabric, id) = connected();
        fabric.send_buffer = 4096;

        fabric.write_frame(id, Side::Dialer, vec![7; 6000].into());
        assert_eq!(arriving(&mut fabric).0.len(), 4096);
        assert!(fabric.is_blocked(id, Side::Dialer) && !fabric.write_rest(id, Side::Dialer));

        fabric.note_read(id, Side::Acceptor, 4096);
        assert!(matches!(arriving(&mut fabric).1[..], [Piece::Window(4096)]));
        fabric.free_buffer(id, Side::Dialer, 4096);

        assert!(fabric.write_rest(id, Side::Dialer) && !fabric.is_blocked(id, Side::Dialer));
        assert_eq!(arriving(&mut fabric).0.len(), 6000 - 4096);
    }

    #[test]
    fn a_connection_across_a_cut_times_out() {
        let (mut fabric, id) = connected();
        let _cut = fabric.install(|_: &Packet<'_>| PacketFate::Drop);

        fabric.write(id, Side::Dialer, Bytes::from_static(b"lost"));
        let (bytes, others) = arriving(&mut fabric);

        assert!(bytes.is_empty());
        assert!(matches!(others[..], [Piece::Reset, Piece::Reset]));
        assert!(fabric.now > Time::ZERO + Duration::from_secs(600));
    }
}
