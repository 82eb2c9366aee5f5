//! Resolves endpoints to addresses.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

use crossbeam_channel::bounded;
use gossip_os::PerProcess;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};
use tokio::time::timeout;

use crate::base::addr::Target;
use crate::base::endpoint::Endpoint;
use crate::base::rng::Rng;
use crate::base::seed::Seed;
use crate::net::address::{dns, srv};
use crate::net::error::{NetError, timed_out};

/// Limits concurrent lookups in the process, because each one that hangs occupies a thread.
static LOOKUPS: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(64));

impl Endpoint {
    /// Reads `[name/]host[:port]`.
    pub fn parse(text: &str, default_port: u16) -> Result<Self, NetError> {
        Self::read(text, default_port).map_err(|flaw| NetError::Address { text: text.into(), flaw })
    }

    /// Every address of the host, in the resolver's order, each once. The servers of the
    /// file `dns_config` are asked first, if one is given, then the system's resolver.
    pub async fn lookup(
        &self,
        dns_config: Option<&str>,
        limit: Duration,
    ) -> Result<Vec<SocketAddr>, NetError> {
        if let Some(addr) = self.literal() {
            return Ok(vec![addr]);
        }
        // Boxed, so that the futures of all callers stay small.
        let found = timeout(limit, Box::pin(self.ask(dns_config, limit))).await;
        self.found(found.unwrap_or_else(|_| Err(timed_out(limit))))
    }

    async fn ask(&self, dns_config: Option<&str>, limit: Duration) -> io::Result<Vec<SocketAddr>> {
        // The other half is for the system's resolver.
        let half = limit / 2;
        let by_file = match dns_config {
            Some(path) => timeout(half, dns::lookup(path, &self.host, half)).await.unwrap_or_else(|_| {
                Err(io::Error::new(io::ErrorKind::TimedOut, format!("{path}: no name server responds")))
            }),
            None => Ok(Vec::new()),
        };
        if let Ok(found) = &by_file
            && !found.is_empty()
        {
            return Ok(found.iter().map(|ip| SocketAddr::new(*ip, self.port)).collect());
        }
        // If both fail, the error from the configured servers is more useful.
        self.ask_system().await.map_err(|error| by_file.err().unwrap_or(error))
    }

    async fn ask_system(&self) -> io::Result<Vec<SocketAddr>> {
        let slot = LOOKUPS.get().acquire().await.map_err(io::Error::other)?;
        let (sender, found) = oneshot::channel();
        self.ask_in_thread(move |found| {
            // The receiver has been dropped if the lookup timed out.
            let _ = sender.send(found);
            drop(slot);
        })?;
        found.await.map_err(|_| io::Error::other("the resolver's thread ended without an answer"))?
    }

    /// A blocking lookup with the system's resolver. After a timeout, its thread finishes in the background.
    pub fn lookup_blocking(&self, limit: Duration) -> Result<Vec<SocketAddr>, NetError> {
        if let Some(addr) = self.literal() {
            return Ok(vec![addr]);
        }
        let Some((slot, left)) = wait_for_slot(LOOKUPS.get(), limit) else {
            return self.found(Err(timed_out(limit)));
        };
        let (sender, receiver) = bounded(1);
        let asked = self.ask_in_thread(move |found| {
            let _ = sender.send(found);
            drop(slot);
        });
        self.found(asked.and_then(|()| receiver.recv_timeout(left).unwrap_or_else(|_| Err(timed_out(limit)))))
    }

    /// Uses a separate thread, because the resolver can't be interrupted and shutdown waits for the runtime's threads.
    fn ask_in_thread(
        &self,
        then: impl FnOnce(io::Result<Vec<SocketAddr>>) + Send + 'static,
    ) -> io::Result<()> {
        if dns::is_invalid(&self.host) {
            then(Err(io::Error::new(io::ErrorKind::NotFound, "no such host")));
            return Ok(());
        }
        let host = (self.host.clone(), self.port);
        let ask = move || then((&*host.0, host.1).to_socket_addrs().map(Iterator::collect));
        gossip_os::thread("gossip-resolve").spawn(ask).map(drop)
    }

    /// Unmaps IPv4 addresses and removes duplicates.
    fn found(&self, found: io::Result<Vec<SocketAddr>>) -> Result<Vec<SocketAddr>, NetError> {
        let failed = |reason| NetError::Resolve { text: self.host.clone(), reason };
        let mut addrs = found.map_err(failed)?;
        let mut seen = BTreeSet::new();
        for addr in addrs.iter_mut() {
            addr.set_ip(addr.ip().to_canonical());
        }
        addrs.retain(|addr| seen.insert(*addr));
        if addrs.is_empty() {
            return Err(failed(io::Error::new(io::ErrorKind::NotFound, "no such host")));
        }
        Ok(addrs)
    }
}

