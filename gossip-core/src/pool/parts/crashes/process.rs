//! One run of a member's program.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::pool::context::Context;
use crate::swim::node::Node;
use crate::swim::roster::Record;

#[derive(Debug, Clone)]
pub(super) struct Process {
    pub(super) node: Arc<Node>,
    /// Its boot id; 0 if unknown.
    pub(super) boot_id: u64,
}

impl Process {
    pub(super) fn of(record: &Record) -> Self {
        Self { node: Arc::clone(&record.node), boot_id: record.last_boot_id() }
    }

    pub(super) fn addr(&self) -> SocketAddr {
        self.node.addr.socket_addr()
    }

    /// Its record, unless it is no longer a member or another process has replaced it.
    pub(super) fn record<'c>(&self, context: &'c Context) -> Option<&'c Record> {
        let record = context.swim.roster().get(self.node.name.as_bytes())?;
        let is_same = record.node.addr == self.node.addr && record.last_boot_id() == self.boot_id;
        (is_same && record.state.is_live()).then_some(record)
    }
}
