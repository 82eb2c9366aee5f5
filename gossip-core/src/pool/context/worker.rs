//! What a pool knows of the identical processes on its host.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use super::Context;
use crate::base::name::NodeName;
use crate::swim::node::State;
use crate::swim::roster::Record;
use crate::wire::message::NodeRecord;

/// The ports of a node with `worker_ports`.
#[derive(Debug, Clone)]
pub struct Worker {
    /// `0..=0` if workers take any free port.
    pub(crate) ports: RangeInclusive<u16>,
    /// Any worker of a host may answer on this port, and advertises its own.
    pub(crate) seed_port: u16,
    /// The ports of the range that were in use on this host just after the node had bound its own.
    pub(crate) neighbours: Vec<SocketAddr>,
    /// This isn't the worker's first pool, so other processes of the application may lack it.
    pub(crate) is_later_pool: bool,
    /// This is a command with `--app`. It doesn't count where missing hosts and lost members are judged.
    pub(crate) is_command: bool,
}

impl Context {
    pub(crate) fn is_worker(&self) -> bool {
        self.worker.is_some()
    }

    /// Whether this node has had to count hosts before it became ready, or still does.
    pub(crate) fn counts_hosts(&self) -> bool {
        self.config.min_hosts > 1 || self.derives_min_hosts
    }

    /// A single seed may stand for a part of the pool, so a load may not skip a host because of its count.
    pub(crate) fn trusts_host_count(&self) -> bool {
        self.config.min_hosts > 1 || self.derives_min_hosts && self.config.seeds.len() > 1
    }

    pub(crate) fn is_later_pool(&self) -> bool {
        self.worker.as_ref().is_some_and(|worker| worker.is_later_pool)
    }

    pub(crate) fn is_command(&self) -> bool {
        self.worker.as_ref().is_some_and(|worker| worker.is_command)
    }

    /// Whether the member with this name, which may be gone, is a command.
    pub(crate) fn is_name_of_command(&self, name: &NodeName) -> bool {
        self.swim.roster().last_known(name.as_bytes()).is_some_and(Record::is_command)
    }

    pub(crate) fn neighbours(&self) -> &[SocketAddr] {
        self.worker.as_ref().map_or(&[], |worker| &worker.neighbours)
    }

    /// A host is identified by the address that its members advertise.
    pub(crate) fn own_host(&self) -> IpAddr {
        self.swim.addr().socket_addr().ip()
    }

    /// Whether `ip` is known to lead to this host. Members with different loopback addresses count as different hosts.
    pub(crate) fn is_own_host(&self, ip: IpAddr) -> bool {
        let own = self.own_host();
        ip == own
            || ip.is_unspecified()
            || ip.is_loopback() && (!own.is_loopback() || own.is_ipv4() != ip.is_ipv4())
    }

    pub(crate) fn is_seed_port(&self, port: u16) -> bool {
        self.worker.as_ref().is_some_and(|worker| worker.seed_port == port)
    }

    pub(crate) fn is_in_worker_range(&self, port: u16) -> bool {
        self.worker.as_ref().is_some_and(|worker| worker.ports.contains(&port))
    }

    /// Whether `addr` is a port of this worker's range on its own host.
    pub(crate) fn is_local_worker_addr(&self, addr: SocketAddr) -> bool {
        self.is_in_worker_range(addr.port()) && self.is_own_host(addr.ip())
    }

    /// The ports of the nodes on this host that use the same map file as this one.
    pub(crate) fn ports_of_own_file(&self) -> RangeInclusive<u16> {
        match &self.worker {
            Some(worker) if worker.ports.contains(&0) => 0..=u16::MAX,
            Some(worker) => worker.ports.clone(),
            None => self.swim.addr().port..=self.swim.addr().port,
        }
    }

    pub(crate) fn shares_file_with(&self, addr: SocketAddr) -> bool {
        self.is_worker() && self.is_own_host(addr.ip()) && self.ports_of_own_file().contains(&addr.port())
    }

    /// The beginning of the command with which an operator forgets a member of this pool.
    pub(crate) fn forget_command(&self) -> String {
        let label = String::from_utf8_lossy(&self.config.label);
        let app = label.strip_suffix(&format!("/{}", self.config.id.0)).unwrap_or(&label);
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        match app {
            _ if !self.is_worker() => "gossip forget".to_owned(),
            // An operator may paste the text into a shell.
            _ if app.is_empty() || !app.chars().all(is_plain) => "gossip forget --app NAME".to_owned(),
            _ => format!("gossip forget --app {app}"),
        }
    }

    /// Whether the sender of a state has left. The leave of a neighbour may have overtaken its state.
    pub(crate) fn has_sender_left(&self, sender: &NodeRecord<'_>) -> bool {
        let is_overtaken = self.swim.roster().last_known(&sender.name).is_some_and(|known| {
            known.state == State::Left
                && known.incarnation >= sender.incarnation
                && known.last_boot_id() == sender.boot_id
                && self.is_local_worker_addr(known.node.addr.socket_addr())
        });
        is_overtaken || State::from_wire(sender.state) == Some(State::Left)
    }

    /// Whether this node is a worker, and a member with this port may be one too.
    pub(crate) fn may_be_worker(&self, port: u16) -> bool {
        self.is_in_worker_range(port) || self.is_in_worker_range(0) && !self.is_seed_port(port)
    }
}
