//! The nodes that are running, but can't be reached at their advertised addresses.

use crate::pool::machine::Machine;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};
use crate::swim::diagnosis::unreachable::UnreachableNode;

brief!(
    /// For commands: these nodes, and whether checks are in progress that may add further ones.
    #[doc(hidden)]
    pub async fn unreachable_nodes(&self) -> Result<(Vec<UnreachableNode>, bool), Error> {
        let read = |machine: &mut Machine, now| {
            machine.note_time(now);
            Ok((machine.unreachable_nodes(), machine.checks_advertised_addresses()))
        };
        self.0.with_machine(read).await
    }
);
