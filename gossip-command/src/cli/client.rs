//! Talks to an agent: over its control socket, over HTTP on its gossip port, or by calling the routes of this process.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use gossip_core::Pool;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper::{Method, StatusCode};
use percent_encoding::percent_encode;
use serde::de::DeserializeOwned;
use tokio::runtime::LocalRuntime;
use tokio::time::timeout;

use super::address::Remote;
use super::arguments::Target;
use super::response::{Body, Pieces, incomplete};
use crate::api::members::Snapshot;
use crate::api::{NO_COMMAND, NO_ROUTE, NO_SUBJECT};
use crate::base::failure::{Cause, FAILED, Failure, REFUSED, Result, reason};
use crate::base::json::{Object, to_text};
use crate::base::text::{Text, escaped, quoted};
use crate::base::threads;
use crate::http::access::Access;
use crate::http::messages::{Content, Handler, Request};
use crate::http::wire::Wire;
use crate::routes::entrance::Entrance;
use crate::routes::shared::{IN_QUERY, Routes};

pub(super) const TIMEOUT: Duration = Duration::from_secs(20);
/// After so much silence, a stream counts as broken. The agent sends an event or an empty line every second.
pub(super) const QUIET: Duration = Duration::from_secs(15);

pub(super) struct Agent {
    way: Way,
    runtime: LocalRuntime,
    /// What errors call it.
    title: String,
}

enum Way {
    Remote(Remote),
    Own(Entrance, Pool),
}

struct Reply {
    status: StatusCode,
    content_type: String,
    cause: Cause,
    pieces: Pieces,
}

impl Agent {
    pub(super) fn find(target: &Target) -> Result<Self> {
        let remote = Remote::find(target)?;
        Ok(Self {
            title: format!("the agent at {}", remote.place),
            way: Way::Remote(remote),
            runtime: threads::runtime()?,
        })
    }

    /// The routes of a node in this process, so that each command works in the same way without an agent.
    pub(super) fn own(app: &str, routes: Rc<Routes>, pool: Pool) -> Result<Self> {
        let way = Way::Own(Entrance { routes, access: Access::TRUSTED }, pool);
        Ok(Self { title: format!("the node for {}", quoted(app)), way, runtime: threads::runtime()? })
    }

    pub(super) fn title(&self) -> &str {
        &self.title
    }

    pub(super) fn remote(&self) -> Option<&Remote> {
        if let Way::Remote(remote) = &self.way { Some(remote) } else { None }
    }

    /// The pool that this process has joined, with `--app`.
    pub(super) fn own_pool(&self) -> Option<&Pool> {
        if let Way::Own(_, pool) = &self.way { Some(pool) } else { None }
    }

    pub(super) fn snapshot(&self) -> Result<Snapshot> {
        self.get_json("/members.json", TIMEOUT)
    }

    pub(super) fn get_json<T: DeserializeOwned>(&self, target: &str, timeout: Duration) -> Result<T> {
        self.parse(&self.whole(self.get(target, None, timeout)?)?)
    }

    /// It fails if the response has another `content_type`.
    pub(super) fn get(
        &self,
        target: &str,
        content_type: Option<&str>,
        timeout: Duration,
    ) -> Result<Body<'_>> {
        self.request(Method::GET, target, Bytes::new(), content_type, timeout)
    }

    pub(super) fn command(&self, command: &str, fields: &Object) -> Result<Object> {
        self.slow_command(command, fields, Duration::ZERO)
    }

    /// A command that may take `extra_time` beyond the usual timeout.
    pub(super) fn slow_command(
        &self,
        command: &str,
        fields: &Object,
        extra_time: Duration,
    ) -> Result<Object> {
        let answer: Object =
            self.parse(&self.whole(self.post(command, fields, None, TIMEOUT + extra_time)?)?)?;
        let required = match command {
            "leave" => "leaving",
            "dashboard" => "url",
            _ => "pool",
        };
        if answer.has(required) { Ok(answer) } else { Err(self.not_an_agent()) }
    }

    pub(super) fn post(
        &self,
        command: &str,
        fields: &Object,
        content_type: Option<&str>,
        timeout: Duration,
    ) -> Result<Body<'_>> {
        self.request(
            Method::POST,
            &format!("/control/{command}"),
            to_text(fields).into(),
            content_type,
            timeout,
        )
    }

    pub(super) fn whole(&self, body: Body<'_>) -> Result<Vec<u8>> {
        body.read_all().map_err(|error| self.lost(&reason(&error)))
    }

    /// The agent writes ASCII. A program that shares its gossip port may respond with anything else.
    pub(super) fn parse<T: DeserializeOwned>(&self, json: &[u8]) -> Result<T> {
        json.is_ascii()
            .then(|| serde_json::from_slice(json).ok())
            .flatten()
            .ok_or_else(|| self.not_an_agent())
    }

    pub(super) fn lost(&self, why: &str) -> Failure {
        Failure::unreachable(format!("the connection to {} was lost: {why}", self.title))
    }

    pub(super) fn not_an_agent(&self) -> Failure {
        let place = self.remote().map_or("this process", |remote| &remote.place);
        Failure::unreachable(format!("the server at {place} is not a gossip agent; use --app for workers"))
    }

    fn request(
        &self,
        method: Method,
        target: &str,
        body: Bytes,
        content_type: Option<&str>,
        limit: Duration,
    ) -> Result<Body<'_>> {
        let reply = match &self.way {
            Way::Own(entrance, _) => {
                let request = Request::new(method, target, body);
                let reply = self.runtime.block_on(async { timeout(limit, call(entrance, request)).await });
                let seconds = limit.as_secs_f64();
                reply.map_err(|_| {
                    Failure::unreachable(format!("{} did not answer within {seconds} s", self.title))
                })?
            }
            Way::Remote(remote) => {
                let sent = self
                    .runtime
                    .block_on(async { timeout(limit, send(remote, method, target, body, limit)).await });
                sent.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
                    .map_err(|error| no_answer(remote, &error))?
            }
        };
        let body = Body::new(&self.runtime, reply.pieces, limit);
        if reply.status != StatusCode::OK {
            return Err(self.refusal(reply.status, reply.cause, &self.whole(body)?));
        }
        let actual = reply.content_type.split(';').next().unwrap_or_default();
        if content_type.is_some_and(|wanted| !actual.trim().eq_ignore_ascii_case(wanted)) {
            return Err(self.not_an_agent());
        }
        Ok(body)
    }

    fn refusal(&self, status: StatusCode, cause: Cause, body: &[u8]) -> Failure {
        let text = Some(escaped(body.trim_ascii())).filter(|text| !text.is_empty());
        let text = text.unwrap_or_else(|| status.canonical_reason().unwrap_or_default().to_owned());
        let title = &self.title;
        if status == StatusCode::NOT_FOUND && (text.starts_with(NO_ROUTE) || text.starts_with(NO_COMMAND)) {
            return Failure::failed(format!("{title} is too old for this command; it says: {text}"));
        }
        let hint = match self.remote() {
            Some(remote) if status == StatusCode::UNAUTHORIZED => format!("; {}", how_to_give_token(remote)),
            // A worker that serves its application's pages may have the default port.
            Some(remote) if !remote.is_known && !matches!(status.as_u16(), 403 | 409 | 503) => {
                "; if that is a worker of your application, use --app".to_owned()
            }
            _ => String::new(),
        };
        let exit = if matches!(status.as_u16(), 401 | 403 | 421) { REFUSED } else { FAILED };
        let cause = if text == NO_SUBJECT { Cause::NoSubject } else { cause };
        Failure::new(exit, format!("{title} says: {text}{hint}")).because(cause)
    }
}

