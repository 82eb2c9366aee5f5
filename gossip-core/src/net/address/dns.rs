//! Looks up names with the servers and the search list of a `resolv.conf` file.
//!
//! For addresses, this is used only if a pool names such a file (memberlist: `DNSConfigPath`). Its servers are asked
//! over TCP first, because the addresses of a large service don't fit into a datagram. Go asks for type ANY, which many
//! servers refuse (RFC 8482). This module asks for A and AAAA.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::OnceLock;

use simple_dns::TYPE;
use simple_dns::rdata::RData;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::debug;

use crate::net::address::name_server::{NameServer, parse};
use crate::net::address::resolv_conf::ResolvConf;
use crate::net::address::stagger::{
    Attempt, BETTER_ANSWER, NO_HOST, SAME_ANSWER, absent, first_in_order, first_success, is_absent,
    is_unknown, unknown,
};

/// The addresses of a name, as far as they have arrived.
#[derive(Default)]
pub(super) struct Addresses {
    pub(super) found: Vec<SocketAddr>,
    /// The query for the other family. Some old servers never respond for IPv6.
    pub(super) pending: JoinSet<io::Result<Vec<SocketAddr>>>,
}

/// The addresses of `host`, from the servers of the file at `path`.
///
/// Unlike in [`search`], a domain that fails never hides the next one. A silent
/// domain gets 2 s before the next one is asked: the file's `timeout` could use up the time of a join.
pub(super) async fn lookup(path: &str, host: &str, port: u16) -> io::Result<Addresses> {
    let file = ResolvConf::read(Some(path))?;
    let ask = |server, name| -> Attempt<'static, _> { Box::pin(addresses(server, name, port)) };
    let mut queries: Vec<Attempt<'_, _>> = Vec::new();
    for name in file.names(host).into_iter().flatten() {
        queries.push(Box::pin(ask_servers(&file, name, &ask)));
    }
    first_success(BETTER_ANSWER, queries).await
}

/// Calls `ask` with the names for `host` and the servers of a file, by default the system's, until it succeeds.
///
/// Two search domains may have the same name for different clusters. So the rules are those of glibc's `res_search`: a
/// later domain counts only if the earlier ones lack the name, or their servers say that they can't find out. Any other
/// failure, such as silence, ends the search list. The name as it is gets its turn in any case, at the latest when
/// glibc would have given up.
pub(super) async fn search<T: Send>(
    path: Option<&str>,
    host: &str,
    ask: impl Fn(NameServer, String) -> Attempt<'static, T> + Sync,
) -> io::Result<T> {
    let file = ResolvConf::read(path)?;
    let mut groups: Vec<Attempt<'_, T>> = Vec::new();
    for names in file.names(host) {
        let mut queries: Vec<Attempt<'_, T>> = Vec::new();
        for name in names {
            queries.push(Box::pin(ask_servers(&file, name, &ask)));
        }
        groups.push(Box::pin(first_in_order(queries, |error| is_absent(error) || is_unknown(error))));
    }
    first_success(file.longest_silence(), groups).await
}

/// Asks one server after the other for a name.
///
/// Once a server has denied the name, no further one is asked. But those that were asked before get the `timeout` of the
/// file to respond: an internal server often has a public one behind it.
async fn ask_servers<T: Send>(
    file: &ResolvConf,
    name: String,
    ask: &(impl Fn(NameServer, String) -> Attempt<'static, T> + Sync),
) -> io::Result<T> {
    let (denial, no_answer, denied) = (OnceLock::new(), OnceLock::new(), Notify::new());
    let mut attempts: Vec<Attempt<'_, T>> = Vec::new();
    for server in file.servers() {
        attempts.push(Box::pin(async {
            if denial.get().is_some() {
                return Err(absent(NO_HOST));
            }
            let server = server?;
            ask(server, name.clone()).await.map_err(|error| {
                debug!(server = %server.addr, host = name, %error, "name server");
                let (kind, text) = (error.kind(), format!("name server {}: {error}", server.addr));
                if is_absent(&error) {
                    let _ = denial.set(error);
                    denied.notify_one();
                } else if is_unknown(&error) {
                    let _ = no_answer.set(unknown(text.clone()));
                }
                io::Error::new(kind, text)
            })
        }));
    }
    let denial_stands = async {
        denied.notified().await;
        sleep(file.timeout()).await;
    };
    let result = tokio::select! {
        result = first_success(SAME_ANSWER, attempts) => result,
        () = denial_stands => Err(absent(NO_HOST)),
    };
    result.map_err(|error| denial.into_inner().or_else(|| no_answer.into_inner()).unwrap_or(error))
}

/// RFC 6761, section 6.4: such names never exist, and no server should be asked for them.
pub(in crate::net) fn is_invalid(host: &str) -> bool {
    host.trim_end_matches('.').to_ascii_lowercase().ends_with(".invalid")
}

/// Asks for both families, and returns as soon as one has addresses.
///
/// If neither has, the result for IPv4 counts, because some servers mishandle queries for IPv6 (RFC 4074).
async fn addresses(server: NameServer, name: String, port: u16) -> io::Result<Addresses> {
    let mut pending = JoinSet::<io::Result<Vec<_>>>::new();
    let mut ask = |kind, name: String| {
        pending.spawn(async move {
            let response = server.ask(&name, kind).await?;
            let ips = parse(&response)?.answers.into_iter().filter_map(|record| address(&record.rdata));
            Ok(ips.map(|ip| SocketAddr::new(ip, port)).collect())
        })
    };
    let ipv4 = ask(TYPE::A, name.clone()).id();
    ask(TYPE::AAAA, name);
    let (mut failure, mut limit) = (absent(NO_HOST), server.patience * 2);
    while let Ok(Some(answer)) = timeout(limit, pending.join_next_with_id()).await {
        match answer? {
            (_, Ok(found)) if !found.is_empty() => return Ok(Addresses { found, pending }),
            (id, _) if id != ipv4 => {}
            (_, Ok(_)) => limit = server.timeout,
            (_, Err(error)) => failure = error,
        }
    }
    Err(failure)
}

pub(in crate::net) fn address(data: &RData<'_>) -> Option<IpAddr> {
    match data {
        RData::A(a) => Some(IpAddr::V4(Ipv4Addr::from_bits(a.address))),
        RData::AAAA(aaaa) => Some(IpAddr::V6(Ipv6Addr::from_bits(aaaa.address))),
        _ => None,
    }
}
