//! The routes and queues of a port's pools and listeners.
//!
//! The table is immutable, so each packet and connection can read it without a lock. It is replaced when a pool or
//! listener is added or removed.

use std::net::SocketAddr;
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::base::compact;
use crate::base::ids::PoolId;
use crate::base::limit::Limiter;
use crate::base::small_map::SmallMap;
use crate::mux::listener::ListenerName;
use crate::mux::routes::Routes;
use crate::mux::trie::Trie;
use crate::net::error::NetError;
pub use crate::net::inbound::Datagram;
use crate::net::inbound::{Accepted, InboundStream};
use crate::net::stats::PoolCounters;
use crate::net::tcp::parked::ParkedConnections;
use crate::net::udp::buffers::Account;
use crate::net::udp::pool_inbox::InboxSender;
use crate::net::wait::queue::Queue;
use crate::net::worker::seed_role::SeedRole;

#[derive(Debug)]
pub(super) struct PortRoutes {
    /// At least one.
    addrs: Vec<SocketAddr>,
    table: ArcSwap<Table>,
    /// Held while a new table is made.
    writing: Mutex<()>,
    /// Keeps the connections that are still pending when the port closes.
    pub(super) parked: ParkedConnections,
    /// Follows the table. Only a worker reads it.
    pub(super) seed_role: Arc<SeedRole>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Table {
    pub(super) routes: Routes,
    pub(super) pools: SmallMap<PoolId, Arc<PoolInbox>>,
    pub(super) listeners: Listeners,
    pub(super) packets: Option<Arc<PacketInbox>>,
    /// Registrations are refused.
    closed: bool,
    /// No more connections are accepted.
    pub(super) has_stopped_accepting: bool,
}

impl Table {
    /// Whether the program has a listener or the packet receiver.
    pub(super) fn serves_program(&self) -> bool {
        !self.listeners.0.is_empty() || self.packets.is_some()
    }
}

/// The queue of each listener. No two listeners have the same first bytes.
#[derive(Debug, Clone, Default)]
pub(super) struct Listeners(Trie<(ListenerName, Arc<Queue<Accepted>>)>);

impl Listeners {
    pub(super) fn get(&self, name: &ListenerName) -> Option<&Arc<Queue<Accepted>>> {
        let (found, queue) = match name {
            ListenerName::Native => self.0.get(&[]),
            ListenerName::Id(id) => self.0.get(&id.prefix()),
            ListenerName::Prefix(prefix) => self.0.get(prefix),
        }?;
        (found == name).then_some(queue)
    }

    pub(super) fn insert(&mut self, name: ListenerName, queue: Arc<Queue<Accepted>>) {
        self.0.insert(&name.opening(), (name, queue));
    }

    pub(super) fn remove(&mut self, name: &ListenerName) {
        self.0.remove(&name.opening());
    }

    /// Sorted by name.
    pub(super) fn all(&self) -> Vec<&(ListenerName, Arc<Queue<Accepted>>)> {
        let mut all: Vec<_> = self.0.beginning_with(&[]).into_iter().map(|(_, listener)| listener).collect();
        compact::sort_by_key(&mut all, |(name, _)| name.clone());
        all
    }
}

/// Where the traffic of a pool goes.
#[derive(Debug)]
pub(super) struct PoolInbox {
    pub(super) packets: InboxSender,
    pub(super) streams: mpsc::Sender<InboundStream>,
    pub(super) account: Arc<Account>,
    pub(super) counters: Arc<PoolCounters>,
    pub(super) limiter: Mutex<Limiter>,
}

/// Where the application's datagrams go.
#[derive(Debug)]
pub(super) struct PacketInbox {
    pub(super) queue: Queue<Datagram>,
    pub(super) account: Arc<Account>,
}

impl PortRoutes {
    pub(super) fn new(addrs: Vec<SocketAddr>) -> Arc<Self> {
        Arc::new(Self {
            addrs,
            table: ArcSwap::default(),
            writing: Mutex::default(),
            parked: ParkedConnections::default(),
            seed_role: Arc::default(),
        })
    }

    pub(super) fn addr(&self) -> SocketAddr {
        self.addrs[0]
    }

    pub(super) fn addrs(&self) -> &[SocketAddr] {
        &self.addrs
    }

    pub(super) fn table(&self) -> Guard<Arc<Table>> {
        self.table.load()
    }

    /// Removes all routes and closes the application's queues.
    pub(super) fn close(&self) {
        let _writing = self.writing.lock();
        let table = self.table.swap(Arc::new(Table { closed: true, ..Table::default() }));
        for (name, queue) in table.listeners.all() {
            queue.close_with(|connection| self.parked.keep(connection, Some(name)));
        }
        if let Some(inbox) = &table.packets {
            inbox.queue.close();
        }
    }

    /// For registrations, which fail once the port is closed.
    pub(super) fn change(
        &self,
        edit: impl FnOnce(&mut Table) -> Result<(), NetError>,
    ) -> Result<(), NetError> {
        let _writing = self.writing.lock();
        let mut table = Table::clone(&self.table.load());
        if table.closed {
            return Err(NetError::Closed);
        }
        edit(&mut table)?;
        self.table.store(Arc::new(table));
        Ok(())
    }

    /// For removals. A closed port has nothing left to remove.
    pub(super) fn unregister(&self, edit: impl FnOnce(&mut Table)) {
        let _closed = self.change(|table| {
            edit(table);
            Ok(())
        });
    }
}
