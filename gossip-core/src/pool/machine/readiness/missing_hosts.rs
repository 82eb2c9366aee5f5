//! Tells operators for which hosts a node waits, and how they can end that wait.

use std::fmt::Display;

use crate::base::secrets::hide_keys;
use crate::pool::machine::Machine;

/// The most seeds or members that one part of the text names.
const NAMED_MAX: usize = 8;

fn list(items: impl Iterator<Item = impl Display>) -> Option<String> {
    let texts: Vec<_> = items.take(NAMED_MAX).map(|item| item.to_string()).collect();
    (!texts.is_empty()).then(|| texts.join(", "))
}

impl Machine {
    pub(super) fn describe_missing_hosts(&self) -> String {
        let mut parts = vec![self.describe_shortfall()];
        let (absent, running) = (self.describe_absent_hosts(), self.describe_running_hosts());
        let only_maps_are_missing = absent.is_none() && !running.is_empty();
        if absent.is_none() && running.is_empty() {
            parts.extend(
                self.seed_list()
                    .map(|seeds| format!("it waits for the map of another host among its seeds ({seeds})")),
            );
        }
        parts.extend(absent);
        parts.extend(running);
        if !only_maps_are_missing && !self.context.config.seeds.is_empty() {
            parts.push(self.describe_way_out());
        }
        parts.join("; ")
    }

    fn describe_shortfall(&self) -> String {
        let context = &self.context;
        let (census, min_hosts) = (self.rejoin.census(context), context.config.min_hosts);
        let needs = format!("min_hosts needs {} more", self.hosts_missing(&census));
        match self.rejoin.listed_hosts(context) {
            _ if context.config.seeds.is_empty() => format!("{needs}, but it has no seeds"),
            Some(listed) if (1..min_hosts).contains(&listed) => {
                format!("{needs}, but the seeds list only {listed} of {min_hosts} hosts")
            }
            _ if self.is_behind() => format!(
                "{needs}, or the host that stopped last, because each map file so far is new or comes from a host that stopped earlier"
            ),
            _ => needs,
        }
    }

    fn seed_list(&self) -> Option<String> {
        list(self.context.config.seeds.iter()).map(|seeds| hide_keys(&seeds).to_string())
    }

    fn missing_seeds(&self, have_responded: bool) -> Option<String> {
        let hosts = self.hosts();
        let missing = self.rejoin.missing_seeds(&self.context);
        let wanted =
            missing.filter(|(addr, responded)| *responded == have_responded && !hosts.contains(&addr.ip()));
        list(wanted.map(|(addr, _)| addr))
    }

    fn describe_absent_hosts(&self) -> Option<String> {
        let silent = self.missing_seeds(false).map(|seeds| format!("it waits for the seeds at {seeds}"));
        if !self.rejoin.has_unresolved_seeds() {
            return silent;
        }
        let unresolved = format!("a name among its seeds ({}) does not resolve", self.seed_list()?);
        Some(match silent {
            Some(silent) => format!("{silent}, and {unresolved}"),
            None => unresolved,
        })
    }

    fn describe_running_hosts(&self) -> Vec<String> {
        let unlisted = self.missing_seeds(true).map(|seeds| {
            format!("the seeds at {seeds} have responded, but are not members yet; if that lasts, check the firewall with `gossip doctor`")
        });
        let members = list(self.awaited_members().map(|record| record.node.addr.socket_addr())).map(|members| {
            format!(
                "the members at {members} are listed, but their maps have not arrived; if that lasts, check TCP and the MTU with `gossip doctor`"
            )
        });
        unlisted.into_iter().chain(members).collect()
    }

    fn describe_way_out(&self) -> String {
        let value = if self.is_behind() { 1 } else { self.hosts().len().max(1) };
        let setting = if self.context.is_worker() {
            format!("restart the workers with GOSSIP_MIN_HOSTS={value}")
        } else {
            format!("restart the nodes with min_hosts={value}")
        };
        format!(
            "if the missing hosts will not return, remove them from the seeds, or {setting} and accept that the map may be outdated"
        )
    }
}
