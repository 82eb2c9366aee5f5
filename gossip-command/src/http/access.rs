//! Who may read, and who may run commands.

use std::net::IpAddr;

use hyper::StatusCode;

use super::messages::{HttpError, HttpResult, Request};
use crate::base::text::from_base64;
use crate::config::settings::ReadAccess;
use crate::config::tokens::is_token;

const BASIC: &str = r#"Basic realm="gossip", charset="UTF-8""#;
const BEARER: &str = r#"Bearer realm="gossip""#;

/// Bytes of a body: the longest message of `gossip send` in base64, which is 64 KiB, and a member's name.
const BODY: usize = 72 << 10;
/// Bytes of a body with a value of the map, a call or a publication: 1 MiB in base64, and the other fields.
const LONG_BODY: usize = 2 << 20;
const LONG_COMMANDS: [&str; 6] = ["set", "load", "room", "request", "call", "publish"];

#[derive(Clone)]
pub(crate) struct Access {
    /// The client could open the control socket, so it may do everything.
    pub(crate) is_trusted: bool,
    pub(crate) read: ReadAccess,
    /// It allows reading and commands. Without it, there are no commands.
    pub(crate) token: Option<String>,
    /// It allows only reading.
    pub(crate) read_token: Option<String>,
    /// Whether a browser should ask its user for the token. A user cannot type a generated one.
    pub(crate) asks_for_password: bool,
    /// `gossip demo` has no option for a token.
    pub(crate) is_demo: bool,
}

/// How a request may carry a token.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Schemes {
    /// Browsers send Basic automatically, even with the requests of other sites.
    OnlyBearer,
    BearerOrBasic,
}

impl Access {
    pub(crate) const TRUSTED: Self = Self {
        is_trusted: true,
        read: ReadAccess::Token,
        token: None,
        read_token: None,
        asks_for_password: false,
        is_demo: false,
    };

    pub(crate) fn check_read(&self, request: &Request) -> HttpResult<()> {
        let has_read_token = carries(request, self.read_token.as_deref(), Schemes::BearerOrBasic);
        // Browsers cannot add a header to a link or an event stream. URLs end up in logs, so only the read token fits there.
        let in_url = request.parameter("token").filter(|token| !token.is_empty());
        let has_it_in_url =
            in_url.zip(self.read_token.as_deref()).is_some_and(|(given, own)| is_token(&given.0, own));
        if self.read == ReadAccess::Open || self.is_operator(request) || has_read_token || has_it_in_url {
            return Ok(());
        }
        let has_wrong_token = in_url.is_some() || request.headers.contains_key("authorization");
        if self.read == ReadAccess::Local {
            return check_local(request, if has_wrong_token { "the token is wrong; " } else { "" });
        }
        let text = if has_wrong_token { "the token is wrong" } else { "a token is needed" };
        Err(unauthorised(text, if self.asks_for_password && in_url.is_none() { BASIC } else { BEARER }))
    }

    pub(crate) fn check_command(&self, request: &Request) -> HttpResult<()> {
        if self.may_command(request) {
            return Ok(());
        }
        if self.token.is_none() {
            let other_way = if self.is_demo { "" } else { ", or start the agent with --token-file" };
            return Err(HttpError::forbidden(format!(
                "this agent has no token for commands, and accepts them only on its control socket; run the command \
                 as its user or as root{other_way}"
            )));
        }
        if carries(request, self.read_token.as_deref(), Schemes::OnlyBearer) {
            return Err(HttpError::forbidden("this token allows only reading"));
        }
        Err(unauthorised("the token is missing or wrong", BEARER))
    }

    fn may_command(&self, request: &Request) -> bool {
        self.is_trusted || carries(request, self.token.as_deref(), Schemes::OnlyBearer)
    }

    /// The doctor is a command, but the dashboard may authenticate with Basic, because other sites cannot forge its origin.
    pub(crate) fn check_doctor(&self, request: &Request) -> HttpResult<()> {
        if self.is_operator(request) && is_own_page(request) { Ok(()) } else { self.check_command(request) }
    }

    /// Whether the client has the control socket or the token. It may then run the doctor, and read the map's values.
    pub(crate) fn is_operator(&self, request: &Request) -> bool {
        self.is_trusted || carries(request, self.token.as_deref(), Schemes::BearerOrBasic)
    }

    pub(crate) fn body_limit(&self, request: &Request) -> usize {
        let is_long =
            request.path.strip_prefix("/control/").is_some_and(|command| LONG_COMMANDS.contains(&command));
        if is_long && self.may_command(request) { LONG_BODY } else { BODY }
    }
}

