//! Reads and writes messages and the layers around them. `design/WIRE.md` has the details.
//!
//! Wrong bytes are [`Refused`](error::Refused). Memory grows with the bytes that arrive, not with the
//! lengths that a peer announces ([`limits`]).
//!
//! The layers of a datagram, the outermost first. All but the message may be absent:
//!
//! ```text
//!  prefix     FE id                                 stripped by the driver
//!  label      F4 length label          ┐ label.rs
//!  encrypted  version nonce ... tag    │ seal.rs, keyring.rs, cipher.rs, vaes.rs, nonce.rs
//!  checksum   0C crc32                 │                        packet.rs
//!  compressed 09 {Algo, Buf: LZW}      │ compress.rs, lzw/
//!  compound   07 count lengths parts   ┘ compound.rs
//!  message    type byte, record          decode.rs, encode.rs, msgpack/
//! ```
//!
//! A stream has one request and at most one response ([`stream`], [`push_pull`]):
//!
//! ```text
//!  prefix, label    on requests only
//!  encrypted        0A length:u32 version nonce ... tag
//!  compressed       09 {Algo, Buf: LZW}             always, if compression is on
//!  message          00 ping | 02 ack | 06 push/pull | 08 user message | 0D error
//! ```
//!
//! [`layers::Wire`] has the layers of a pool.

#![cfg_attr(
    not(test),
    deny(
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::panic,
        clippy::unreachable,
        clippy::unwrap_used
    )
)]

#[cfg_attr(doc, doc(hidden))]
pub mod budget;
mod cipher;
#[cfg_attr(doc, doc(hidden))]
pub mod compound;
#[cfg_attr(doc, doc(hidden))]
pub mod compress;
#[cfg_attr(doc, doc(hidden))]
pub mod decode;
#[cfg_attr(doc, doc(hidden))]
pub mod encode;
#[cfg_attr(doc, doc(hidden))]
pub mod error;
mod frame;
#[cfg_attr(doc, doc(hidden))]
pub mod fuzz;
pub(crate) mod headers;
#[cfg_attr(doc, doc(hidden))]
pub mod keyring;
#[cfg_attr(doc, doc(hidden))]
pub mod label;
#[cfg_attr(doc, doc(hidden))]
pub mod layers;
#[cfg_attr(doc, doc(hidden))]
pub mod limits;
#[cfg_attr(doc, doc(hidden))]
pub mod link;
mod lzw;
#[cfg_attr(doc, doc(hidden))]
pub mod message;
mod msgpack;
pub mod nonce;
pub(crate) mod notice;
#[cfg_attr(doc, doc(hidden))]
pub mod packet;
#[cfg_attr(doc, doc(hidden))]
pub mod padding;
pub mod publications;
#[cfg_attr(doc, doc(hidden))]
pub mod push_pull;
pub(crate) mod rows;
#[cfg_attr(doc, doc(hidden))]
pub mod seal;
#[cfg_attr(doc, doc(hidden))]
pub mod step;
#[cfg_attr(doc, doc(hidden))]
pub mod stream;
#[cfg(target_arch = "x86_64")]
mod vaes;
#[cfg_attr(doc, doc(hidden))]
pub mod watch;
