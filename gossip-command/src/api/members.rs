//! Members, and the snapshot of an agent's state.

use std::net::{IpAddr, SocketAddr};

use gossip_core::Member;
use serde::{Deserialize, Serialize};

use crate::base::json::Object;
use crate::base::text::{Text, escaped, to_base64};

/// The members of each pool that are remembered after they have gone.
pub(crate) const FORMER_MEMBERS_MAX: usize = 256;

/// Whether an event is periodic. Those are neither remembered nor printed.
pub(crate) fn is_periodic(kind: &str) -> bool {
    matches!(kind, "ping" | "numbers")
}

/// A member's own record. Rows and events add further fields.
pub(crate) fn describe(member: &Member) -> Object {
    let versions = member.node.versions;
    Object::new()
        .with("name", Text::from(member.name()))
        .with("endpoint", endpoint(member.addr()))
        .with("state", member.state.name())
        .with("meta", escaped(member.meta()))
        .with("meta_base64", to_base64(member.meta()))
        .with("incarnation", member.incarnation)
        .with("protocol", [versions.pmin, versions.pmax, versions.pcur])
}

/// An address without the scope of IPv6.
pub(crate) fn endpoint(address: SocketAddr) -> String {
    SocketAddr::new(address.ip(), address.port()).to_string()
}

/// An IP address, which may be in brackets.
pub(crate) fn ip_in(text: &Text) -> Option<IpAddr> {
    let text = text.as_str()?;
    text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text).parse().ok()
}

/// Whether the target of `forget` is the member's name, or the address of its host.
pub(crate) fn is_meant(target: &Text, member: &Member) -> bool {
    target.0 == member.name().as_bytes() || ip_in(target) == Some(member.addr().ip())
}

/// `/members.json`, and the first event of `/events`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Snapshot {
    #[serde(default)]
    pub(crate) time: String,
    #[serde(default)]
    pub(crate) version: String,
    #[serde(default)]
    pub(crate) started: String,
    #[serde(default)]
    pub(crate) node: NodeFacts,
    pub(crate) pools: Vec<Object>,
    #[serde(default)]
    pub(crate) port: Object,
    #[serde(default)]
    pub(crate) followers: usize,
    /// The number of events since the start.
    #[serde(default)]
    pub(crate) told: u64,
    #[serde(default)]
    pub(crate) events: Vec<Object>,
    #[serde(default)]
    pub(crate) earlier: Vec<Object>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeFacts {
    pub(crate) name: Text,
    pub(crate) addresses: Vec<String>,
    pub(crate) advertise: String,
}

/// A node that runs, but doesn't respond at its advertised address.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct UnreachableRow {
    pub(crate) name: Text,
    pub(crate) endpoint: String,
    pub(crate) seen_at: Option<String>,
    /// It includes the remedy.
    pub(crate) text: Text,
}