fn unauthorised(text: &str, challenge: &str) -> HttpError {
    HttpError::new(StatusCode::UNAUTHORIZED, text).with_header("www-authenticate", challenge)
}

fn carries(request: &Request, token: Option<&str>, schemes: Schemes) -> bool {
    let field = request.header("authorization").unwrap_or_default();
    let (scheme, credentials) = field.split_once(' ').unwrap_or((field, ""));
    let given = match scheme.to_ascii_lowercase().as_str() {
        "bearer" => Some(credentials.trim().as_bytes().to_vec()),
        "basic" if schemes == Schemes::BearerOrBasic => from_base64(credentials.trim())
            .and_then(|pair| Some(pair.splitn(2, |it| *it == b':').nth(1)?.to_vec())),
        _ => None,
    };
    given.zip(token).is_some_and(|(given, token)| is_token(&given, token))
}

fn check_local(request: &Request, prefix: &str) -> HttpResult<()> {
    let host = host_of(request);
    let ip = host.split('%').next().and_then(|text| text.parse::<IpAddr>().ok()).map(|ip| ip.to_canonical());
    // In a URL, the wildcard addresses mean this machine too.
    let is_own_name = host == "localhost" || ip.is_some_and(|ip| ip.is_loopback() || ip.is_unspecified());
    // The machine's other addresses don't count, because a container's port forwarder may connect from them. A sidecar
    // proxy connects from loopback, but to the pod's address, or with that address as the host.
    let is_local = request.ends.is_some_and(|(peer, local)| peer.is_loopback() && local.is_loopback());
    if !is_local || (!is_own_name && ip.is_some()) {
        let text = "reading without a token is allowed only through loopback; see gossip agent --http";
        return Err(HttpError::forbidden(format!("{prefix}{text}")));
    }
    // This prevents DNS rebinding.
    if !is_own_name {
        let text = format!("{prefix}use a loopback address or localhost in the URL");
        return Err(HttpError::new(StatusCode::MISDIRECTED_REQUEST, text));
    }
    Ok(())
}

/// The name or IP address in the field `Host`.
fn host_of(request: &Request) -> String {
    let field = request.header("host").unwrap_or_default();
    let host = match field.strip_prefix('[') {
        Some(rest) => rest.split(']').next(),
        None => field.split(':').next(),
    };
    host.unwrap_or_default().trim_end_matches('.').to_ascii_lowercase()
}

/// Fails if a browser sends the request for a page of another site, unless a user follows a link.
///
/// Such a page cannot read the response, but it could use up the connections. Browsers send `Sec-Fetch-Site` only to
/// loopback and over TLS (<https://www.w3.org/TR/fetch-metadata/>). Elsewhere, `Origin` identifies the requests of scripts.
pub(crate) fn refuse_other_sites(request: &Request) -> HttpResult<()> {
    let is_foreign = match request.header("sec-fetch-site") {
        Some(site) => !matches!(site, "same-origin" | "none"),
        None => request.only_reads() && request.headers.contains_key("origin") && !is_own_page(request),
    };
    let is_link = request.header("sec-fetch-dest") == Some("document") && request.path != "/events";
    if is_foreign && !is_link {
        return Err(HttpError::forbidden("requests from pages of other sites are not allowed"));
    }
    Ok(())
}

/// Whether the request's `Origin` is this server.
fn is_own_page(request: &Request) -> bool {
    let origin = request.header("origin").and_then(|origin| origin.split_once("://"));
    origin.is_some_and(|(_, host)| host.eq_ignore_ascii_case(request.header("host").unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use hyper::Method;

    use super::*;

    #[test]
    fn a_host_may_be_a_mapped_loopback_address() {
        let status = |peer: &str, host: &str| {
            let mut request = Request::new(Method::GET, "/metrics", bytes::Bytes::new());
            request.headers.insert("host", host.parse().unwrap());
            request.ends = Some((peer.parse().unwrap(), [127, 0, 0, 1].into()));
            check_local(&request, "").err().map(|error| error.status)
        };

        assert_eq!(status("127.0.0.1", "[::ffff:127.0.0.1]:7946"), None);
        assert_eq!(status("127.0.0.1", "[::ffff:203.0.113.5]:7946"), Some(StatusCode::FORBIDDEN));
        assert_eq!(status("203.0.113.5", "127.0.0.1:7946"), Some(StatusCode::FORBIDDEN));
    }
}
