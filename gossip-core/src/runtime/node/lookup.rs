//! Resolves the names of seeds and members.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::mem;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use tokio::time::sleep;

use crate::base::addr::Target;
use crate::base::endpoint::Endpoint;
use crate::base::rng::Rng;
use crate::net::error::NetError;
use crate::net::resolve::resolve;
use crate::pool::api::action::JoinReport;
use crate::pool::api::joined::Joined;
use crate::pool::exchange::ExchangeError;
use crate::runtime::entropy;
use crate::runtime::error::{Error, SeedError};
use crate::runtime::view::View;

/// How many addresses of one seed are tried. If none of so many responds, more won't help.
pub const ADDRS_PER_SEED: usize = 64;

/// A join that has reached another member waits no longer for names.
pub(crate) const LOOKUP_GRACE: Duration = Duration::from_secs(2);

/// Addresses that are found within this time are joined together.
const SOON: Duration = Duration::from_millis(50);

/// How the names given to a pool are looked up.
#[derive(Debug)]
pub(crate) struct Lookup {
    /// The bound port, not the advertised one, as in memberlist.
    pub(crate) default_port: u16,
    /// The addresses of this node.
    pub(crate) bound: Vec<SocketAddr>,
    /// The file whose name servers are asked; without one the system is.
    pub(crate) dns_config: Option<String>,
    pub(crate) members: Arc<View>,
}

impl Lookup {
    /// The live member named `text`. An IP address is never read as a name, so a member cannot redirect it.
    pub(crate) fn member(&self, text: &str) -> Option<Target> {
        if Endpoint::read(text, self.default_port).is_ok_and(|endpoint| endpoint.literal().is_some()) {
            return None;
        }
        [text, text.trim()].iter().find_map(|name| self.members.find(name.as_bytes())).map(Target::from)
    }

    /// Looks up `endpoint`: of several addresses the first that this node has a socket for. A lookup that takes
    /// longer than `patience` is given up; dropped, it ends.
    pub(crate) async fn find(&self, endpoint: Endpoint, patience: Duration) -> Result<Target, Error> {
        let addrs = endpoint.lookup(self.dns_config.as_deref(), patience).await?;
        let reachable = |addr: &&SocketAddr| self.bound.iter().any(|bound| bound.is_ipv4() == addr.is_ipv4());
        // There is one at least.
        let addr = addrs.iter().find(reachable).unwrap_or(&addrs[0]);
        Ok(Target { name: endpoint.name, addr: *addr })
    }

    /// Looks up seeds, all at once; one that takes longer than `patience` has failed. With `by_name`, a seed that
    /// does not resolve may be a member. DNS comes first because it knows earlier where a restarted host is.
    pub(crate) fn seeds(&self, seeds: Vec<String>, patience: Duration, by_name: bool) -> Lookups {
        let (mut tasks, default_port) = (JoinSet::new(), self.default_port);
        for (index, seed) in seeds.iter().cloned().enumerate() {
            let (dns_config, member) =
                (self.dns_config.clone(), by_name.then(|| self.member(&seed)).flatten());
            tasks.spawn(async move {
                // Leave time to reach the member.
                let patience = if member.is_some() { LOOKUP_GRACE.min(patience / 2) } else { patience };
                let result = resolve(&seed, default_port, dns_config.as_deref(), patience).await;
                (
                    index,
                    result.or_else(|error| {
                        member.map(|member| vec![member]).ok_or_else(|| unfound(seed, &error))
                    }),
                )
            });
        }
        let open = seeds.into_iter().enumerate().collect();
        Lookups { tasks, open, finds: Vec::new(), resolved: Resolved::default() }
    }
}

/// Seeds that are being looked up, in tasks that end with this. A name whose server does not answer holds up no
/// other seed.
#[derive(Debug)]
pub(crate) struct Lookups {
    tasks: JoinSet<Find>,
    /// Seeds whose task has not ended, by their place.
    open: BTreeMap<usize, String>,
    /// Not in `resolved` yet.
    finds: Vec<Find>,
    pub(crate) resolved: Resolved,
}

impl Lookups {
    /// The addresses that were found since the last call, perhaps none; `None` after all seeds. The future may be
    /// dropped and made again.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Target>>, Error> {
        if self.finds.is_empty() {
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
        self.resolved.add(mem::take(&mut self.finds)).map(Some)
    }

    fn take(&mut self, find: Result<Find, JoinError>) -> Result<(), Error> {
        // A task is lost only when the node ends.
        let find = find.map_err(|_| Error::Closed)?;
        self.open.remove(&find.0);
        self.finds.push(find);
        Ok(())
    }

