//! Decides when a node may serve. [`decide`] is a pure function; `waits.rs` gathers its facts and acts on its result.
//!
//! | a node may serve when | step | a wait reports | a later wait |
//! | --- | --- | --- | --- |
//! | it has joined a member, has the whole map, has met its [minimums](super::minimums), and its name is free | `Joined` | *joined* | ends at once |
//! | a wait ends, and only the further joins of a load balancer are missing | `Joined` | *joined* | ends at once |
//! | it is a worker, and has no other node to wait for | `BeginPool` | *alone* | ends at once |
//! | it is a worker, and the deciding wait ends without an [`Obstacle`] | `BeginPool` | *alone* | ends at once |
//! | it isn't a worker, and any wait ends without an obstacle | `Alone` | *alone* | starts afresh |
//! | it has no pool to join, as [`Facts::has_no_pool`] defines it | none | *alone*, at once if there is no obstacle | starts afresh |
//!
//! Every other wait that ends reports *incomplete*. A worker's step also waits for the second read of its host's map file.
//!
//! A node with seeds or minimums has its *own wait*, which runs for `ready_timeout`. An obstacle prolongs it by a second at a
//! time. While it runs, it is a worker's only deciding wait, because any request handler may wait briefly. If `ready_timeout`
//! is zero, only a node that [withholds its map](super::map_access) has an own wait, and that yields to the program's waits.
//!
//! A wait with the timeout zero only asks: it never makes a node ready.
//!
//! With a map, the [minimums](super::minimums) decide how many seeds may be silent. Beyond that, a silent seed doesn't count as an
//! obstacle, but any evidence of other members does. If a node that the pool refuses counted as alone, a rolling update
//! would replace all copies that have the map.
//!
//! The doubts of `parts/rejoin/outlook.rs` act only through the map: `parts/map/loaded.rs` says when they keep it incomplete.

#[cfg(test)]
mod tests;

use crate::base::ids::TaskId;
use crate::pool::context::Neighbourhood;
use crate::pool::parts::map::{MapProgress, SecondRead};

