//! One TCP conversation, without the TCP: bytes and time go in, bytes and news come out.
//!
//! An exchange is apart from the machine of its pool because its work is heavy (decrypting,
//! unfolding and decoding megabytes) and must not delay an ack: it runs in the task of its
//! stream, and only typed news reaches the machine.
//!
//! # The contract
//!
//! > After construction and after every `handle_*`, drain [`poll_write`](Exchange::poll_write) and
//! > [`poll_news`](Exchange::poll_news) until both are `None`. Write the bytes in that order, and call
//! > [`handle_written`](Exchange::handle_written) once all of them are written. Then read
//! > [`poll_timeout`](Exchange::poll_timeout) and call [`handle_timeout`](Exchange::handle_timeout) no earlier
//! > than that. Once [`is_over`](Exchange::is_over), close the connection.
//!
//! What the peer sends is read and handed in at any time, also while writing. Exactly one
//! [`Finished`](ExchangeNews::Finished) or [`Failed`](ExchangeNews::Failed) comes, as the last news;
//! whatever is handed in afterwards changes nothing.
//!
//! ```text
//! outbound  connect -> handle_connected -> write -> handle_written -> read the answer -> Finished
//! inbound   read -> PushPullBegun -> RemoteState -> handle_answer -> write -> handle_written -> Finished
//!                -> (ping for us)                               -> write -> handle_written -> Finished
//!                -> User, unticketed                                                       -> Finished
//!                -> User with a ticket -> handle_verdict -> write -> rests, reads the next one ...
//!                -> StepAsked ------> handle_reply --> write -> handle_written -> Finished
//!                -> (refused) ...... an error message, where Go sends one ............. -> Failed
//! ```
//!
//! A user message goes out with a [ticket](crate::wire::message::Ticket) to every peer. A node running this library acknowledges
//! it, and both ends of the connection then *rest*: [`handle_message`](Exchange::handle_message) sends
//! the next one on it. memberlist ignores the ticket and closes the connection once its
//! application has returned: the exchange is `Finished` without a verdict.

pub mod error;
#[allow(clippy::module_inception)]
pub mod exchange;
pub mod news;
pub mod own_state;
mod stage;
pub mod traffic;

pub use error::{Broken, ExchangeError, Refusal, Verdict};
pub use exchange::Exchange;
pub use news::{ExchangeInput, ExchangeNews, Opening};
pub use stage::REST;
