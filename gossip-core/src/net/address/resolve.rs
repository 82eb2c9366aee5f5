//! Resolves endpoints to addresses.
//!
//! A search ends by itself, and knows no deadline. Only a caller that waits for the result sets one.

use std::collections::BTreeSet;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::ops::ControlFlow;
use std::pin::pin;
use std::time::Duration;

use crossbeam_channel::bounded;
use gossip_os::PerProcess;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};
use tokio::time::{sleep, timeout};

use crate::base::addr::Target;
use crate::base::compact;
use crate::base::endpoint::Endpoint;
use crate::base::seed::{Seed, ServiceQuery};
use crate::net::address::dns::{self, Addresses};
use crate::net::address::srv;
use crate::net::address::stagger::{Attempt, BETTER_ANSWER, NO_HOST, absent, first_success};
use crate::net::error::{NetError, timed_out};

/// Limits concurrent lookups in the process, because each one that hangs occupies a thread.
static LOOKUPS: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(64));

/// How long addresses that have arrived wait for the rest: the other family, or other targets of SRV records.
const REST_WAIT: Duration = Duration::from_secs(1);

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
        self.lookup_within(None, dns_config, limit).await
    }

    async fn lookup_within(
        &self,
        service: Option<ServiceQuery>,
        dns_config: Option<&str>,
        limit: Duration,
    ) -> Result<Vec<SocketAddr>, NetError> {
        if let (Some(addr), None) = (self.literal(), service) {
            return Ok(vec![addr]);
        }
        // Boxed, so that the futures of all callers stay small.
        let found = Box::pin(self.collect(service, dns_config, |_| ControlFlow::Break(())));
        timeout(limit, found).await.unwrap_or_else(|_| self.found(Err(timed_out(limit))))
    }

    /// Runs a search. If some answers are late, `on_partial` gets the addresses so far, and decides whether to go on.
    async fn collect(
        &self,
        service: Option<ServiceQuery>,
        dns_config: Option<&str>,
        mut on_partial: impl FnMut(Vec<SocketAddr>) -> ControlFlow<()>,
    ) -> Result<Vec<SocketAddr>, NetError> {
        let (sender, mut arrived) = unbounded_channel();
        let mut search = pin!(async {
            match service {
                None => self.search(dns_config, &sender).await,
                Some(query) => srv::search(self, query, dns_config, &sender).await,
            }
        });
        let mut addrs = Vec::new();
        loop {
            let rest_is_late = async {
                addrs.extend(arrived.recv().await.unwrap_or_default());
                sleep(REST_WAIT).await;
            };
            let ended = tokio::select! {
                ended = &mut search => Some(ended),
                () = rest_is_late => None,
            };
            addrs.extend(std::iter::from_fn(|| arrived.try_recv().ok()).flatten());
            if dns_config.is_some() {
                // Its servers answer for the two families in any order.
                compact::sort_by_key(&mut addrs, SocketAddr::is_ipv6);
            }
            match ended {
                Some(Err(error)) if addrs.is_empty() => return self.found(Err(error)),
                None if on_partial(self.found(Ok(addrs.clone()))?).is_continue() => {}
                _ => return self.found(Ok(addrs)),
            }
        }
    }

    /// Sends the addresses of the host to `found` as they arrive.
    pub(super) async fn search(
        &self,
        dns_config: Option<&str>,
        found: &UnboundedSender<Vec<SocketAddr>>,
    ) -> io::Result<()> {
        let mut sources: Vec<Attempt<'_, _>> = Vec::new();
        if let Some(path) = dns_config {
            sources.push(Box::pin(dns::lookup(path, &self.host, self.port)));
        }
        sources.push(Box::pin(async {
            Ok(Addresses { found: self.ask_system().await?, ..Addresses::default() })
        }));
        let mut addresses = first_success(BETTER_ANSWER, sources).await?;
        let _ = found.send(addresses.found);
        if let Some(Ok(Ok(other_family))) = addresses.pending.join_next().await {
            let _ = found.send(other_family);
        }
        Ok(())
    }

    fn targets(&self, addrs: Vec<SocketAddr>) -> Vec<Target> {
        addrs.into_iter().map(|addr| Target { name: self.name.clone(), addr }).collect()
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

    /// A blocking lookup with the system's resolver. It waits in steps of `next_wait`, until that returns `None`. Its
    /// thread then finishes in the background, and the error names `limit`.
    pub(crate) fn lookup_blocking(
        &self,
        limit: Duration,
        next_wait: impl Fn() -> Option<Duration>,
    ) -> Result<Vec<SocketAddr>, NetError> {
        if let Some(addr) = self.literal() {
            return Ok(vec![addr]);
        }
        let waits = || std::iter::from_fn(&next_wait);
        let Some(slot) = wait_for_slot(LOOKUPS.get(), waits()) else {
            return self.found(Err(timed_out(limit)));
        };
        let (sender, receiver) = bounded(1);
        let asked = self.ask_in_thread(move |found| {
            let _ = sender.send(found);
            drop(slot);
        });
        let answer = || waits().find_map(|wait| receiver.recv_timeout(wait).ok());
        self.found(asked.and_then(|()| answer().unwrap_or_else(|| Err(timed_out(limit)))))
    }

    /// Uses a separate thread, because the resolver can't be interrupted and shutdown waits for the runtime's threads.
    fn ask_in_thread(
        &self,
        then: impl FnOnce(io::Result<Vec<SocketAddr>>) + Send + 'static,
    ) -> io::Result<()> {
        if dns::is_invalid(&self.host) {
            then(Err(absent(NO_HOST)));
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
            return Err(failed(absent(NO_HOST)));
        }
        Ok(addrs)
    }
}

