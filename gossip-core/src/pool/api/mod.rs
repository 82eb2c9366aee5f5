//! The plain types that a pool exchanges with its driver and its application. They don't depend on the machine.

pub mod action;
pub mod check;
pub mod config;
pub mod descriptors;
pub mod diagnosis;
pub mod error;
pub mod joined;
pub mod labels;
pub mod map;
pub mod map_entry;
pub mod map_room;
mod message;
pub mod metric_label;
pub mod migration;
#[cfg_attr(doc, doc(hidden))]
pub mod publication;
pub(crate) mod publication_queue;
pub(crate) mod reader_credit;
pub mod readiness;
#[cfg_attr(doc, doc(hidden))]
pub mod rendezvous;
pub mod report_format;
pub mod request;
pub mod roll;
pub mod selection;
pub mod settings;
pub mod stats;
pub(crate) mod topic_format;
pub mod topics;
