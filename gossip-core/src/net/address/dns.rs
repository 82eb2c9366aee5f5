//! Looks up names over TCP, with the servers of a `resolv.conf` file.
//!
//! This is used if a pool names such a file (memberlist: `DNSConfigPath`), and the system's resolver otherwise. It uses
//! TCP because the addresses of a large service don't fit into a datagram. Go asks for type ANY, which many servers
//! refuse (RFC 8482). This module asks for A and AAAA, and follows the file's search list and CNAME records.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::sync::Arc;
use std::time::Duration;

use nix::net::if_::if_nametoindex;
use resolv_conf::Config;
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::debug;

use crate::net::error::timed_out;
use crate::net::tcp::dial::connect;

/// Programs filter by log target, so it does not follow the module path.
const LOG: &str = "gossip_core::net::dns";

const PORT: u16 = 53;

/// The addresses of `host`. Empty if the name doesn't exist.
pub(in crate::net) async fn lookup(path: &str, host: &str, limit: Duration) -> io::Result<Vec<IpAddr>> {
    let ask = |server, names: Arc<[String]>, limit| async move { ask_names(server, &names, limit).await };
    ask_servers(path, host, limit, ask).await
}

/// Calls `ask` with a server of the file, the names for `host`, and the timeout of one query. The next server is asked
/// when one has failed, or hasn't responded within its share of `limit`.
pub(in crate::net) async fn ask_servers<T, F>(
    path: &str,
    host: &str,
    limit: Duration,
    mut ask: impl FnMut(SocketAddr, Arc<[String]>, Duration) -> F,
) -> io::Result<T>
where
    T: Send + 'static,
    F: Future<Output = io::Result<T>> + Send + 'static,
{
    let in_file = |error: io::Error| io::Error::new(error.kind(), format!("{path}: {error}"));
    // Read directly: the file is small, and starting a thread could fail.
    let text = std::fs::read(path).map_err(in_file)?;
    let (config, _) = Config::parse_with_errors(&text);
    let mut failure = in_file(io::Error::new(io::ErrorKind::InvalidInput, "the file lists no name server"));
    let servers = servers(&text);
    let names = Arc::<[String]>::from(names(&config, host));
    // A timeout for one name must leave time for the others.
    let query_timeout = Duration::from_secs(u64::from(config.timeout.max(1)));
    let query_timeout = query_timeout.min(limit / u32::try_from(names.len() + 1).unwrap_or(u32::MAX));
    let share = limit / u32::try_from(servers.len()).unwrap_or(u32::MAX).max(1);
    let mut waiting = servers.into_iter();
    let mut asked = JoinSet::new();
    loop {
        let next = waiting.next();
        let is_last = next.is_none();
        match next {
            Some(Ok(server)) => {
                let answer = ask(server, Arc::clone(&names), query_timeout);
                asked.spawn(async move { (server, answer.await) });
            }
            Some(Err(error)) => {
                failure = in_file(error);
                continue;
            }
            None => {}
        }
        let answer = match is_last {
            true => asked.join_next().await,
            false => timeout(share, asked.join_next()).await.unwrap_or_default(),
        };
        match answer {
            Some(Ok((_, Ok(found)))) => return Ok(found),
            Some(Ok((server, Err(error)))) => {
                debug!(target: LOG, %server, host, %error, "name server");
                failure = io::Error::new(error.kind(), format!("name server {server}: {error}"));
            }
            Some(Err(error)) => failure = error.into(),
            None if is_last => return Err(failure),
            None => {}
        }
    }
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

/// The addresses of the first name that has any. One family is enough, because some old servers fail for IPv6. After a
/// failure the next name is tried: only one search domain may be down.
async fn ask_names(server: SocketAddr, names: &[String], query_timeout: Duration) -> io::Result<Vec<IpAddr>> {
    let mut failure = None;
    for name in names {
        let of = |kind| async move {
            timeout(query_timeout, ask(server, name, kind))
                .await
                .unwrap_or_else(|_| Err(timed_out(query_timeout)))
        };
        match tokio::join!(of(TYPE::A), of(TYPE::AAAA)) {
            (Ok(v4), Ok(v6)) if v4.is_empty() && v6.is_empty() => {}
            (Ok(v4), Ok(v6)) => return Ok([v4, v6].concat()),
            (Ok(found), Err(_)) | (Err(_), Ok(found)) if !found.is_empty() => return Ok(found),
            (Err(error), _) | (_, Err(error)) => match error.kind() {
                io::ErrorKind::InvalidData | io::ErrorKind::TimedOut => failure = failure.or(Some(error)),
                // The server is unreachable.
                _ => return Err(error),
            },
        }
    }
    failure.map_or_else(|| Ok(Vec::new()), Err)
}

/// Asks one server for the records of one type.
async fn ask(server: SocketAddr, name: &str, kind: TYPE) -> io::Result<Vec<IpAddr>> {
    // Each query has its own connection, so the id doesn't matter.
    const ID: u16 = 1;

    addresses(&ask_over_tcp(server, &query(ID, name, kind)?).await?, ID)
}

pub(in crate::net) fn query(id: u16, name: &str, kind: TYPE) -> io::Result<Vec<u8>> {
    let invalid =
        |error: simple_dns::SimpleDnsError| io::Error::new(io::ErrorKind::InvalidInput, error.to_string());
    let mut query = Packet::new_query(id);
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    let name = Name::new(name).map_err(invalid)?;
    query.questions.push(Question::new(name, kind.into(), CLASS::IN.into(), false));
    query.build_bytes_vec().map_err(invalid)
}

pub(in crate::net) async fn ask_over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let length = u16::try_from(query.len()).unwrap_or(u16::MAX);
    let mut stream = connect(server).await?;
    stream.write_all(&[&length.to_be_bytes()[..], query].concat()).await?;
    let mut answer = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut answer).await?;
    Ok(answer)
}

