//! Tells operators for which hosts a node waits, why it needs each, and how they can end that wait.

use std::fmt::Display;
use std::net::SocketAddr;

use crate::base::secrets::hide_keys;
use crate::pool::api::roll::RolledHost;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::awaited_host::AwaitedHost;

/// The most hosts or members that one part of the text names.
const NAMED_MAX: usize = 8;

fn list(items: impl IntoIterator<Item = impl Display>) -> Option<String> {
    let mut items = items.into_iter();
    let mut texts: Vec<_> = items.by_ref().take(NAMED_MAX).map(|item| item.to_string()).collect();
    texts.extend(Some(items.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
    (!texts.is_empty()).then(|| texts.join(", "))
}

impl Machine {
    /// The absent hosts for which this node waits. `None` if it waits for no hosts at all.
    #[doc(hidden)]
    pub fn awaited_hosts(&self) -> Option<Vec<AwaitedHost>> {
        let mut hosts: Vec<_> =
            self.hosts_awaited_by_roll().into_iter().map(|host| self.as_awaited(host)).collect();
        if self.rejoin.lacks_seed_hosts() {
            let is_new = |seed: &AwaitedHost| hosts.iter().all(|it| it.ip != seed.ip || it.ip.is_none());
            let seeds: Vec<_> = self.absent_seeds().into_iter().filter(is_new).collect();
            hosts.extend(seeds);
        }
        (self.rejoin.lacks_seed_hosts() || !hosts.is_empty()).then_some(hosts)
    }

    pub(super) fn describe_missing_hosts(&self) -> String {
        if self.awaits_first_pool() {
            return "it comes from further_pool, and the first pool is not ready; that pool says why"
                .to_owned();
        }
        let mut parts = Vec::new();
        let mut may_do_without = false;
        if self.rejoin.lacks_seed_hosts() {
            parts.push(self.describe_shortfall());
            let (absent, running) = (list(self.absent_seeds()), self.describe_running_seeds());
            may_do_without =
                !self.context.config.seeds.is_empty() && (absent.is_some() || running.is_empty());
            if absent.is_none() && running.is_empty() {
                let seeds = list(&self.context.config.seeds).map(|seeds| hide_keys(&seeds).to_string());
                parts.extend(
                    seeds.map(|seeds| {
                        format!("it waits for the map of another host among its seeds ({seeds})")
                    }),
                );
            }
            parts.extend(absent.map(|seeds| format!("it waits for the seed hosts {seeds}")));
            parts.extend(running);
            parts.extend(self.describe_own_host());
        }
        if let Some(text) = self.describe_roll() {
            parts.push(text);
            may_do_without = true;
        }
        if parts.is_empty() {
            return "it waits until another host has saved it in the list of the running hosts".to_owned();
        }
        parts.extend(may_do_without.then(|| self.describe_way_out()));
        parts.join("; ")
    }

    fn describe_shortfall(&self) -> String {
        let context = &self.context;
        let (census, min_hosts) = (self.census(), context.config.min_hosts);
        let missing = self.hosts_missing(&census);
        let needs = if context.derives_min_hosts {
            format!("it needs the maps of most seed hosts, and so of {missing} more")
        } else {
            format!("min_hosts needs {missing} more")
        };
        match self.rejoin.listed_hosts(context) {
            _ if context.config.seeds.is_empty() => format!("{needs}, but it has no seeds"),
            Some(listed) if (1..min_hosts).contains(&listed) => {
                format!("{needs}, but the seeds list only {listed} of {min_hosts} hosts")
            }
            _ if self.is_behind() => format!(
                "it needs the maps of {missing} more seed hosts, or of the host that stopped last, because each map file so far is new or comes from a host that stopped earlier"
            ),
            _ => needs,
        }
    }

    /// The seeds that lead to no member, on hosts that don't count yet.
    fn missing_seeds(&self, have_responded: bool) -> impl Iterator<Item = SocketAddr> {
        let hosts = self.hosts();
        let missing = self.rejoin.missing_seeds(&self.context);
        let wanted = missing
            .filter(move |(addr, responded)| *responded == have_responded && !hosts.contains(&addr.ip()));
        wanted.map(|(addr, _)| addr)
    }

    fn absent_seeds(&self) -> Vec<AwaitedHost> {
        let named = |ip| AwaitedHost {
            name: self.rejoin.seed_name_of(ip).unwrap_or_default().to_owned(),
            ip: Some(ip),
        };
        let mut hosts: Vec<_> = self.missing_seeds(false).map(|addr| named(addr.ip())).collect();
        hosts.dedup();
        hosts.extend(
            self.rejoin.unresolved_names().map(|name| AwaitedHost { name: name.to_owned(), ip: None }),
        );
        hosts
    }

    fn as_awaited(&self, host: &RolledHost) -> AwaitedHost {
        let name = self.rejoin.seed_name_of(host.ip).map_or_else(|| host.name.to_string(), str::to_owned);
        AwaitedHost { name, ip: Some(host.ip) }
    }

    fn describe_running_seeds(&self) -> Vec<String> {
        let unlisted = list(self.missing_seeds(true)).map(|seeds| {
            format!("the seeds at {seeds} have responded, but are not members yet; if that lasts, check the firewall with `gossip doctor`")
        });
        let members = list(self.awaited_members().map(|record| record.node.addr.socket_addr())).map(|members| {
            format!(
                "the members at {members} are listed, but their maps have not arrived; if that lasts, check TCP and the MTU with `gossip doctor`"
            )
        });
        unlisted.into_iter().chain(members).collect()
    }

    fn describe_own_host(&self) -> Option<String> {
        let context = &self.context;
        let is_service = !context.is_command() && !context.config.map_file.is_empty();
        let is_missing = !self.is_among_seeds() && !self.hosts().contains(&context.own_host());
        (is_service && is_missing && context.config.seeds.len() > 1 && self.rejoin.lists_hosts_one_by_one(context))
            .then(|| "this host is missing from its own seeds, so it does not count itself; give all hosts the same complete list".to_owned())
    }

    fn describe_roll(&self) -> Option<String> {
        let (awaited, roll) = (self.hosts_awaited_by_roll(), self.roll()?);
        if awaited.iter().all(|host| roll.is_outdated_host(host)) {
            let hosts = list(awaited.iter().map(|host| self.as_awaited(host)))?;
            return Some(format!(
                "it waits for the other hosts, because the saves of {hosts} were failing while another host ran"
            ));
        }
        let (total, hosts) =
            (roll.roll().hosts.len(), list(awaited.iter().map(|host| self.as_awaited(host)))?);
        let more = match total / 2 + 1 - (total - awaited.len()).min(total / 2) {
            more if more < awaited.len() => format!("{more} of "),
            _ => String::new(),
        };
        let is_off_roll = roll.disk_id().is_some_and(|own| !roll.roll().names(own));
        let when = if is_off_roll { "kept running after this host had stopped" } else { "ran last" };
        Some(format!("it waits for {more}{hosts}, which {when}, and may have newer writes"))
    }

    /// Whether no host that this node has met has ever had an entry or a roll.
    fn may_be_first_deployment(&self) -> bool {
        self.map.as_ref().is_some_and(|map| !map.has_shared_entries() && !map.roll().has_hosts())
    }

    fn describe_way_out(&self) -> String {
        let context = &self.context;
        let restart = if context.is_worker() {
            "restart the workers of one host once with GOSSIP_MIN_HOSTS=1"
        } else {
            "restart one node once with min_hosts=1"
        };
        let action = match (
            context.config.min_hosts > 1 && self.rejoin.lacks_seed_hosts(),
            context.is_worker(),
        ) {
            (true, _) => format!(
                "lower min_hosts on each host that waits, because `gossip forget` does not override it, or {restart}"
            ),
            _ if self.map.is_none() => restart.to_owned(),
            (_, true) => {
                format!("run `{} --accept-loss` on one host, or {restart}", context.forget_command())
            }
            (_, false) => format!("{restart}, or run `gossip forget --accept-loss` if it is an agent"),
        };
        if self.may_be_first_deployment() {
            format!(
                "no host so far has any entries; if this is a first deployment, start the other hosts too, or, if your tool starts one host at a time, {action}"
            )
        } else {
            format!("start the missing hosts; to do without them and without their last writes, {action}")
        }
    }
}
