//! Looks up names with the servers and the search list of a `resolv.conf` file.
//!
//! For addresses, this is used only if a pool names such a file (memberlist: `DNSConfigPath`). Its servers are asked
//! over TCP first, because the addresses of a large service don't fit into a datagram. Go asks for type ANY, which many
//! servers refuse (RFC 8482). This module asks for A and AAAA.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::sync::OnceLock;
use std::time::Duration;
use std::{fs, io};

use nix::net::if_::if_nametoindex;
use resolv_conf::Config;
use simple_dns::TYPE;
use simple_dns::rdata::RData;
use tokio::task::JoinSet;
use tracing::debug;

use crate::net::address::name_server::{NameServer, parse};
use crate::net::address::stagger::{
    Attempt, BETTER_ANSWER, NO_HOST, SAME_ANSWER, absent, first_success, is_absent,
};

/// Programs filter by log target, so it does not follow the module path.
const LOG: &str = "gossip_core::net::dns";

const PORT: u16 = 53;

const SYSTEM_FILE: &str = "/etc/resolv.conf";

/// Seconds for which a query stays open: at least as long as `dig` tries, and at most as long as glibc can.
const PATIENCE_MIN: u32 = 15;
const PATIENCE_MAX: u32 = 150;

/// The addresses of a name, as far as they have arrived.
#[derive(Default)]
pub(super) struct Addresses {
    pub(super) found: Vec<SocketAddr>,
    /// The query for the other family. Some old servers never respond for IPv6.
    pub(super) pending: JoinSet<io::Result<Vec<SocketAddr>>>,
}

/// The addresses of `host`, from the servers of the file at `path`.
pub(super) async fn lookup(path: &str, host: &str, port: u16) -> io::Result<Addresses> {
    search(Some(path), host, |server, name| Box::pin(addresses(server, name, port))).await
}

/// Calls `ask` with the servers of a file, by default the system's, and with the names for `host`, until it succeeds.
pub(super) async fn search<T: Send>(
    path: Option<&str>,
    host: &str,
    ask: impl Fn(NameServer, String) -> Attempt<'static, T> + Sync,
) -> io::Result<T> {
    let in_file =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.unwrap_or(SYSTEM_FILE)));
    let (config, servers) = read(path).map_err(in_file)?;
    let names = names(&config, host);
    let seconds = config.timeout.saturating_mul(config.attempts).clamp(PATIENCE_MIN, PATIENCE_MAX);
    let patience = Duration::from_secs(seconds.into());
    // Once a server has said that the name doesn't exist, no further one is asked. But those that were asked before may
    // still know the name: an internal server often has a public one behind it.
    let denial = OnceLock::new();
    let mut attempts: Vec<Attempt<'_, T>> = Vec::new();
    for addr in servers {
        attempts.push(Box::pin(async {
            if denial.get().is_some() {
                return Err(absent(NO_HOST));
            }
            let server = NameServer { addr: addr.map_err(in_file)?, prefers_tcp: path.is_some(), patience };
            let queries = names.iter().map(|name| ask(server, name.clone())).collect();
            first_success(BETTER_ANSWER, queries).await.map_err(|error| {
                debug!(target: LOG, server = %server.addr, host, %error, "name server");
                let failure = io::Error::new(error.kind(), format!("name server {}: {error}", server.addr));
                if is_absent(&error) {
                    let _ = denial.set(error);
                }
                failure
            })
        }));
    }
    first_success(SAME_ANSWER, attempts).await.map_err(|error| denial.into_inner().unwrap_or(error))
}

/// The options and servers of a file. It is read directly: it is small, and starting a thread could fail.
fn read(path: Option<&str>) -> io::Result<(Config, Vec<io::Result<SocketAddr>>)> {
    let text = match fs::read(path.unwrap_or(SYSTEM_FILE)) {
        Err(error) if path.is_none() && error.kind() == io::ErrorKind::NotFound => Vec::new(),
        text => text?,
    };
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
    let mut servers = servers(text);
    if servers.is_empty() {
        servers.push(match path {
            // The default of resolv.conf(5).
            None => Ok((Ipv4Addr::LOCALHOST, PORT).into()),
            Some(_) => Err(io::Error::new(io::ErrorKind::InvalidInput, "the file lists no name server")),
        });
    }
    Ok((Config::parse_with_errors(text).0, servers))
}

/// RFC 6761, section 6.4: such names never exist, and no server should be asked for them.
pub(in crate::net) fn is_invalid(host: &str) -> bool {
    host.trim_end_matches('.').to_ascii_lowercase().ends_with(".invalid")
}

