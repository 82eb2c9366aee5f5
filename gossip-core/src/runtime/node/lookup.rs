//! Resolves the names of seeds and members.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::mem;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use tokio::time::sleep;

use crate::base::addr::Target;
use crate::base::compact;
use crate::base::endpoint::Endpoint;
use crate::base::rng::Rng;
use crate::base::small_map::SmallMap;
use crate::net::address::resolve::{resolve, resolve_in_background};
use crate::net::error::NetError;
use crate::pool::api::joined::Joined;
use crate::pool::exchange::ExchangeError;
use crate::runtime::entropy;
use crate::runtime::error::{Error, SeedError};
use crate::runtime::view::View;

/// How many addresses of one seed are tried. If none of these responds, more won't help.
pub const ADDRS_PER_SEED: usize = 64;

/// Once a join has reached another member, it waits only this long for names to resolve.
pub(crate) const LOOKUP_GRACE: Duration = Duration::from_secs(2);

/// Addresses that are found within this time are joined together.
const SOON: Duration = Duration::from_millis(50);

/// The settings and members with which a pool resolves names.
#[derive(Debug)]
pub(crate) struct Lookup {
    /// The bound port, not the advertised one, as in memberlist.
    pub(crate) default_port: u16,
    /// The addresses of this node.
    pub(crate) bound: Vec<SocketAddr>,
    /// A `resolv.conf` file. Without it, the system's resolver is used.
    pub(crate) dns_config: Option<String>,
    pub(crate) members: Arc<View>,
}

impl Lookup {
    /// The live member named `text`. An IP address is never read as a name, so a member cannot redirect it.
    pub(crate) fn member(&self, text: &str) -> Option<Target> {
        member_named(&self.members, text)
    }

    /// Resolves `endpoint` to an address for which this node has a socket, if possible of the family that it advertises.
    /// Dropping the future cancels that.
    pub(crate) async fn find(&self, endpoint: Endpoint, timeout: Duration) -> Result<Target, Error> {
        let addrs = endpoint.lookup(self.dns_config.as_deref(), timeout).await?;
        let reachable = |addr: &&SocketAddr| self.bound.iter().any(|bound| bound.is_ipv4() == addr.is_ipv4());
        let is_ipv4 = self.members.local().is_none_or(|local| local.addr().is_ipv4());
        let best = addrs.iter().filter(reachable).min_by_key(|addr| addr.is_ipv4() != is_ipv4);
        // A successful lookup has at least one address.
        let addr = best.unwrap_or(&addrs[0]);
        Ok(Target { name: endpoint.name, addr: *addr })
    }

    /// Resolves all seeds at once, each within `timeout`. With `by_name`, a seed that
    /// does not resolve may be a member. DNS comes first because it knows earlier where a restarted host is.
    pub(crate) fn seeds(&self, seeds: Vec<String>, timeout: Duration, by_name: bool) -> Lookups {
        let mut tasks = JoinSet::new();
        let default_port = self.default_port;
        for (index, seed) in seeds.iter().cloned().enumerate() {
            let dns_config = self.dns_config.clone();
            let member = if by_name { self.member(&seed) } else { None };
            tasks.spawn(compact::task(async move {
                // Leave time to reach the member.
                let timeout = if member.is_some() { LOOKUP_GRACE.min(timeout / 2) } else { timeout };
                let result = resolve(&seed, default_port, dns_config.as_deref(), timeout).await;
                let to_member =
                    |error| member.map(|member| vec![member]).ok_or_else(|| unresolved(seed, &error));
                (index, result.or_else(to_member))
            }));
        }
        let open = seeds.into_iter().enumerate().collect();
        Lookups { tasks, open, results: Vec::new(), resolved: Resolved::default() }
    }

