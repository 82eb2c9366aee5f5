//! Finds seeds in SRV records (RFC 2782).
//!
//! The system's resolver has no portable call for them, so the servers of `/etc/resolv.conf` are asked directly: over
//! UDP, and over TCP if the response is truncated or doesn't arrive. Priorities and weights are ignored, because a join
//! tries all seeds.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use simple_dns::rdata::RData;
use simple_dns::{PacketFlag, ResourceRecord, TYPE, header_buffer};
use tokio::net::UdpSocket;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::debug;

use crate::base::endpoint::Endpoint;
use crate::base::rng::Rng;
use crate::base::seed::ServiceQuery;
use crate::net::address::dns;
use crate::net::error::timed_out;

/// Programs filter by log target, so it does not follow the module path.
const LOG: &str = "gossip_core::net::srv";

const SYSTEM_CONFIG: &str = "/etc/resolv.conf";

/// The most targets whose names are resolved. A join tries no more addresses of one seed.
const LOOKUPS_MAX: usize = 64;

/// Once a target has an address, the others get only this long.
const TARGETS_WAIT: Duration = Duration::from_secs(1);

/// The size of the buffer for a datagram. Without EDNS, servers should send at most 512 bytes.
const DATAGRAM_MAX: usize = 4096;

/// The size of a message's header, which begins with its id.
const HEADER: usize = 12;

/// One SRV record.
#[derive(Debug, PartialEq, Eq)]
struct ServiceRecord {
    /// Without the final dot.
    host: String,
    port: u16,
    /// The addresses that the server has added to its response.
    addrs: Vec<IpAddr>,
}

/// The addresses of all targets of the SRV records of `endpoint`. Targets without an address are skipped.
pub(in crate::net) async fn lookup(
    endpoint: &Endpoint,
    query: ServiceQuery,
    dns_config: Option<&str>,
    limit: Duration,
    mut rng: Rng,
) -> io::Result<Vec<SocketAddr>> {
    // The other half is for the targets.
    let half = limit / 2;
    let mut records = records(&endpoint.host, dns_config, half, &mut rng).await?;
    rng.shuffle(&mut records);
    let mut found = Vec::new();
    let mut lookups = JoinSet::new();
    for ServiceRecord { host, port, addrs } in records {
        let port = if query.has_port { endpoint.port } else { port };
        if !query.by_name && !addrs.is_empty() {
            found.extend(addrs.into_iter().map(|ip| SocketAddr::new(ip, port)));
        } else if lookups.len() < LOOKUPS_MAX {
            // The final dot bypasses the search list.
            let target = Endpoint { name: None, host: if query.by_name { host } else { host + "." }, port };
            let dns_config = dns_config.map(str::to_owned);
            lookups.spawn(async move { target.lookup(dns_config.as_deref(), half).await });
        }
    }
    let mut failure = None;
    let mut patience = pin!(sleep(TARGETS_WAIT));
    loop {
        let result = tokio::select! {
            result = lookups.join_next() => result,
            () = &mut patience, if !found.is_empty() => None,
        };
        match result.transpose()? {
            Some(Ok(addrs)) => {
                if found.is_empty() {
                    patience.set(sleep(TARGETS_WAIT));
                }
                found.extend(addrs);
            }
            Some(Err(error)) => {
                debug!(target: LOG, service = endpoint.host, %error, "target of an SRV record has no address");
                failure = Some(error);
            }
            None => break,
        }
    }
    match failure.filter(|_| found.is_empty()) {
        Some(error) => {
            let kind = error.io_kind().unwrap_or(io::ErrorKind::NotFound);
            Err(io::Error::new(kind, format!("no target of its SRV records has an address: {error}")))
        }
        None => Ok(found),
    }
}

