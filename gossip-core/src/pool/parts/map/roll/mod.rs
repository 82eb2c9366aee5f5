//! A node's copy of the [roll](crate::pool::api::roll). `ROLL.md` has the rules.
//!
//! | file | job |
//! | --- | --- |
//! | `keeper` | the state, and what it means for a start |
//! | `message`, `exchange` | the last step of a comparison, in which two nodes give each other their rolls |
//! | `review` | how a ready node's roll follows the member list |
//! | `schedule` | with whom the node compares its map for the sake of the roll |
//! | `own_disk` | the id of the node's file, and when the roll is stored |

mod exchange;
mod keeper;
mod message;
mod own_disk;
mod review;
mod schedule;

pub(crate) use keeper::{RollKeeper, Waiver};
pub(super) use message::RollMessage;
pub(super) use own_disk::MapSaves;
pub use own_disk::RollFile;
pub(crate) use review::SeedView;
