//! What the seeds have shown about the rest of the pool. `parts/rejoin` finds it out, and the map acts on it.

use std::net::IpAddr;
use std::time::Duration;

/// How long a new node waits for a silent seed before it begins a pool without it.
pub(crate) const SILENT_SEED_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Outlook {
    /// A seed may be another node.
    pub(crate) has_others: bool,
    /// The seeds haven't been looked up yet.
    pub(crate) awaits_lookup: bool,
    /// The only seed host, unless this node is on it.
    pub(crate) only_seed_host: Option<IpAddr>,
    /// This node is on the only seed host, and still gives a running pool time to find it.
    pub(crate) may_be_found: bool,
    /// The first attempts at the seeds have ended.
    pub(crate) has_tried: bool,
    pub(crate) doubts: Doubts,
    /// This node has begun a pool: it has no seeds, or has stopped waiting for them.
    pub(crate) is_founder: bool,
    /// A new worker hasn't joined all of its neighbours.
    pub(crate) awaits_neighbours: bool,
    /// The map isn't complete even if a ready member has supplied it: `min_hosts` isn't met, or a neighbour refuses.
    pub(crate) withholds_map: bool,
    /// Missing hosts are the only lasting cause of its doubts.
    pub(crate) lacks_only_hosts: bool,
    /// The node isn't ready, and that may depend on whose maps it has merged.
    pub(crate) needs_witnesses: bool,
}

/// What a new node knows about the files whose entries it has. It decides only where there is no roll, as beside 0.2.0.
/// Merging two maps gives the greater value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Freshness {
    #[default]
    NoFile,
    /// Each file is new, or its host stopped while another host kept running.
    Behind,
    /// One file isn't known to be behind, or a ready member has supplied its map.
    Current,
}

/// Whether there may be a pool that this node hasn't reached.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Doubts {
    #[default]
    None,
    /// A worker's only doubts are about silent seeds, which its neighbours try themselves.
    Shared,
    Own,
}

/// What a worker has found on the other ports of its range. Other nodes have no neighbours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Neighbourhood {
    Empty,
    /// It has joined all neighbours, or is ready and no longer waits for them.
    Joined,
    /// A neighbour hasn't sent its state yet.
    Silent,
    /// One of those has refused this node, and no ready one has vouched for it.
    Refusing,
}