    /// Like `seeds`, but no caller waits, so even a late answer is of use. If only some answers for a name are late,
    /// `on_partial` gets the other addresses meanwhile.
    pub(crate) fn seeds_in_background(
        &self,
        seeds: Vec<String>,
        on_partial: impl Fn(Resolved) + Clone + Send + 'static,
    ) -> Lookups {
        let mut tasks = JoinSet::new();
        for (index, seed) in seeds.iter().cloned().enumerate() {
            let (port, dns_config, on_partial) =
                (self.default_port, self.dns_config.clone(), on_partial.clone());
            let report = move |targets| {
                let mut some = Resolved::default();
                if some.add(vec![(index, Ok(targets))]).is_ok() {
                    on_partial(some.partial());
                }
            };
            tasks.spawn(compact::task(async move {
                let result = resolve_in_background(&seed, port, dns_config.as_deref(), report).await;
                (index, result.map_err(|error| unresolved(seed, &error)))
            }));
        }
        let open = seeds.into_iter().enumerate().collect();
        Lookups { tasks, open, results: Vec::new(), resolved: Resolved::default() }
    }
}

/// Running lookups of seeds. Each has its own task, so a slow name delays no other seed. Dropping this cancels them.
#[derive(Debug)]
pub(crate) struct Lookups {
    tasks: JoinSet<SeedResult>,
    /// Seeds whose task has not ended, by index.
    open: SmallMap<usize, String>,
    /// Results that are not in `resolved` yet.
    results: Vec<SeedResult>,
    pub(crate) resolved: Resolved,
}

impl Lookups {
    /// The addresses found since the last call, which may be none, or `None` after the last seed. It is cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Target>>, Error> {
        if self.results.is_empty() {
            match self.tasks.join_next().await {
                Some(find) => self.take(find)?,
                None => return Ok(None),
            }
        }
        let mut soon = pin!(sleep(SOON));
        loop {
            tokio::select! {
                biased;
                find = self.tasks.join_next() => match find {
                    Some(find) => self.take(find)?,
                    None => break,
                },
                () = &mut soon => break,
            }
        }
        self.resolved.add(mem::take(&mut self.results)).map(Some)
    }

    fn take(&mut self, find: Result<SeedResult, JoinError>) -> Result<(), Error> {
        // A task is lost only when the node ends.
        let find = find.map_err(|_| Error::Closed)?;
        self.open.remove(&find.0);
        self.results.push(find);
        Ok(())
    }

    /// Cancels all lookups. Seeds that have no address yet count as failed.
    pub(crate) fn give_up(&mut self) {
        self.tasks = JoinSet::new();
        let late = |(index, seed)| {
            let reason = format!("no address within {LOOKUP_GRACE:?}");
            (index, Err(SeedError { seed, reason, exchange: Some(ExchangeError::Timeout) }))
        };
        self.results.extend(mem::take(&mut self.open).into_iter().map(late));
    }

    pub(crate) fn is_running(&self, seed: &str) -> bool {
        self.open.values().any(|open| open == seed)
    }

    /// Whether all results have been returned.
    pub(crate) fn are_done(&self) -> bool {
        self.tasks.is_empty() && self.results.is_empty()
    }
}

/// The index of a seed, and its addresses.
type SeedResult = (usize, Result<Vec<Target>, SeedError>);

/// The error for a seed that did not resolve.
fn unresolved(seed: String, error: &NetError) -> SeedError {
    let is_late = error.io_kind() == Some(ErrorKind::TimedOut);
    SeedError { seed, reason: error.to_string(), exchange: is_late.then_some(ExchangeError::Timeout) }
}

/// The results of resolving seeds.
#[derive(Debug, Default)]
pub(crate) struct Resolved {
    /// All addresses, without duplicates. Addresses that were found together are in the order of their seeds.
    pub(crate) targets: Vec<Target>,
    /// Seeds without an address.
    pub(crate) failed: Vec<SeedError>,
    /// The addresses of the names that have both families.
    pub(crate) dual_stack: Vec<SocketAddr>,
    /// The index of each seed that has addresses, and those.
    pub(crate) addresses: Vec<(usize, Vec<IpAddr>)>,
    /// Addresses beyond [`ADDRS_PER_SEED`].
    untried: usize,
    /// Other lookups are still running, so these addresses don't replace the known seeds.
    pub(crate) is_partial: bool,
}

