//! The commands that take time.

use bytes::Bytes;

use crate::base::addr::Target;
use crate::pool::api::migration::{Migration, MigrationOptions};

/// A command that completes later.
#[derive(Debug)]
pub enum Task {
    /// `leaves` is the number of leaves before the call. A later leave cancels the join, even while its seeds are being
    /// resolved.
    Join {
        seeds: Vec<Target>,
        leaves: usize,
    },
    Leave,
    Ready,
    Update(Bytes),
    Send(Target, Bytes),
    Ping(Target),
    Doctor(Target),
    Migrate(Migration, MigrationOptions),
}
