//! The format of links, which carry reliable messages and requests. `design/LINKS.md` specifies it.
//!
//! ```text
//!   caller                                   receiver
//!     | ping with a hello -------------------->  |    handshake.rs; with the pool's layers
//!     | <------------------ ack with a welcome   |
//!     | frames with calls -------------------->  |    writer.rs, reader.rs, cipher.rs
//!     | <----------------- frames with results   |
//! ```

mod cipher;
mod handshake;
mod reader;
mod record;
#[cfg(test)]
mod tests;
mod write_buffer;
mod writer;

pub use cipher::{Direction, FrameCipher};
pub use handshake::{CAN_READ_HEADERS, Hello, Random, TUNNEL_ACCEPTED, TUNNEL_INSTANCE, Welcome};
pub use reader::LinkReader;
pub use record::{Batch, Head, LinkRecord, REQUEST_MAX, Status, TOPIC_MAX};
pub use write_buffer::WriteBuffer;
pub use writer::LinkWriter;
