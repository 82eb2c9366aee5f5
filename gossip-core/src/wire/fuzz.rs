//! The bodies of the fuzz targets.
//!
//! Kept in the library so that ordinary tests run them too; not part of the interface.
#![doc(hidden)]

use std::sync::Arc;

use super::budget::Budget;
use super::error::Refused;
use super::headers::Headers;
use super::keyring::{Key, Keyring};
use super::layers::Wire;
use super::link::{Direction, FrameCipher, Head, Hello, LinkReader, Welcome};
use super::message::Message;
use super::stream::FrameReader;
use super::{compress, decode, encode, limits, lzw, packet};
use crate::base::time::Time;

/// Any bytes as a datagram; a decoded message must be valid when it is encoded again.
pub fn datagram(bytes: &[u8]) {
    let mut each = |message: Result<Message<'_>, Refused>| {
        if let Ok(message) = message {
            let mut again = Vec::new();
            encode::encode(&message, &mut again);
            debug_assert!(decode::decode(&again).is_ok(), "encoded messages decode: {message:?}");
        }
    };
    for wire in [Wire::plain(), encrypted()] {
        let _refused =
            packet::open(&wire, &mut packet::Scratch::default(), &mut bytes.to_vec(), &mut each).is_err();
    }
}

/// Any bytes as a stream that comes in pieces of `piece` bytes, as a request and as a response.
pub fn stream(bytes: &[u8], piece: usize) {
    for wire in [Wire::plain(), encrypted()].map(Arc::new) {
        for mut reader in [FrameReader::request(wire.clone()), FrameReader::response(wire)] {
            for chunk in bytes.chunks(piece.max(1)) {
                let _work = reader.decoded_len(chunk);
                match reader.push(chunk) {
                    Ok(None) => {}
                    Ok(Some(_)) => reader.next(),
                    Err(_) => break,
                }
            }
        }
    }
}

/// Any bytes as a hello, as a welcome, as headers, and as the frames of a link that come in pieces of `piece` bytes.
pub fn link(bytes: &[u8], piece: usize) {
    if let Some(hello) = Hello::decode(bytes) {
        debug_assert_eq!(hello.encode(), bytes);
    }
    if let Some(welcome) = Welcome::decode(bytes) {
        debug_assert_eq!(welcome.encode(), bytes);
    }
    if let Some(headers) = Headers::decode(bytes) {
        debug_assert_eq!(headers.encoded().as_bytes(), bytes);
        check_headers(&headers);
    }
    let key = Key::new(&[7; 16]).ok();
    for direction in [Direction::Calls, Direction::Results] {
        let cipher = key.as_ref().and_then(|key| FrameCipher::derive(key, b"", [[0; 16]; 2], direction));
        for cipher in [None, cipher] {
            let is_encrypted = cipher.is_some();
            let mut reader = LinkReader::new(cipher, direction, &Budget::default());
            for chunk in bytes.chunks(piece.max(1)) {
                let Ok(batch) = reader.push(Time::ZERO, chunk) else { break };
                debug_assert!(batch.is_none() || !is_encrypted, "a frame was forged");
                for record in batch.unwrap_or_default().records {
                    if let Head::Call { headers, .. } = record.head {
                        check_headers(&headers);
                    }
                }
            }
        }
    }
}

/// A handler can pass on whatever headers it gets.
fn check_headers(headers: &Headers) {
    debug_assert_eq!(Headers::new(headers).as_ref(), Ok(headers));
}

/// Any bytes as an LZW stream, whose measured length must be the decoded length.
pub fn lzw(bytes: &[u8]) {
    let mut out = Vec::new();
    let limit = limits::DATAGRAM_DECOMPRESSED_MAX;
    let measured = lzw::decoded_len(bytes);
    debug_assert!(measured <= lzw::decoded_max(bytes.len()));
    match compress::Coder::default().decompress(bytes, limit, &mut out) {
        Ok(()) => debug_assert!(out.len() <= limit && out.len() == measured),
        Err(Refused::DecompressedTooLarge(_)) => debug_assert!(measured > limit),
        Err(_) => {}
    }
}

/// A pool with a key, which also accepts unencrypted messages.
fn encrypted() -> Wire {
    let key = Key::new(&[7; 16]).ok();
    Wire { keyring: Keyring::new([], key).unwrap_or_default(), verify_incoming: false, ..Wire::plain() }
}
