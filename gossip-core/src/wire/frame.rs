//! Writes messages for streams, with their layers.

use zeroize::Zeroizing;

use super::compress::Coder;
use super::encode::encode_user_header;
use super::label;
use super::layers::Wire;
use super::lzw::may_shrink;
use super::message::{MessageType, Ticket, UserHeader};
use super::nonce::Nonces;
use super::seal::{self, Sealing};
use super::step::StepRequest;

pub(super) const UNIT_HEAD_LEN: usize = 5;

pub(super) const ENCRYPT: u8 = MessageType::Encrypt as u8;

/// Lengths are far below 4 GiB: peers refuse more than 20 MiB.
fn unit_head(len: usize) -> [u8; UNIT_HEAD_LEN] {
    let [a, b, c, d] = u32::try_from(len).unwrap_or(u32::MAX).to_be_bytes();
    [ENCRYPT, a, b, c, d]
}

/// The bytes of a message with its layers. It is compressed only if that makes it shorter: peers limit the length of
/// an encrypted message, and LZW makes random bytes a third longer. Only requests have a label and a prefix.
pub fn frame(wire: &Wire, nonces: &mut Nonces, request: bool, plain: &[u8]) -> Vec<u8> {
    let compresses = wire.compression && may_shrink(plain);
    add_layers(wire, nonces, request, compresses, plain.len(), |put| put(plain)).0
}

/// The same without compression, which takes longer than it saves on a local network.
pub fn frame_uncompressed(wire: &Wire, nonces: &mut Nonces, request: bool, plain: &[u8]) -> Vec<u8> {
    add_layers(wire, nonces, request, false, plain.len(), |put| put(plain)).0
}

/// As [`frame`], for a message of about `likely` bytes that `write` makes in pieces, perhaps twice. The number says how many of the
/// bytes come before the encrypted payload or the plain message.
pub fn frame_pieces(
    wire: &Wire,
    nonces: &mut Nonces,
    request: bool,
    likely: usize,
    write: impl Fn(&mut dyn FnMut(&[u8])),
) -> (Vec<u8>, usize) {
    add_layers(wire, nonces, request, wire.compression, likely, write)
}

fn add_layers(
    wire: &Wire,
    nonces: &mut Nonces,
    request: bool,
    compresses: bool,
    likely: usize,
    write: impl Fn(&mut dyn FnMut(&[u8])),
) -> (Vec<u8>, usize) {
    let overhead = wire.label_overhead() + UNIT_HEAD_LEN + wire.encrypt_overhead();
    let mut out = Vec::with_capacity(overhead);
    if request {
        out.extend_from_slice(wire.prefix.as_ref().map_or(&[], |prefix| prefix));
        label::write_header(&wire.label, &mut out);
    }
    let append = |out: &mut Vec<u8>| {
        if !(compresses && Coder::default().shrink_pieces(&write, out)) {
            out.reserve(likely + overhead);
            write(&mut |piece| out.extend_from_slice(piece));
        }
    };
    let front = out.len();
    let Some(key) = wire.sealing_key() else {
        append(&mut out);
        return (out, front);
    };
    out.extend_from_slice(&unit_head(0));
    let sealing = Sealing::begin(key, wire.encryption_version, nonces.next(), &mut out);
    let start = out.len();
    append(&mut out);
    let head = unit_head(seal::sealed_len(wire.encryption_version, out.len() - start));
    if let Some(place) = out.get_mut(front..front + head.len()) {
        place.copy_from_slice(&head);
    }
    sealing.finish(&unit_aad(&head, &wire.label), &mut out);
    (out, front + head.len())
}

/// A user message without layers. With a ticket it asks for an ack.
pub fn encode_user(payload: &[u8], ticket: Option<&Ticket>) -> Vec<u8> {
    let ack = ticket.map_or(Vec::new(), Ticket::encode).into();
    let to = ticket.and_then(|ticket| ticket.to.as_ref()).map_or(Vec::new(), |to| to.encode()).into();
    user_message(&UserHeader { ack, to, len: payload.len() as i64, ..UserHeader::default() }, payload)
}

/// A request to take a step of a migration: an empty user message, without layers.
pub fn encode_step(request: &StepRequest, ticket: &Ticket) -> Zeroizing<Vec<u8>> {
    let ack = ticket.encode().into();
    let step = request.encode();
    user_message(&UserHeader { ack, step: step.as_slice().into(), ..UserHeader::default() }, &[]).into()
}

/// A message of the shared map, without layers. To a node without a map it is an empty user message.
pub fn encode_map(message: &[u8], ticket: &Ticket) -> Vec<u8> {
    let ack = ticket.encode().into();
    let map = message.len() as i64;
    user_message(&UserHeader { ack, map, ..UserHeader::default() }, message)
}

/// The request of a comparison of broadcasts, without layers.
pub fn encode_rows(message: &[u8], ticket: &Ticket) -> Vec<u8> {
    let ack = ticket.encode().into();
    let rows = message.len() as i64;
    user_message(&UserHeader { ack, rows, ..UserHeader::default() }, message)
}

fn user_message(header: &UserHeader<'_>, payload: &[u8]) -> Vec<u8> {
    // With its final capacity: growing would leave copies of a step's key in memory.
    let mut out =
        Vec::with_capacity(64 + header.ack.len() + header.step.len() + header.to.len() + payload.len());
    out.push(MessageType::User as u8);
    encode_user_header(header, &mut out);
    out.extend_from_slice(payload);
    out
}

/// The additional data that encryption authenticates with the message.
pub(super) fn unit_aad(head: &[u8; UNIT_HEAD_LEN], label: &[u8]) -> Vec<u8> {
    [head, label].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_message_that_shrinks_is_compressed() {
        let wire = Wire { compression: true, ..Wire::plain() };
        let mut noise = vec![0; 100_000];
        fastrand::Rng::with_seed(1).fill(&mut noise);

        for (message, shrinks) in [(&noise[..], false), (&[8; 100_000], true), (b"\x08short", false)] {
            let frame = frame(&wire, &mut Nonces::seeded(1), true, message);

            assert_eq!(frame == message, !shrinks, "{} bytes", message.len());
            assert_eq!(frame.len() < message.len(), shrinks);
        }
    }

    #[test]
    fn the_front_does_not_depend_on_the_other_label() {
        let other_label = Some(vec![b'b'; 255].into());
        let wire = Wire { label: "a".into(), other_label, ..Wire::plain() };

        let (frame, front) = frame_pieces(&wire, &mut Nonces::seeded(1), true, 1, |put| put(b"\x08"));

        assert_eq!(frame.get(..front), Some(&b"\xf4\x01a"[..]));
    }
}
