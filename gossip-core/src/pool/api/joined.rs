//! The result of a join, for each seed.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use crate::base::compact;
use crate::pool::exchange::ExchangeError;

/// The result of a join.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Joined {
    /// Addresses with which state was exchanged.
    pub reached: Vec<SocketAddr>,
    /// Seeds or addresses that could not be reached.
    pub failed: Vec<SeedError>,
    /// How many addresses were left out. If a name has more than 64, a random 64 are tried.
    pub untried: usize,
}

/// Why a seed could not be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeedError {
    /// The seed as given, or the address it resolved to.
    pub seed: String,
    /// The error message.
    pub reason: String,
    /// How the exchange failed, or `None` if there was none. It is also `Timeout` if the name was not resolved
    /// in time.
    pub exchange: Option<ExchangeError>,
}

impl Joined {
    /// The result for the addresses that a machine has tried.
    pub(crate) fn of(reached: &[SocketAddr], failed: &[(SocketAddr, ExchangeError)]) -> Self {
        let mut joined = Self { reached: reached.to_vec(), ..Self::default() };
        for (addr, error) in failed {
            let reason = match error {
                // This is all that a Go node does with a connection for an unknown pool.
                ExchangeError::Closed | ExchangeError::Reset(_) => {
                    format!(
                        "{error}; check that the seed has a key or allow_unencrypted, and that no load balancer on the way \
                         sends the PROXY protocol; \
                         is there a pool of this id, framing and label?"
                    )
                }
                _ => error.to_string(),
            };
            joined.failed.push(SeedError { seed: addr.to_string(), reason, exchange: Some(error.clone()) });
        }
        joined
    }

    /// The result if none of `seeds` was tried, for this `reason`.
    pub(crate) fn untried(seeds: &[String], reason: &str) -> Self {
        let failed =
            |seed: &String| SeedError { seed: seed.clone(), reason: reason.to_owned(), exchange: None };
        Self { failed: seeds.iter().map(failed).collect(), ..Self::default() }
    }

    /// Combines two results. For a seed that is in both, `later` wins.
    #[must_use]
    pub fn and(&self, later: Self) -> Self {
        let known: BTreeSet<_> = compact::collect(later.reached.iter().map(SocketAddr::to_string));
        let told: BTreeSet<_> = compact::collect(later.failed.iter().map(|failed| &failed.seed));
        let is_new = |seed: &String| !known.contains(seed) && !told.contains(seed);
        let reached = self.reached.iter().filter(|addr| is_new(&addr.to_string())).copied();
        let failed = self.failed.iter().filter(|failed| is_new(&failed.seed)).cloned();
        let reached = reached.collect::<Vec<_>>();
        let failed = failed.collect::<Vec<_>>();
        Self {
            reached: [reached, later.reached].concat(),
            failed: [failed, later.failed].concat(),
            untried: self.untried + later.untried,
        }
    }
}

/// What to check if a node at `own` can't connect to a seed of the other address family.
pub(crate) fn family_hint(own: SocketAddr, seed: SocketAddr, error: &ExchangeError) -> Option<&'static str> {
    let is_unconnected =
        matches!(error, ExchangeError::Connect(_) | ExchangeError::ConnectTimeout) && !error.is_other_host();
    match (own.is_ipv4(), seed.is_ipv4()) {
        (true, false) if is_unconnected => Some(
            "the seed's address is IPv6, and this node uses IPv4; check that the seed is running, \
             that both hosts have IPv6, and that bind_addr includes :: on both",
        ),
        (false, true) if is_unconnected => Some(
            "the seed's address is IPv4, and this node uses IPv6; check that the seed is running, \
             that both hosts have IPv4, and that bind_addr includes 0.0.0.0 on both",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_later_of_two_joins_decides_the_result_of_a_seed() {
        let addr = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        let failed = |port: u16, reason: &str| SeedError {
            seed: addr(port).to_string(),
            reason: reason.to_owned(),
            exchange: None,
        };
        let first = Joined {
            reached: vec![addr(1), addr(2)],
            failed: vec![failed(3, "silent"), failed(4, "silent")],
            untried: 1,
        };
        let second = Joined { reached: vec![addr(3)], failed: vec![failed(2, "gone")], untried: 1 };

        let both = first.and(second);

        assert_eq!(both.reached, [addr(1), addr(3)]);
        assert_eq!(both.failed, [failed(4, "silent"), failed(2, "gone")]);
        assert_eq!(both.untried, 2);
    }
}