/// Tries to get a permit before each of the `waits`. It polls, because tokio's semaphore can't block a thread.
fn wait_for_slot(
    slots: &Semaphore,
    mut waits: impl Iterator<Item = Duration>,
) -> Option<SemaphorePermit<'_>> {
    waits.find_map(|wait| slots.try_acquire().inspect_err(|_| std::thread::sleep(wait)).ok())
}

/// Every target that the seed `text` names. Hosts are looked up as [`Endpoint::lookup`] says.
pub async fn resolve(
    text: &str,
    default_port: u16,
    dns_config: Option<&str>,
    limit: Duration,
) -> Result<Vec<Target>, NetError> {
    let Seed { endpoint, service } = read_seed(text, default_port)?;
    Ok(endpoint.targets(endpoint.lookup_within(service, dns_config, limit).await?))
}

/// Like [`resolve`], but waits for every answer. While some are late, `on_partial` gets the targets so far.
pub async fn resolve_in_background(
    text: &str,
    default_port: u16,
    dns_config: Option<&str>,
    mut on_partial: impl FnMut(Vec<Target>),
) -> Result<Vec<Target>, NetError> {
    let Seed { endpoint, service } = read_seed(text, default_port)?;
    if let (Some(addr), None) = (endpoint.literal(), service) {
        return Ok(endpoint.targets(vec![addr]));
    }
    let go_on = |addrs| {
        on_partial(endpoint.targets(addrs));
        ControlFlow::Continue(())
    };
    Ok(endpoint.targets(Box::pin(endpoint.collect(service, dns_config, go_on)).await?))
}

fn read_seed(text: &str, default_port: u16) -> Result<Seed, NetError> {
    Seed::read(text, default_port).map_err(|flaw| NetError::Address { text: text.into(), flaw })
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
        let waits = || [Duration::from_millis(10); 3].into_iter();
        let slot = wait_for_slot(&slots, waits()).unwrap();

        assert!(wait_for_slot(&slots, waits()).is_none());
        drop(slot);
        assert!(wait_for_slot(&slots, waits()).is_some());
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