/// A path with a query. The parameters without a value are left out.
pub(super) fn with_query(path: &str, parameters: &[(&str, Option<Text>)]) -> String {
    let encode = |(name, value): &(&str, Option<Text>)| {
        Some(format!("{name}={}", percent_encode(&value.as_ref()?.0, IN_QUERY)))
    };
    format!("{path}?{}", parameters.iter().filter_map(encode).collect::<Vec<_>>().join("&"))
}

async fn call(entrance: &Entrance, request: Request) -> Reply {
    let (cause, response) = match entrance.handle(request).await {
        Ok(response) => (Cause::Other, response),
        Err(error) => (error.cause, error.into()),
    };
    let pieces = match response.content {
        Content::Whole(body) => stream::iter([Ok(body)]).boxed_local(),
        Content::Stream(pieces, _) => pieces.map(Ok).boxed_local(),
    };
    Reply { status: response.status, content_type: response.content_type.to_owned(), cause, pieces }
}

async fn send(
    remote: &Remote,
    method: Method,
    target: &str,
    body: Bytes,
    limit: Duration,
) -> io::Result<Reply> {
    let mut request = hyper::Request::builder().method(method).uri(target).header("host", remote.host());
    if let Some(token) = remote.token.as_ref().filter(|_| remote.is_known) {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    let request = request.body(Full::new(body)).map_err(io::Error::other)?;
    let wire = Wire::new(remote.connect(limit)?)?;
    let (mut sender, connection) = http1::Builder::new()
        .title_case_headers(true)
        .handshake(wire.for_hyper())
        .await
        .map_err(as_io_error)?;
    tokio::task::spawn_local(connection);
    let (head, body) = sender.send_request(request).await.map_err(as_io_error)?.into_parts();
    let is_busy = head.status == StatusCode::SERVICE_UNAVAILABLE && head.headers.contains_key("retry-after");
    let content_type = head.headers.get("content-type").and_then(|value| value.to_str().ok());
    Ok(Reply {
        status: head.status,
        content_type: content_type.unwrap_or_default().to_owned(),
        cause: if is_busy { Cause::Busy } else { Cause::Other },
        pieces: body.into_data_stream().map_err(as_io_error).boxed_local(),
    })
}

fn as_io_error(error: hyper::Error) -> io::Error {
    let cause = std::error::Error::source(&error).and_then(|cause| cause.downcast_ref::<io::Error>());
    match cause.map(|cause| (cause.raw_os_error(), cause.kind())) {
        Some((Some(number), _)) => io::Error::from_raw_os_error(number),
        Some((None, io::ErrorKind::UnexpectedEof)) => incomplete(),
        _ => io::Error::other(error.to_string()),
    }
}

fn no_answer(remote: &Remote, error: &io::Error) -> Failure {
    let hint = match error.kind() {
        io::ErrorKind::PermissionDenied if remote.is_socket() => {
            "run the command as the agent's user or as root"
        }
        io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock if remote.is_known => {
            "check that it is running and reachable"
        }
        _ => "start it, use --app for workers, or give the agent's address with --agent",
    };
    Failure::unreachable(format!("no agent answers at {}: {}; {hint}", remote.place, reason(error)))
}

fn how_to_give_token(remote: &Remote) -> String {
    let how = "give it with --token-file or GOSSIP_TOKEN";
    let confirm = format!("add --agent {} to confirm that this is your agent", remote.place);
    match (remote.is_known, &remote.token) {
        (true, Some(_)) => "the token that you have given is not one of this agent's".to_owned(),
        (true, None) => how.to_owned(),
        (false, Some(_)) => format!("your token was not sent; {confirm}"),
        (false, None) => {
            format!(
                "no control socket was found, so run the command as the agent's user or as root, or {how}, and {confirm}"
            )
        }
    }
}
