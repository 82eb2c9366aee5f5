//! Decides when a member is suspect, dead or gone.

mod contact;
mod crash;
mod decline;
mod reports;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::wire::message::Dead;

#[derive(Debug, Default)]
pub(super) struct Suspicions {
    contact: Contact,
    reports: BTreeMap<NodeName, DeathReport>,
}

/// Pings to a member that only others report as dead or gone.
#[derive(Debug)]
struct DeathReport {
    dead: Dead<'static>,
    seq: u32,
    tries: u32,
}

#[derive(Debug, Default)]
struct Contact {
    /// The latest pings that were sent only to get any answer.
    seq: u32,
    asked: Time,
    /// When a member last answered, and its address.
    answered: Time,
    by: Option<SocketAddr>,
    /// Set while no member answers: when the suspects are declared dead.
    lost_until: Option<Time>,
    /// When a member answered again after none had. Earlier silence proves nothing.
    back: Time,
    /// Members that were silent while all were. Only this node lists them as suspect or dead.
    silent: BTreeSet<NodeName>,
}