/// Waits for a permit, and returns it with the remaining time. It polls, because tokio's semaphore can't block a
/// thread.
fn wait_for_slot(slots: &Semaphore, mut left: Duration) -> Option<(SemaphorePermit<'_>, Duration)> {
    const STEP: Duration = Duration::from_millis(10);

    loop {
        if let Ok(slot) = slots.try_acquire() {
            return Some((slot, left));
        }
        left = left.checked_sub(STEP)?;
        std::thread::sleep(STEP);
    }
}

/// Every target that the seed `text` names. Hosts are looked up as [`Endpoint::lookup`] says.
pub async fn resolve(
    text: &str,
    default_port: u16,
    dns_config: Option<&str>,
    limit: Duration,
) -> Result<Vec<Target>, NetError> {
    let Seed { endpoint, service } =
        Seed::read(text, default_port).map_err(|flaw| NetError::Address { text: text.into(), flaw })?;
    let addrs = match service {
        None => endpoint.lookup(dns_config, limit).await?,
        Some(query) => {
            // The standard library seeds its hashers from the system, and never fails.
            let rng = Rng::from_seed(RandomState::new().hash_one(text));
            endpoint.found(Box::pin(srv::lookup(&endpoint, query, dns_config, limit, rng)).await)?
        }
    };
    Ok(addrs.into_iter().map(|addr| Target { name: endpoint.name.clone(), addr }).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn ip_addresses_need_no_lookup_and_read_as_in_go() {
        let file: Value = serde_json::from_str(include_str!("../../../tests/vectors/math.json")).unwrap();
        let vectors = file["vectors"].as_array().unwrap();
        let chosen: Vec<_> = vectors.iter().filter(|vector| vector["type"] == "resolveAddr").collect();

        assert!(!chosen.is_empty());
        for vector in chosen {
            let text = vector["params"]["addr"].as_str().unwrap();
            let expected = &vector["expect"]["result"];
            let endpoint = Endpoint::parse(text, 7946);

            let Some(expected) = expected.as_array() else {
                // Refused at once, or left to the resolver, which will not find it.
                assert!(endpoint.is_err() || endpoint.unwrap().literal().is_none(), "{text}");
                continue;
            };
            let endpoint = endpoint.unwrap();
            assert_eq!(endpoint.literal().unwrap().to_string(), expected[0]["hostport"], "{text}");
            assert_eq!(
                endpoint.name.map_or_else(String::new, |n| n.to_string()),
                expected[0]["node"],
                "{text}"
            );
        }
    }

    #[test]
    fn an_invalid_address_is_refused_with_the_reason() {
        for (text, reason) in [
            ("", "address \"\" has no host"),
            (":80", "address \":80\" has no host"),
            ("/1.2.3.4", "address \"/1.2.3.4\" has an empty node name before the slash"),
            ("h:x", "address \"h:x\" has a port that is not a number from 0 to 65535"),
            ("h:65536", "address \"h:65536\" has a port that is not a number from 0 to 65535"),
            ("h:", "address \"h:\" has a port that is not a number from 0 to 65535"),
            ("[::1]x:9", "address \"[::1]x:9\" is not host:port"),
            (
                "10.0.0.0/24",
                "address \"10.0.0.0/24\" has a number where an IP address or a host name must be",
            ),
        ] {
            assert_eq!(Endpoint::parse(text, 1).unwrap_err().to_string(), reason);
        }
    }

    #[test]
    fn a_blocking_lookup_times_out_without_a_slot() {
        let slots = Semaphore::new(1);
        let limit = Duration::from_millis(30);
        let (slot, left) = wait_for_slot(&slots, limit).unwrap();

        assert_eq!(left, limit);
        assert!(wait_for_slot(&slots, limit).is_none());
        drop(slot);
        assert!(wait_for_slot(&slots, Duration::ZERO).is_some());
    }

    #[tokio::test]
    async fn every_target_has_the_name_before_the_slash() {
        for text in ["n1/127.0.0.1", "n1/localhost"] {
            let targets = resolve(text, 7946, None, Duration::from_secs(10)).await.unwrap();

            assert!(!targets.is_empty());
            for target in targets {
                assert_eq!(target.name, Some("n1".into()), "{text}");
                assert_eq!(target.addr.port(), 7946, "{text}");
            }
        }
    }

    #[test]
    fn the_error_names_the_unknown_host() {
        let error = Endpoint::parse("node.invalid:1", 1).unwrap().found(Ok(Vec::new())).unwrap_err();

        assert_eq!(error.to_string(), "resolve \"node.invalid\": no such host");
    }

    #[test]
    fn a_numeric_scope_stays_with_its_address() {
        let addr = Endpoint::parse("[fe80::1%3]:5", 1).unwrap().literal().unwrap();

        assert_eq!(addr, "[fe80::1%3]:5".parse().unwrap());
    }
}
