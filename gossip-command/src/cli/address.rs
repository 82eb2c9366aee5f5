//! Where a command finds its agent.

use std::net::{IpAddr, ToSocketAddrs};
use std::os::unix::fs::FileTypeExt;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use gossip_core::Config;
use hyper::Method;
use socket2::{Domain, Socket, Type};

use super::arguments::Target;
use crate::base::failure::{Failure, Result};
use crate::base::text::{Text, listed, quoted};
use crate::config::control_socket::{self, found_sockets};
use crate::config::tokens::{parse_token, read_token};
use crate::config::variables::given;
use crate::http::messages::Request;

const DEFAULT: &str = "127.0.0.1:7946";

enum Address {
    Socket(PathBuf),
    Network(String, u16),
}

/// An agent in another process.
pub(super) struct Remote {
    address: Address,
    /// The address as the user knows it.
    pub(super) place: String,
    pub(super) token: Option<String>,
    /// The user has named it, or it has a control socket, which no other user can create. Any user's program may listen on
    /// the default port.
    pub(super) is_known: bool,
}

impl Remote {
    /// By the option or `GOSSIP_AGENT`, by its control socket, or on the default port.
    pub(super) fn find(target: &Target) -> Result<Self> {
        let token = match given(target.token_file.as_ref(), "GOSSIP_TOKEN_FILE")? {
            Some(file) => Some(read_token(file.value.as_path(), &file.source)?),
            None => given(None, "GOSSIP_TOKEN")?.map(|it| parse_token(&it.text(), &it.source)).transpose()?,
        };
        if target.agent.as_ref().and_then(token_in_url).is_some() {
            return Err(Failure::usage(
                "--agent must not contain a token, because all users can see a command line; put this URL into \
                 GOSSIP_AGENT, or use --token-file",
            ));
        }
        if let Some(named) = given(target.agent.as_ref(), "GOSSIP_AGENT")? {
            return Self::at(&named.value, token);
        }
        match &found_sockets()[..] {
            [] => Ok(Self { is_known: false, ..Self::at(&DEFAULT.into(), token)? }),
            // A control socket needs no token.
            [only] => Self::at(&only.as_path().into(), None),
            several => {
                let paths = listed(several.iter().map(|path| path.display()));
                Err(Failure::usage(format!("several agents are running; choose one with --agent: {paths}")))
            }
        }
    }

    /// `text` is a path, an address, or the URL of the dashboard as `gossip dashboard` prints it.
    fn at(text: &Text, mut token: Option<String>) -> Result<Self> {
        if let (None, Some(in_url)) = (&token, token_in_url(text)) {
            token = Some(parse_token(&in_url.to_string(), "the agent's URL")?);
        }
        let whole = text.to_string();
        let place = match whole.split_once("://") {
            Some(("http", rest)) => rest.split(['/', '?']).next().unwrap_or_default(),
            Some(_) => {
                let url = whole.split('?').next().unwrap_or_default();
                let text =
                    format!("agent: {url} is not supported; use ADDR:PORT or the path of a control socket");
                return Err(Failure::usage(text));
            }
            None if whole.contains("token=") => {
                return Err(Failure::usage("agent: a URL with a token must begin with http://"));
            }
            None => &whole,
        };
        let is_socket = || fs::metadata(place).is_ok_and(|status| status.file_type().is_socket());
        let address = if place.contains('/') || place.ends_with(".sock") || is_socket() {
            Address::Socket(text.as_path().into())
        } else {
            let (host, port) =
                host_and_port(place).map_err(|flaw| Failure::usage(format!("agent: {flaw}")))?;
            if !is_valid_host(host) {
                return Err(Failure::usage(format!("agent: {place} is not a valid host name")));
            }
            Address::Network(host.to_owned(), port)
        };
        Ok(Self { address, place: place.to_owned(), token, is_known: true })
    }

    pub(super) fn is_socket(&self) -> bool {
        matches!(self.address, Address::Socket(_))
    }

    /// Whether requests stay on this machine.
    pub(super) fn is_here(&self) -> bool {
        match &self.address {
            Address::Socket(_) => true,
            Address::Network(host, _) => {
                host.parse::<IpAddr>().map_or(host == "localhost", |ip| ip.is_loopback())
            }
        }
    }

    /// The header field `Host`.
    pub(super) fn host(&self) -> String {
        match &self.address {
            Address::Socket(_) => "localhost".to_owned(),
            Address::Network(host, port) if host.contains(':') => format!("[{host}]:{port}"),
            Address::Network(host, port) => format!("{host}:{port}"),
        }
    }

    pub(super) fn connect(&self, timeout: Duration) -> io::Result<Socket> {
        let (host, port) = match &self.address {
            Address::Socket(path) => return control_socket::connect(path, timeout),
            Address::Network(host, port) => (host.as_str(), *port),
        };
        let mut result = Err(io::ErrorKind::NotFound.into());
        for address in (host, port).to_socket_addrs()? {
            result = Socket::new(Domain::for_address(address), Type::STREAM, None).and_then(|socket| {
                socket.connect_timeout(&address.into(), timeout)?;
                socket.set_tcp_nodelay(true).map(|()| socket)
            });
            if result.is_ok() {
                break;
            }
        }
        result
    }
}

fn token_in_url(text: &Text) -> Option<Text> {
    let url = text.as_str().filter(|text| text.contains("://"))?;
    Request::new(Method::GET, url, Default::default())
        .parameter("token")
        .filter(|token| !token.is_empty())
        .cloned()
}

/// The limits are those of DNS (RFC 1035, 2.3.4).
fn is_valid_host(host: &str) -> bool {
    let labels_fit =
        host.strip_suffix('.').unwrap_or(host).split('.').all(|label| (1..=63).contains(&label.len()));
    labels_fit && host.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Splits `HOST`, `HOST:PORT` or `[IPV6]:PORT`. The default is the usual port of gossip.
pub(super) fn host_and_port(text: &str) -> Result<(&str, u16), String> {
    let is_bare_ipv6 = !text.contains(']') && text.matches(':').count() > 1;
    let (host, port) = match text.rsplit_once(':').filter(|(_, port)| !is_bare_ipv6 && !port.contains(']')) {
        Some((_, port)) if port.is_empty() || !port.bytes().all(|digit| digit.is_ascii_digit()) => {
            return Err(format!(
                "endpoint {} must have a number as its port; write it like 10.0.0.1:7946",
                quoted(text)
            ));
        }
        Some((host, port)) => (host, port.parse().unwrap_or(0)),
        None => (text, Config::default().bind_port),
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    if host.is_empty() || port == 0 {
        return Err(format!("endpoint {} must have a host and a port from 1 to 65535", quoted(text)));
    }
    Ok((host, port))
}