/// The response to the query `id`, unless it reports a failure. A name that doesn't exist is not a failure.
pub(in crate::net) fn parse(answer: &[u8], id: u16) -> io::Result<Packet<'_>> {
    let bad = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let answer =
        Packet::parse(answer).map_err(|error| bad(format!("the response cannot be parsed: {error}")))?;
    if answer.id() != id || !answer.has_flags(PacketFlag::RESPONSE) {
        return Err(bad("the response does not match the query".to_owned()));
    }
    match answer.rcode() {
        RCODE::NoError | RCODE::NameError => Ok(answer),
        other => Err(bad(format!("the response code is {other:?}"))),
    }
}

pub(in crate::net) fn address(data: &RData<'_>) -> Option<IpAddr> {
    match data {
        RData::A(a) => Some(IpAddr::V4(Ipv4Addr::from_bits(a.address))),
        RData::AAAA(aaaa) => Some(IpAddr::V6(Ipv6Addr::from_bits(aaaa.address))),
        _ => None,
    }
}

fn addresses(answer: &[u8], id: u16) -> io::Result<Vec<IpAddr>> {
    Ok(parse(answer, id)?.answers.iter().filter_map(|record| address(&record.rdata)).collect())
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

    #[test]
    fn a_response_that_does_not_match_the_query_is_refused() {
        let mut reply = Packet::new_reply(7);
        let read = |reply: &Packet<'_>, id| addresses(&reply.build_bytes_vec().unwrap(), id);

        assert!(addresses(b"\0\x07", 7).is_err());
        assert_eq!(read(&reply, 7).unwrap(), Vec::<IpAddr>::new());
        assert!(read(&reply, 8).is_err());
        *reply.rcode_mut() = RCODE::ServerFailure;
        assert!(read(&reply, 7).unwrap_err().to_string().contains("ServerFailure"));
        *reply.rcode_mut() = RCODE::NameError;
        assert_eq!(read(&reply, 7).unwrap(), Vec::<IpAddr>::new());
    }
}
