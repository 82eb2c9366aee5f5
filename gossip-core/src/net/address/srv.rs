//! Finds seeds in SRV records (RFC 2782).
//!
//! The system's resolver has no portable call for them, so the servers of `/etc/resolv.conf` are asked directly: over
//! UDP, and over TCP if the response is truncated or doesn't arrive. Priorities and weights are ignored, because a join
//! tries all seeds.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, SocketAddr};

use simple_dns::rdata::RData;
use simple_dns::{ResourceRecord, TYPE};
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinSet;
use tracing::debug;

use crate::base::endpoint::Endpoint;
use crate::base::rng::Rng;
use crate::base::seed::ServiceQuery;
use crate::net::address::dns;
use crate::net::address::name_server::{NameServer, parse};
use crate::net::address::stagger::{Attempt, BETTER_ANSWER, absent, first_success};

const NO_RECORD: &str = "the name has no SRV record";

/// The most targets whose names are resolved. A join tries no more addresses of one seed.
const LOOKUPS_MAX: usize = 64;

/// One SRV record.
#[derive(Debug, PartialEq, Eq)]
struct ServiceRecord {
    /// Without the final dot.
    host: String,
    port: u16,
    /// The addresses that the server has added to its response.
    addrs: Vec<IpAddr>,
}

/// Sends the addresses of each target of the SRV records of `endpoint` to `found`. The error says why a target has none.
pub(super) async fn search(
    endpoint: &Endpoint,
    query: ServiceQuery,
    dns_config: Option<&str>,
    found: &UnboundedSender<Vec<SocketAddr>>,
) -> io::Result<()> {
    let mut records = records(&endpoint.host, dns_config).await?;
    // The target "." says that the service isn't available. That is an answer, so it has ended the search.
    records.retain(|record| !record.host.trim_matches('.').is_empty());
    if records.is_empty() {
        return Err(absent(NO_RECORD));
    }
    // The standard library seeds its hashers from the system, and never fails.
    Rng::from_seed(RandomState::new().hash_one(&endpoint.host)).shuffle(&mut records);
    let mut lookups = JoinSet::new();
    for ServiceRecord { host, port, addrs } in records {
        let target = Endpoint { name: None, host, port: if query.has_port { endpoint.port } else { port } };
        if let Some(addr) = target.literal() {
            let _ = found.send(vec![addr]);
        } else if !query.by_name && !addrs.is_empty() {
            let _ = found.send(addrs.into_iter().map(|ip| SocketAddr::new(ip, target.port)).collect());
        } else if lookups.len() < LOOKUPS_MAX {
            lookups.spawn(search_target(target, query, dns_config.map(str::to_owned), found.clone()));
        }
    }
    let mut result = Ok(());
    while let Some(ended) = lookups.join_next().await {
        if let Err(error) = ended? {
            debug!(service = endpoint.host, %error, "target of an SRV record has no address");
            result = Err(io::Error::new(
                error.kind(),
                format!("no target of its SRV records has an address: {error}"),
            ));
        }
    }
    result
}

async fn search_target(
    target: Endpoint,
    query: ServiceQuery,
    dns_config: Option<String>,
    found: UnboundedSender<Vec<SocketAddr>>,
) -> io::Result<()> {
    // The final dot bypasses the search list, but also `/etc/hosts`.
    let absolute = Endpoint { name: None, host: format!("{}.", target.host), port: target.port };
    if !query.by_name && absolute.search(dns_config.as_deref(), &found).await.is_ok() {
        return Ok(());
    }
    let searched = target.search(dns_config.as_deref(), &found).await;
    searched.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", target.host)))
}

/// Returns at least one record. As for addresses, the servers of `dns_config` are asked first.
async fn records(host: &str, dns_config: Option<&str>) -> io::Result<Vec<ServiceRecord>> {
    if dns::is_invalid(host) {
        return Err(absent(NO_RECORD));
    }
    let by_file = |path| -> Attempt<'_, _> {
        Box::pin(dns::search(path, host, |server, name| Box::pin(ask(server, name))))
    };
    let mut files = vec![by_file(dns_config)];
    if dns_config.is_some() {
        files.push(by_file(None));
    }
    first_success(BETTER_ANSWER, files).await
}

async fn ask(server: NameServer, name: String) -> io::Result<Vec<ServiceRecord>> {
    let records = read(&server.ask(&name, TYPE::SRV).await?)?;
    if records.is_empty() { Err(absent(NO_RECORD)) } else { Ok(records) }
}

fn read(answer: &[u8]) -> io::Result<Vec<ServiceRecord>> {
    let answer = parse(answer)?;
    let mut added: BTreeMap<String, Vec<IpAddr>> = BTreeMap::new();
    for record in &answer.additional_records {
        added
            .entry(record.name.to_string().to_ascii_lowercase())
            .or_default()
            .extend(dns::address(&record.rdata));
    }
    let service = |record: &ResourceRecord<'_>| {
        let RData::SRV(srv) = &record.rdata else { return None };
        let host = srv.target.to_string().to_ascii_lowercase();
        Some(ServiceRecord { addrs: added.get(&host).cloned().unwrap_or_default(), host, port: srv.port })
    };
    Ok(answer.answers.iter().filter_map(service).collect())
}
