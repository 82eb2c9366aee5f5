//! A node's copy of the [roll](crate::pool::api::roll). `ROLL.md` has the rules.
//!
//! | file | job |
//! | --- | --- |
//! | `keeper` | the state, and what it means for a start |
//! | `message`, `exchange` | the last step of a comparison, in which two nodes give each other their rolls |
//! | `review` | how a ready node's roll follows the member list |
//! | `schedule` | the members with which the node exchanges its roll, and when |
//! | `lost_sources` | the members whose entries the map lacks |
//! | `own_disk` | the id of the node's file, and when the roll is stored |

mod exchange;
mod keeper;
mod lost_sources;
mod message;
mod own_disk;
mod review;
mod schedule;

pub(crate) use keeper::{RollKeeper, Waiver};
pub(super) use message::RollMessage;
pub(super) use own_disk::MapSaves;
pub use own_disk::RollFile;
pub(crate) use review::SeedView;