    /// Ends all lookups: seeds that have no address yet have failed.
    pub(crate) fn give_up(&mut self) {
        self.tasks = JoinSet::new();
        let late = |(index, seed)| {
            let reason = format!("no address within {LOOKUP_GRACE:?}");
            (index, Err(SeedError { seed, reason, exchange: Some(ExchangeError::Timeout) }))
        };
        self.finds.extend(mem::take(&mut self.open).into_iter().map(late));
    }

    /// Whether nothing is looked up any more.
    pub(crate) fn are_done(&self) -> bool {
        self.tasks.is_empty() && self.finds.is_empty()
    }
}

/// The place of a seed among the others, and its addresses.
type Find = (usize, Result<Vec<Target>, SeedError>);

/// A seed without an address, and whether the time was up.
fn unfound(seed: String, error: &NetError) -> SeedError {
    let is_late = error.io_kind() == Some(ErrorKind::TimedOut);
    SeedError { seed, reason: error.to_string(), exchange: is_late.then_some(ExchangeError::Timeout) }
}

/// What became of the names of the seeds.
#[derive(Debug, Default)]
pub(crate) struct Resolved {
    /// Every address, each once; those that were found together in the order of their seeds.
    pub(crate) targets: Vec<Target>,
    /// Seeds without an address.
    pub(crate) failed: Vec<SeedError>,
    /// Addresses beyond [`ADDRS_PER_SEED`].
    untried: usize,
    /// More may be found: these are only to be joined for now.
    pub(crate) is_partial: bool,
}

impl Resolved {
    /// Some of the addresses, while others are looked up.
    pub(crate) fn partial(targets: Vec<Target>) -> Self {
        Self { targets, is_partial: true, ..Self::default() }
    }

    /// Adds what was found, and gives back the new addresses.
    fn add(&mut self, mut finds: Vec<Find>) -> Result<Vec<Target>, Error> {
        finds.sort_unstable_by_key(|(index, _)| *index);
        let mut rng = Rng::from_seed(entropy::seed().map_err(Error::System)?);
        let known = self.targets.len();
        let mut seen: BTreeSet<_> = self.targets.iter().map(|it| (it.name.clone(), it.addr)).collect();
        for (_, find) in finds {
            match find {
                Ok(mut targets) => {
                    if targets.len() > ADDRS_PER_SEED {
                        rng.shuffle(&mut targets);
                        self.untried += targets.len() - ADDRS_PER_SEED;
                        targets.truncate(ADDRS_PER_SEED);
                    }
                    targets.retain(|target| seen.insert((target.name.clone(), target.addr)));
                    self.targets.append(&mut targets);
                }
                Err(error) => self.failed.push(error),
            }
        }
        Ok(self.targets[known..].to_vec())
    }

    /// The outcome of a join of these addresses: an error if none was reached.
    pub(crate) fn outcome(self, report: JoinReport) -> Result<Joined, Error> {
        let Self { mut failed, untried, .. } = self;
        let unreached = |(addr, error): (SocketAddr, ExchangeError)| SeedError {
            seed: addr.to_string(),
            reason: match &error {
                // This is all that a node does with a connection for an unknown pool.
                ExchangeError::Closed | ExchangeError::Reset(_) => {
                    format!("{error}; is there a pool of this id, framing and label?")
                }
                error => error.to_string(),
            },
            exchange: Some(error),
        };
        failed.extend(report.failed.into_iter().map(unreached));
        if report.reached.is_empty() && !failed.is_empty() {
            return Err(Error::Join(failed));
        }
        Ok(Joined { reached: report.reached, failed, untried })
    }
}

/// Added seeds that are kept. A program that adds whatever its service discovery finds goes on for
/// years: the oldest make room.
const ADDED_MAX: usize = 64;

/// The seeds that were added to a pool, the latest last.
#[derive(Debug, Default)]
pub(crate) struct Added(VecDeque<String>);

impl Added {
    /// Adds `seeds` and returns all seeds, the configured ones first.
    pub(crate) fn add(&mut self, seeds: Vec<String>, configured: &[String]) -> Vec<String> {
        for seed in seeds {
            self.0.retain(|known| *known != seed);
            if !configured.contains(&seed) {
                self.0.push_back(seed);
            }
        }
        self.0.drain(..self.0.len().saturating_sub(ADDED_MAX));
        configured.iter().chain(&self.0).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_seeds_are_kept_behind_those_of_the_configuration() {
        let (mut added, configured) = (Added::default(), ["c".to_owned()]);
        let numbers = |from: usize, to: usize| (from..to).map(|number| number.to_string());

        assert_eq!(added.add(vec!["a".into(), "c".into(), "b".into()], &configured), ["c", "a", "b"]);
        assert_eq!(added.add(vec!["a".into()], &configured), ["c", "b", "a"]);
        let all = added.add(numbers(0, ADDED_MAX + 3).collect(), &configured);

        assert!(all.into_iter().eq(configured.into_iter().chain(numbers(3, ADDED_MAX + 3))));
    }
}
