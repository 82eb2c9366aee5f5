//! Queued relay packets, grouped by receiver, so that a datagram carries as many as fit.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use bytes::Bytes;

use crate::pool::context::HashRange;
use crate::pool::parts::broadcast::envelope::{Envelope, MESSAGE_HEAD};
use crate::swim::broadcast::Room;
use crate::wire::message::MessageType;

/// The most queued bytes, counting `PACKET_COST` for each packet. Further packets are dropped, and repaired on request.
pub(crate) const BYTES_MAX: usize = 1 << 20;

/// Memory for a packet besides its bytes, roughly.
const PACKET_COST: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    receivers: BTreeMap<SocketAddr, Receiver>,
    bytes: usize,
}

#[derive(Debug)]
struct Receiver {
    crc: bool,
    packets: VecDeque<RelayPacket>,
}

#[derive(Debug, Clone)]
pub(crate) enum RelayPacket {
    /// The fields of an [`Envelope::Message`].
    Message(Option<u32>, HashRange, Bytes),
    /// A digest or a request.
    Envelope(Bytes),
}

impl RelayPacket {
    pub(crate) fn of(envelope: &Envelope<'_>) -> Self {
        let mut bytes = Vec::new();
        envelope.write(&mut bytes);
        Self::Envelope(bytes.into())
    }

    /// Appends the user message.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.push(MessageType::User as u8);
        match self {
            Self::Message(boot_id, range, body) => Envelope::Message(*boot_id, *range, body).write(out),
            Self::Envelope(envelope) => out.extend_from_slice(envelope),
        }
    }

    /// Bytes that `write` appends.
    fn len(&self) -> usize {
        match self {
            Self::Message(boot_id, _, body) => {
                1 + MESSAGE_HEAD + size_of_val(boot_id.as_slice()) + body.len()
            }
            Self::Envelope(envelope) => 1 + envelope.len(),
        }
    }
}

impl Outbox {
    /// False if there is no room. `crc`: the receiver checks checksums.
    pub(crate) fn push(&mut self, to: SocketAddr, crc: bool, packet: RelayPacket) -> bool {
        let bytes = self.bytes + packet.len() + PACKET_COST;
        if bytes > BYTES_MAX {
            return false;
        }
        self.bytes = bytes;
        let receiver = self.receivers.entry(to).or_insert_with(|| Receiver { crc, packets: VecDeque::new() });
        receiver.packets.push_back(packet);
        true
    }

    /// Packets for one receiver that fit in a datagram. A packet that is too long comes alone.
    pub(crate) fn take(&mut self, room: Room) -> Option<(SocketAddr, bool, Vec<RelayPacket>)> {
        let (to, mut receiver) = self.receivers.pop_first()?;
        let mut left = room.limit;
        let mut taken = Vec::new();
        while let Some(packet) = receiver.packets.front() {
            let len = room.overhead + packet.len();
            if !taken.is_empty() && (len > left || taken.len() == room.parts) {
                break;
            }
            left = left.saturating_sub(len);
            self.bytes -= packet.len() + PACKET_COST;
            taken.extend(receiver.packets.pop_front());
        }
        let crc = receiver.crc;
        if !receiver.packets.is_empty() {
            self.receivers.insert(to, receiver);
        }
        Some((to, crc, taken))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.receivers.is_empty()
    }

    /// At most [`BYTES_MAX`].
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addr(port: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, 1], port))
    }

    fn packet(len: usize) -> RelayPacket {
        RelayPacket::Envelope(vec![0; len - 1].into())
    }

    fn take(outbox: &mut Outbox) -> Option<(u16, Vec<usize>)> {
        let (to, _, packets) = outbox.take(Room { overhead: 2, limit: 100, parts: 3 })?;
        Some((to.port(), packets.iter().map(RelayPacket::len).collect()))
    }

    #[test]
    fn a_datagram_takes_what_fits_for_one_receiver() {
        let mut outbox = Outbox::default();
        for (to, len) in [(1, 40), (2, 10), (1, 50), (1, 20), (2, 10), (2, 10), (2, 10), (3, 500)] {
            assert!(outbox.push(addr(to), true, packet(len)));
        }

        let taken: Vec<_> = std::iter::from_fn(|| take(&mut outbox)).collect();

        let expected = [(1, vec![40, 50]), (1, vec![20]), (2, vec![10; 3]), (2, vec![10]), (3, vec![500])];
        assert_eq!(taken, expected);
        assert_eq!(outbox.bytes(), 0);
    }

    #[test]
    fn what_does_not_fit_is_refused() {
        let mut outbox = Outbox::default();

        let taken = (0..2000).filter(|_| outbox.push(addr(1), true, packet(1000))).count();

        assert_eq!(taken, BYTES_MAX / (1000 + PACKET_COST));
        assert!(outbox.bytes() <= BYTES_MAX);
    }

    #[test]
    fn packets_are_as_long_as_they_say() {
        let message = |boot_id| RelayPacket::Message(boot_id, HashRange::NONE, Bytes::from_static(&[0; 30]));
        for packet in [packet(10), message(None), message(Some(7))] {
            let mut out = Vec::new();
            packet.write(&mut out);

            assert_eq!(out.len(), packet.len(), "{packet:?}");
        }
    }
}
