//! The name servers, the search list and the options of a `resolv.conf` file; see resolv.conf(5).

use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;
use std::{env, fs, io};

use nix::net::if_::if_nametoindex;
use resolv_conf::Config;

use crate::net::address::name_server::NameServer;

const PORT: u16 = 53;

const SYSTEM_FILE: &str = "/etc/resolv.conf";

/// Seconds for which a query stays open: at least as long as `dig` tries, and at most as long as glibc can.
const PATIENCE_MIN: u32 = 15;
const PATIENCE_MAX: u32 = 150;

/// The system's resolver caps these options.
const NDOTS_MAX: u32 = 15;
const TIMEOUT_MAX: u32 = 30;
const ATTEMPTS_MAX: u32 = 5;
const SERVERS_MAX: usize = 3;

pub(super) struct ResolvConf {
    path: String,
    config: Config,
    addrs: Vec<io::Result<SocketAddr>>,
    prefers_tcp: bool,
}

impl ResolvConf {
    /// Reads a pool's own file, or the system's. It is read directly: it is small, and starting a thread could fail.
    pub(super) fn read(own: Option<&str>) -> io::Result<Self> {
        let path = own.unwrap_or(SYSTEM_FILE);
        let text = match fs::read(path) {
            Err(error) if own.is_none() && error.kind() == io::ErrorKind::NotFound => Vec::new(),
            text => text.map_err(|error| in_file(path, &error))?,
        };
        let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
        let mut addrs = servers(text);
        if addrs.is_empty() {
            addrs.push(match own {
                // The default of resolv.conf(5).
                None => Ok((Ipv4Addr::LOCALHOST, PORT).into()),
                Some(_) => Err(io::Error::new(io::ErrorKind::InvalidInput, "the file lists no name server")),
            });
        }
        let config = match own {
            Some(_) => Config::parse_with_errors(text).0,
            None => {
                of_system(text, &gethostname::gethostname().to_string_lossy(), |name| env::var(name).ok())
            }
        };
        Ok(Self { path: path.to_owned(), prefers_tcp: own.is_some() || config.use_vc, config, addrs })
    }

    /// The servers in their order. An error stands for a line that names no usable server.
    pub(super) fn servers(&self) -> impl Iterator<Item = io::Result<NameServer>> {
        let seconds = self.config.timeout.saturating_mul(self.config.attempts);
        let patience = Duration::from_secs(seconds.clamp(PATIENCE_MIN, PATIENCE_MAX).into());
        self.addrs.iter().map(move |addr| match addr {
            Ok(addr) => Ok(NameServer {
                addr: *addr,
                prefers_tcp: self.prefers_tcp,
                timeout: self.timeout(),
                patience,
            }),
            Err(error) => Err(in_file(&self.path, error)),
        })
    }

    /// How long the system's resolver waits for one server.
    pub(super) fn timeout(&self) -> Duration {
        Duration::from_secs(self.config.timeout.clamp(1, TIMEOUT_MAX).into())
    }

    /// How long the system's resolver waits for a name to which no server responds.
    pub(super) fn longest_silence(&self) -> Duration {
        let servers = self.addrs.len().min(SERVERS_MAX) as u32;
        self.timeout() * self.config.attempts.clamp(1, ATTEMPTS_MAX) * servers
    }

    pub(super) fn names(&self, host: &str) -> Vec<Vec<String>> {
        names(&self.config, host)
    }
}

fn in_file(path: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{path}: {error}"))
}

/// The host's domain is the default search list, and the environment overrides the file.
fn of_system(text: &[u8], host_name: &str, variable: impl Fn(&str) -> Option<String>) -> Config {
    let domain = host_name.split_once('.').map_or("", |(_, domain)| domain);
    let mut whole = [format!("search {domain}\n").as_bytes(), text].concat();
    for (keyword, name) in [("search", "LOCALDOMAIN"), ("options", "RES_OPTIONS")] {
        if let Some(value) = variable(name) {
            whole.extend(format!("\n{keyword} {}", value.lines().next().unwrap_or_default()).bytes());
        }
    }
    Config::parse_with_errors(&whole).0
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

/// The names to ask for, in their order, in up to two groups: the name as it is, and the names in the search domains.
fn names(config: &Config, host: &str) -> Vec<Vec<String>> {
    let as_is = vec![host.to_owned()];
    if host.ends_with('.') {
        return vec![as_is];
    }
    let in_domain = |domain: &String| match domain.trim_matches('.') {
        "" => host.to_owned(),
        domain => format!("{host}.{domain}"),
    };
    let mut searched: Vec<_> = config.get_last_search_or_domain().map(in_domain).collect();
    let dots = host.matches('.').count();
    if dots >= config.ndots.min(NDOTS_MAX) as usize || searched.is_empty() {
        searched.retain(|name| name != host);
        vec![as_is, searched]
    } else if searched.iter().any(|name| name == host) || dots == 0 && config.no_tld_query {
        vec![searched]
    } else {
        vec![searched, as_is]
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
        let searching = config("search a.example b.example.\noptions ndots:2\n");
        let names = |config: &Config, host| names(config, host).concat();

        assert_eq!(names(&searching, "web.a"), ["web.a.a.example", "web.a.b.example", "web.a"]);
        assert_eq!(names(&searching, "x.web.a"), ["x.web.a", "x.web.a.a.example", "x.web.a.b.example"]);
        assert_eq!(names(&searching, "web."), ["web."]);
        assert_eq!(names(&config("nameserver 192.0.2.1"), "web"), ["web"]);
        assert_eq!(names(&config("search a . b"), "web"), ["web.a", "web", "web.b"]);
        assert_eq!(names(&config("search a\noptions no-tld-query"), "web"), ["web.a"]);
    }

    #[test]
    fn the_environment_overrides_the_file_and_the_file_the_domain_of_the_host() {
        let asked = |text: &str, set: &[(&str, &str)]| {
            let variable = |name: &str| set.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned());
            names(&of_system(text.as_bytes(), "host.own.example", variable), "a.b").concat()
        };

        assert_eq!(asked("", &[]), ["a.b", "a.b.own.example"]);
        assert_eq!(asked("domain file", &[]), ["a.b", "a.b.file"]);
        assert_eq!(asked("search file", &[("LOCALDOMAIN", "x y")]), ["a.b", "a.b.x", "a.b.y"]);
        assert_eq!(asked("search file", &[("RES_OPTIONS", "ndots:2")]), ["a.b.file", "a.b"]);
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
