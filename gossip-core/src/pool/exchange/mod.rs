//! The protocol on one TCP connection, without the socket: bytes and time go in, bytes and news come out.
//!
//! An exchange is separate from its pool's machine because decrypting, decompressing and decoding megabytes must not
//! delay an ack. It runs in the task of its connection, and the machine receives only the results. A link works in short
//! steps, so the driver runs it itself.
//!
//! # The contract
//!
//! > After construction and after every `handle_*`, drain [`poll_write`](Exchange::poll_write) and
//! > [`poll_news`](Exchange::poll_news) until both are `None`. Write the bytes in that order, and call
//! > [`handle_written`](Exchange::handle_written) once all of them are written. Then read
//! > [`poll_timeout`](Exchange::poll_timeout) and call [`handle_timeout`](Exchange::handle_timeout) no earlier
//! > than that. Once [`is_over`](Exchange::is_over), close the connection.
//!
//! Pass received bytes in at any time, even while writing. The last news is exactly one
//! [`Finished`](ExchangeNews::Finished) or [`Failed`](ExchangeNews::Failed); later inputs are ignored.
//!
//! ```text
//! outbound  connect -> handle_connected -> write -> handle_written -> read the answer -> Finished
//! inbound   read -> PushPullBegun -> RemoteState -> handle_answer -> write -> handle_written -> Finished
//!                -> (ping)                                      -> write -> handle_written -> Finished
//!                -> User, unticketed                                                       -> Finished
//!                -> User with a ticket -> handle_verdict -> write -> idle, reads the next one ...
//!                -> StepAsked ------> handle_reply --> write -> handle_written -> Finished
//!                -> (refused) ...... an error message, or a notice .................... -> Failed
//! ```
//!
//! Every user message is sent with a [ticket](crate::wire::message::Ticket). A node running this library acknowledges
//! it, and the connection is then *idle*: it stays open, and [`handle_message`](Exchange::handle_message) sends the next
//! message on it. A Go node ignores the ticket and closes the connection once its delegate has returned; the exchange
//! is then `Finished` without a verdict.

mod aliases;
mod conversation;
pub mod error;
#[doc(hidden)]
pub mod link;
pub mod news;
pub mod own_state;
mod stage;
pub mod traffic;

pub use conversation::Exchange;
pub use error::{Broken, ExchangeError, Refusal, Verdict};
pub use news::{ExchangeInput, ExchangeNews, MapRequest, Opening, PaddingNews, RefusalNews};
pub use stage::IDLE_TIMEOUT;