/// The state of a node that isn't ready for good.
#[derive(Debug, Clone, Copy)]
pub(super) struct Facts {
    pub(super) is_worker: bool,
    pub(super) is_leaving: bool,
    /// It has configured or added seeds, or began with neighbours.
    pub(super) has_seeds: bool,
    /// The program has called `join`, and that join is running.
    pub(super) runs_join: bool,
    /// Any wait for readiness is running.
    pub(super) is_awaited: bool,
    pub(super) own_wait: Option<TaskId>,
    /// A seed or a neighbour may be another node, or its first attempt hasn't ended.
    pub(super) expects_others: bool,
    pub(super) is_founder: bool,
    /// A seed has responded and hasn't left since, or a node that isn't a founder has lost members.
    pub(super) has_met_others: bool,
    pub(super) has_peers: bool,
    pub(super) join: Join,
    pub(super) balancers: Balancers,
    pub(super) has_joined_only_balancers: bool,
    pub(super) neighbours: Neighbourhood,
    pub(super) name: Name,
    pub(super) refusal: Option<RefusedBy>,
    pub(super) min_members: MinMembers,
    /// `min_hosts` is unmet.
    pub(super) lacks_hosts: bool,
    /// It is on the only seed host, and a running pool may still find it.
    pub(super) may_be_found: bool,
    pub(super) map: MapProgress,
    pub(super) lacks_room: bool,
    pub(super) file: SecondRead,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Join {
    /// No join has brought the state of another member, or the node needs a further one.
    None,
    /// One has, but its members are still being checked or have all left, or the outlook withholds the map.
    Unsettled,
    Settled,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Balancers {
    None,
    /// A seed is a load balancer, and further joins of it may still find members.
    Due,
    Done,
}

/// Members don't tell a node that they refuse its name. It sees that in the states of its joins, which list the name at
/// another address, and checks that address as they do. That node's own claims don't count, because it may be the one
/// that the members refuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Name {
    Free,
    Checking,
    InUse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RefusedBy {
    /// A neighbour keeps refusing this worker, and no load from another one is running.
    OtherApplication,
    Node,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MinMembers {
    Unset,
    Unmet,
    /// Enough members are listed, but this node hasn't merged the maps of enough.
    LacksMaps,
    Met,
}

/// Why a node that knows of other members, or expects some, may not serve alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Obstacle {
    MapTooLarge,
    NameConflict,
    Refused(RefusedBy),
    TooFewHosts,
    TooFewMembers,
    SilentNeighbour,
    StillJoining,
    MetNodesAreGone,
    MayBeFound,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    Input,
    WaitBegins(TaskId),
    WaitEnds(TaskId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    JoinAgain,
    /// The node ends its load if a ready member has supplied the map, and decides again without this step.
    EndLoad,
    /// The node begins the second read of its file, and decides again.
    ReadFile,
    /// This wait has nothing to wait for, so it ends now.
    EndWait(TaskId),
    /// The program's wait ends as *incomplete*. The node's own wait is prolonged instead.
    Incomplete(TaskId, Option<Obstacle>),
    Joined,
    BeginPool,
    Alone(TaskId),
}

pub(super) fn decide(facts: &Facts, occasion: Occasion) -> Step {
    match occasion {
        Occasion::Input => after_input(facts),
        Occasion::WaitBegins(_) if facts.is_worker && facts.has_no_pool() => {
            facts.after_file(Step::BeginPool, Step::Wait)
        }
        Occasion::WaitBegins(id) if !facts.is_joining() && facts.obstacle().is_none() => Step::EndWait(id),
        Occasion::WaitBegins(_) => Step::Wait,
        Occasion::WaitEnds(id) => at_end_of_wait(facts, id),
    }
}

fn after_input(facts: &Facts) -> Step {
    if facts.is_worker && !facts.is_leaving {
        // With no neighbour left, the file is final, and can be read while the seeds are tried.
        if facts.neighbours == Neighbourhood::Empty && facts.file == SecondRead::Planned {
            return Step::ReadFile;
        }
        // Until its program waits, a worker without seeds may still be given some.
        let has_begun = facts.has_seeds || facts.is_awaited;
        if has_begun
            && !facts.expects_others
            && !facts.runs_join
            && facts.has_minimums_and_name()
            && facts.has_map()
        {
            return facts.after_file(Step::BeginPool, Step::Wait);
        }
    }
    // Only another join shows whether the name has become free, and makes the members accept this node then.
    if facts.join != Join::None && (facts.name == Name::InUse || facts.map == MapProgress::Stranded) {
        return Step::JoinAgain;
    }
    if facts.has_joined() && facts.has_map() && facts.balancers != Balancers::Due {
        return facts.after_file(Step::Joined, Step::Wait);
    }
    Step::Wait
}

fn at_end_of_wait(facts: &Facts, id: TaskId) -> Step {
    // A seed behind NAT looks like a balancer. If it is distant, the further joins take seconds, and each prolongs the load.
    if facts.balancers != Balancers::None && facts.has_joined() {
        if facts.has_joined_only_balancers && !facts.has_map() {
            return Step::EndLoad;
        }
        if facts.has_map() && matches!(facts.file, SecondRead::Planned | SecondRead::Needless) {
            return facts.after_file(Step::Joined, Step::Wait);
        }
    }
    if facts.is_worker && facts.own_wait.is_some_and(|own| own != id) {
        return Step::Incomplete(id, None);
    }
    if let Some(obstacle) = facts.obstacle() {
        return Step::Incomplete(id, Some(obstacle));
    }
    let serve = if facts.is_worker { Step::BeginPool } else { Step::Alone(id) };
    facts.after_file(serve, Step::Incomplete(id, None))
}

impl Facts {
    fn is_joining(&self) -> bool {
        self.has_seeds || self.runs_join
    }

    fn has_minimums_and_name(&self) -> bool {
        !self.lacks_hosts
            && matches!(self.min_members, MinMembers::Unset | MinMembers::Met)
            && self.name == Name::Free
    }

    fn has_joined(&self) -> bool {
        self.join == Join::Settled && self.has_minimums_and_name()
    }

    pub(super) fn lacks_only_own_join(&self) -> bool {
        !self.is_worker
            && self.join == Join::None
            && self.has_peers
            && self.has_minimums_and_name()
            && self.has_map()
    }

    /// No join is running, and the latest one has brought the whole map or nothing.
    pub(super) fn has_ended_join(&self) -> bool {
        let has_failed = self.join == Join::None && self.map == MapProgress::Missing;
        !self.runs_join && self.has_minimums_and_name() && (self.has_map() || has_failed)
    }

    fn has_map(&self) -> bool {
        matches!(self.map, MapProgress::Unused | MapProgress::Loaded)
    }

    fn after_file(&self, serve: Step, meanwhile: Step) -> Step {
        match self.file {
            SecondRead::Planned => Step::ReadFile,
            SecondRead::Due | SecondRead::Running | SecondRead::Merging => meanwhile,
            SecondRead::Needless => serve,
        }
    }

    /// Whether the node may serve without any wait.
    pub(super) fn has_no_pool(&self) -> bool {
        // A founder never lacks hosts.
        self.min_members == MinMembers::Unset
            && !self.is_joining()
            && (self.is_founder || self.obstacle().is_none())
    }

    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        let has_part = matches!(self.map, MapProgress::Partial | MapProgress::Stranded);
        let may_lose_map = self.neighbours == Neighbourhood::Silent && self.map != MapProgress::Unused;
        // The first that applies is the one that operators see.
        Some(match self.refusal {
            _ if self.lacks_room => Obstacle::MapTooLarge,
            _ if self.name != Name::Free => Obstacle::NameConflict,
            Some(by) => Obstacle::Refused(by),
            _ if self.lacks_hosts => Obstacle::TooFewHosts,
            _ if self.min_members == MinMembers::Unmet => Obstacle::TooFewMembers,
            _ if may_lose_map || self.neighbours == Neighbourhood::Refusing => Obstacle::SilentNeighbour,
            _ if self.has_peers => Obstacle::StillJoining,
            _ if self.has_met_others || has_part => Obstacle::MetNodesAreGone,
            _ if self.may_be_found => Obstacle::MayBeFound,
            _ => return None,
        })
    }
}