/// Returns at least one record. As for addresses, the servers of `dns_config` are asked first, and only over TCP.
async fn records(
    host: &str,
    dns_config: Option<&str>,
    limit: Duration,
    rng: &mut Rng,
) -> io::Result<Vec<ServiceRecord>> {
    let missing = || io::Error::new(io::ErrorKind::NotFound, "the name has no SRV record");
    if dns::is_invalid(host) {
        return Err(missing());
    }
    let limit = if dns_config.is_some() { limit / 2 } else { limit };
    let mut failure = None;
    for (path, over_udp) in dns_config.map(|path| (path, false)).into_iter().chain([(SYSTEM_CONFIG, true)]) {
        let ask = |server, names, limit| ask_names(server, names, over_udp, limit, rng.child_seed());
        let answer = timeout(limit, dns::ask_servers(path, host, limit, ask)).await.unwrap_or_else(|_| {
            Err(io::Error::new(io::ErrorKind::TimedOut, format!("{path}: no name server responds")))
        });
        match answer {
            Ok(records) if !records.is_empty() => return Ok(records),
            Ok(_) => failure = failure.or_else(|| Some(missing())),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    Err(failure.unwrap_or_else(missing))
}

/// The records of the first name that has any. After a failure the next name is tried, because only one search domain
/// may be down.
async fn ask_names(
    server: SocketAddr,
    names: Arc<[String]>,
    over_udp: bool,
    limit: Duration,
    seed: u64,
) -> io::Result<Vec<ServiceRecord>> {
    let mut rng = Rng::from_seed(seed);
    let mut failure = None;
    for name in names.iter() {
        let id = rng.child_seed() as u16;
        let query = dns::query(id, name, TYPE::SRV)?;
        let answer =
            if over_udp { ask(server, &query, limit).await } else { ask_tcp(server, &query, limit).await };
        match answer.and_then(|answer| read(&answer, id)) {
            Ok(records) if records.is_empty() => {}
            Err(error) if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::TimedOut) => {
                failure = failure.or(Some(error));
            }
            result => return result,
        }
    }
    failure.map_or_else(|| Ok(Vec::new()), Err)
}

/// Asks over UDP, and over TCP if that isn't enough.
async fn ask(server: SocketAddr, query: &[u8], limit: Duration) -> io::Result<Vec<u8>> {
    let late_tcp = async {
        sleep(limit / 2).await;
        ask_tcp(server, query, limit / 2).await
    };
    let datagram = tokio::select! {
        datagram = ask_udp(server, query, limit) => datagram,
        Ok(answer) = late_tcp => return Ok(answer),
    };
    match datagram {
        // The flag is read from the header, because the rest may end in the middle of a record.
        Ok(part) if header_buffer::has_flags(&part, PacketFlag::TRUNCATION).is_ok_and(|is_set| is_set) => {
            ask_tcp(server, query, limit).await.or_else(|error| {
                // Some of the seeds are enough for a join.
                let id = header_buffer::id(&part).unwrap_or_default();
                if read(&part, id).is_ok_and(|records| !records.is_empty()) {
                    return Ok(part);
                }
                Err(io::Error::new(
                    error.kind(),
                    format!("the response is truncated, and TCP fails: {error}"),
                ))
            })
        }
        Err(error) if error.kind() != io::ErrorKind::TimedOut => ask_tcp(server, query, limit).await,
        answer => answer,
    }
}

async fn ask_tcp(server: SocketAddr, query: &[u8], limit: Duration) -> io::Result<Vec<u8>> {
    timeout(limit, dns::ask_over_tcp(server, query)).await.unwrap_or_else(|_| Err(timed_out(limit)))
}

/// Sends the query up to twice, and ignores datagrams with another id.
async fn ask_udp(server: SocketAddr, query: &[u8], limit: Duration) -> io::Result<Vec<u8>> {
    let any: IpAddr =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
    socket.connect(server).await?;
    let receive = || async {
        let mut answer = vec![0; DATAGRAM_MAX];
        loop {
            let len = socket.recv(&mut answer).await?;
            if len >= HEADER && answer[..2] == query[..2] {
                answer.truncate(len);
                return Ok(answer);
            }
        }
    };
    for _ in 0..2 {
        socket.send(query).await?;
        if let Ok(answer) = timeout(limit / 2, receive()).await {
            return answer;
        }
    }
    Err(timed_out(limit))
}

fn read(answer: &[u8], id: u16) -> io::Result<Vec<ServiceRecord>> {
    let answer = dns::parse(answer, id)?;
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
        // The target "." says that the service isn't available.
        if host.trim_matches('.').is_empty() {
            return None;
        }
        Some(ServiceRecord { addrs: added.get(&host).cloned().unwrap_or_default(), host, port: srv.port })
    };
    Ok(answer.answers.iter().filter_map(service).collect())
}