/// Parsed here because [`Config`] drops servers with a scope such as `%br-lan` or `%eth0.5`.
fn servers(text: &[u8]) -> Vec<io::Result<SocketAddr>> {
    let server = |line: &str| {
        let mut words = line.split([';', '#']).next()?.split_whitespace();
        let server = words.next().filter(|keyword| *keyword == "nameserver").and_then(|_| words.next())?;
        let (ip, interface) = server.split_once('%').map_or((server, None), |(ip, name)| (ip, Some(name)));
        Some(match (ip.parse().ok()?, interface) {
            (IpAddr::V6(ip), Some(name)) => number_of(name)
                .map(|interface| SocketAddrV6::new(ip, PORT, 0, interface).into())
                .map_err(|error| io::Error::new(error.kind(), format!("name server {server}: {error}"))),
            (ip, _) => Ok(SocketAddr::new(ip, PORT)),
        })
    };
    String::from_utf8_lossy(text).lines().filter_map(server).collect()
}

/// The number of an interface, given by its name or the number itself.
fn number_of(interface: &str) -> io::Result<u32> {
    Ok(if_nametoindex(interface).or_else(|error| interface.parse().map_err(|_| error))?)
}

/// The names to ask for, in their order (resolv.conf(5), `ndots` and `search`).
fn names(config: &Config, host: &str) -> Vec<String> {
    if host.ends_with('.') {
        return vec![host.to_owned()];
    }
    let dots = host.matches('.').count();
    let searched = config.get_last_search_or_domain().filter(|domain| !domain.is_empty() && *domain != ".");
    let mut names: Vec<_> = searched.map(|domain| format!("{host}.{domain}")).collect();
    let first = dots >= usize::try_from(config.ndots).unwrap_or(usize::MAX);
    names.insert(if first { 0 } else { names.len() }, host.to_owned());
    names
}

/// Asks for both families, and returns as soon as one has addresses.
async fn addresses(server: NameServer, name: String, port: u16) -> io::Result<Addresses> {
    let mut pending = JoinSet::<io::Result<Vec<_>>>::new();
    for (kind, name) in [(TYPE::A, name.clone()), (TYPE::AAAA, name)] {
        pending.spawn(async move {
            let response = server.ask(&name, kind).await?;
            let ips = parse(&response)?.answers.into_iter().filter_map(|record| address(&record.rdata));
            Ok(ips.map(|ip| SocketAddr::new(ip, port)).collect())
        });
    }
    let mut failure = absent(NO_HOST);
    while let Some(answer) = pending.join_next().await {
        match answer? {
            Ok(found) if found.is_empty() => {}
            Ok(found) => return Ok(Addresses { found, pending }),
            Err(error) => failure = error,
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

#[cfg(test)]
mod tests {
    use super::*;

    fn config(text: &str) -> Config {
        Config::parse_with_errors(text.as_bytes()).0
    }

    #[test]
    fn names_are_queried_in_the_order_of_resolv_conf() {
        let searching = config("search a.example b.example\noptions ndots:2\n");

        assert_eq!(names(&searching, "web.a"), ["web.a.a.example", "web.a.b.example", "web.a"]);
        assert_eq!(names(&searching, "x.web.a"), ["x.web.a", "x.web.a.a.example", "x.web.a.b.example"]);
        assert_eq!(names(&searching, "web."), ["web."]);
        assert_eq!(names(&config("nameserver 1.1.1.1"), "web"), ["web"]);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs an interface named lo")]
    fn the_servers_are_those_of_the_file() {
        let text = b"nameserver 192.0.2.1 # one\nnameserver 2001:db8::1\n;nameserver 192.0.2.2\nnameserver nonsense\n\
            nameserver fe80::53%lo\nnameserver fe80::53%77\nnameserver fe80::53%br-none.5\nsearch nameserver\n";
        let lo = if_nametoindex("lo").unwrap();

        let parsed: Vec<_> = servers(text)
            .into_iter()
            .map(|server| server.map_or_else(|error| error.to_string(), |addr| addr.to_string()))
            .collect();

        let [known, missing] = parsed.split_at(4).into();
        assert_eq!(
            known,
            ["192.0.2.1:53", "[2001:db8::1]:53", &format!("[fe80::53%{lo}]:53"), "[fe80::53%77]:53"]
        );
        assert!(
            matches!(missing, [one] if one.starts_with("name server fe80::53%br-none.5: ")),
            "{missing:?}"
        );
    }
}
