//! Tells operators why a node isn't ready.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::limit::warn_limited;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::verdict::{Obstacle, RefusedBy};

/// The doubts of workers end with their `ready_timeout`, and take up to this long to fade on the other hosts.
const DOUBTS_FADE: Duration = Duration::from_secs(3);

/// A program that asks at once must not cause a warning about hosts that are about to respond.
const HOSTS_GRACE: Duration = Duration::from_secs(5);

const KEY_HINT: &str = "give both nodes the same encryption key; after a rotation, copy the key file from a host that has taken part";

impl Machine {
    /// Whether the node that this one can't join has other keys.
    fn is_key_refused(&self) -> bool {
        match self.other_application() {
            Some(worker) => worker.has_other_keys,
            None => self.rejoin.is_refusal_of_encryption(),
        }
    }

    /// The reason and a hint. The minimums have warnings of their own instead of a hint.
    pub(super) fn describe(&self, obstacle: Obstacle) -> (String, Option<&'static str>) {
        let show = |addr: Option<SocketAddr>| addr.map(|addr| addr.to_string()).unwrap_or_default();
        let source = self.map.as_ref().and_then(|map| map.awaited_source());
        let (why, hint) = match obstacle {
            Obstacle::MapTooLarge => {
                ("the map does not fit".into(), "set the same map_size as on the other members")
            }
            Obstacle::NameConflict => (
                format!(
                    "name conflict: the members list {} at {}",
                    self.context.swim.name(),
                    show(self.startup.namesake)
                ),
                "give each node its own name, or stop the node at that address",
            ),
            Obstacle::Refused(RefusedBy::OtherApplication) => {
                let addr = show(self.other_application().map(|worker| worker.addr));
                if self.is_key_refused() {
                    (format!("the worker at {addr} has other encryption keys"), KEY_HINT)
                } else {
                    (
                        format!(
                            "another application, or a worker with another label, uses {addr}; change bind_port and worker_ports"
                        ),
                        "give each application its own bind_port and worker_ports, and all workers of one the same label",
                    )
                }
            }
            Obstacle::Refused(RefusedBy::Node) => {
                let (addr, error) = self.rejoin.refusal().unzip();
                let advice =
                    self.rejoin.seed_refusals().iter().find_map(|(_, error)| self.keyless_advice(error));
                let hint = if let Some(advice) = advice {
                    advice
                } else if self.is_key_refused() {
                    KEY_HINT
                } else {
                    "compare the label and name with that node's; to start afresh, stop all old nodes first"
                };
                let remedy = advice.map(|advice| format!("{advice}: ")).unwrap_or_default();
                (
                    format!(
                        "it cannot join the node at {}: {remedy}{}",
                        show(addr),
                        error.unwrap_or_default()
                    ),
                    hint,
                )
            }
            Obstacle::TooFewHosts => return (self.describe_missing_hosts(), None),
            Obstacle::TooFewMembers => {
                return (format!("min_members needs {} more", self.startup.members_missing), None);
            }
            Obstacle::SilentNeighbour => (
                format!(
                    "the process at {} has not responded, and may be a worker that has the map",
                    show(self.rejoin.awaited_neighbour())
                ),
                "resume or end the process on that port; if it is another program, change worker_ports",
            ),
            Obstacle::MayBeFound => {
                return ("it is on the only seed host, and gives a running pool 2 s to find it".into(), None);
            }
            Obstacle::StillJoining | Obstacle::MetNodesAreGone if source.is_some() => (
                format!(
                    "it has only a part of the map, because the load from {} has broken off",
                    source.map(ToString::to_string).unwrap_or_default()
                ),
                "bring that host back; if it is gone for good, forget it, and accept that entries are missing",
            ),
            Obstacle::StillJoining => (
                match self.map.as_ref().and_then(|map| map.doubter()) {
                    Some(name) => format!(
                        "it has not finished joining or loading the map, because {name} is not ready either; that node's log says why"
                    ),
                    None => "it has not finished joining or loading the map".into(),
                },
                "wait longer; check that TCP reaches the members, and that they are ready; for workers, the firewall must admit all worker_ports",
            ),
            Obstacle::MetNodesAreGone => (
                "the nodes that it has met are not members".into(),
                "check the network and notify_alive, and that the firewall admits any worker_ports; if those nodes are gone for good, restart this one",
            ),
        };
        (why, Some(hint))
    }

    pub(super) fn warn_of(&mut self, obstacle: Obstacle) {
        let now = self.context.now();
        if self.startup.members_missing > 0 {
            warn_limited!(
                self.context.limiter, now, "this node is not ready, because it lists fewer members than min_members",
                hint: "start the other nodes; if they run, compare the seeds, keys and label, and check the firewall",
                missing = self.startup.members_missing, min_members = self.context.config.min_members
            );
        }
        let ready_timeout = self.context.config.ready_timeout;
        let grace = if ready_timeout.is_zero() { HOSTS_GRACE } else { ready_timeout.min(HOSTS_GRACE) };
        let is_early = self.context.config.min_hosts <= 1 && now < self.rejoin.started() + grace;
        // With a wrong key, the advice to lower `min_hosts` would split the pool.
        if self.rejoin.lacks_hosts() && !is_early && !self.is_key_refused() && !self.awaits_first_pool() {
            let why = self.describe_missing_hosts();
            warn_limited!(
                self.context.limiter, now, "this node is not ready, because it waits for the maps of other hosts",
                hint: "start the missing hosts, or follow the advice in the field why; a DNS name or a load balancer must also offer nodes that are not ready",
                %why
            );
        }
        if self.rejoin.worker_deadline(&self.context).is_some_and(|deadline| now < deadline + DOUBTS_FADE) {
            return;
        }
        let (why, Some(hint)) = self.describe(obstacle) else { return };
        warn_limited!(self.context.limiter, now, reason: hint, "this node is not ready, although there are other members", hint: hint, %why);
    }
}