impl Resolved {
    /// The result if the lookups themselves have failed. It doesn't say that the seeds have no addresses.
    pub(crate) fn failure(seeds: &[String], error: &Error) -> Self {
        let failed =
            |seed: &String| SeedError { seed: seed.clone(), reason: error.to_string(), exchange: None };
        Self { failed: seeds.iter().map(failed).collect(), ..Self::default() }
    }

    /// Each of the `seeds` that were looked up, and its addresses.
    pub(crate) fn by_seed(&self, seeds: &[String]) -> Vec<(String, Vec<IpAddr>)> {
        let found =
            self.addresses.iter().filter_map(|(index, ips)| Some((seeds.get(*index)?.clone(), ips.clone())));
        found.chain(self.failed.iter().map(|error| (error.seed.clone(), Vec::new()))).collect()
    }

    /// The addresses so far, while others are looked up.
    pub(crate) fn partial(&self) -> Self {
        Self {
            targets: self.targets.clone(),
            dual_stack: self.dual_stack.clone(),
            is_partial: true,
            ..Self::default()
        }
    }

    /// Adds results, and returns the new addresses.
    fn add(&mut self, mut results: Vec<SeedResult>) -> Result<Vec<Target>, Error> {
        compact::sort_by_key(&mut results, |(index, _)| *index);
        let mut rng = Rng::from_seed(entropy::seed().map_err(Error::System)?);
        let known = self.targets.len();
        let mut seen: BTreeSet<_> =
            compact::collect(self.targets.iter().map(|it| (it.name.clone(), it.addr)));
        for (index, find) in results {
            match find {
                Ok(mut targets) => {
                    if targets.len() > ADDRS_PER_SEED {
                        rng.shuffle(&mut targets);
                        self.untried += targets.len() - ADDRS_PER_SEED;
                        targets.truncate(ADDRS_PER_SEED);
                    }
                    // The route to the first address decides what this node advertises. Members may lack IPv6.
                    compact::sort_by_key(&mut targets, |target| target.addr.is_ipv6());
                    if targets.windows(2).any(|pair| pair[0].addr.is_ipv6() != pair[1].addr.is_ipv6()) {
                        self.dual_stack.extend(targets.iter().map(|target| target.addr));
                    }
                    self.addresses.push((index, targets.iter().map(|target| target.addr.ip()).collect()));
                    targets.retain(|target| seen.insert((target.name.clone(), target.addr)));
                    self.targets.append(&mut targets);
                }
                Err(error) => self.failed.push(error),
            }
        }
        Ok(self.targets[known..].to_vec())
    }

    /// The outcome of a join of these addresses: an error if none was reached.
    pub(crate) fn outcome(self, tried: Joined) -> Result<Joined, Error> {
        let Self { mut failed, untried, .. } = self;
        failed.extend(tried.failed);
        if tried.reached.is_empty() && !failed.is_empty() {
            return Err(Error::Join(failed));
        }
        Ok(Joined { reached: tried.reached, failed, untried })
    }
}

/// The live member with the name `text`, unless that is an IP address.
pub(crate) fn member_named(members: &View, text: &str) -> Option<Target> {
    let member = [text, text.trim()].iter().find_map(|name| members.find(name.as_bytes()))?;
    // An address has a colon or three dots. Reading other text as an endpoint would allocate for every message.
    let may_be_address = text.contains(':') || text.matches('.').count() >= 3;
    let is_address =
        may_be_address && Endpoint::read(text, 1).is_ok_and(|endpoint| endpoint.literal().is_some());
    (!is_address).then(|| member.into())
}
