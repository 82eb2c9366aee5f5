//! How an event gets from a driver to the application.
//!
//! ```text
//!   driver --> subscribers --+--> subscriber --> queue (Events)      the application takes events
//!                            +--> callbacks  --> delegate            a callback thread delivers them
//! ```
//!
//! On both paths, pending events are kept in a `backlog`, and `event` says which are dropped or merged.

pub(crate) mod answer;
pub(crate) mod backlog;
pub(crate) mod call_result;
pub(crate) mod callbacks;
pub mod delegate;
pub(crate) mod event;
mod event_delegate;
pub(crate) mod feed;
#[cfg_attr(doc, doc(hidden))]
pub mod key_filter;
pub(crate) mod queue;
mod queued_requests;
pub(crate) mod responder;
pub(crate) mod subscriber;
pub(crate) mod subscribers;

pub use event::Event;
pub use queue::{EventStream, Events};
