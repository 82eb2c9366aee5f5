//! Requests and responses, as the routes see them.

use std::net::IpAddr;

use bytes::Bytes;
use futures_util::stream::LocalBoxStream;
use gossip_core::{CommandError, Error};
use hyper::{HeaderMap, Method, StatusCode};
use percent_encoding::percent_decode_str;
use serde::Serialize;

use crate::api::JSON;
use crate::base::failure::{Cause, Failure};
use crate::base::json::to_line;
use crate::base::text::Text;

pub(crate) const PLAIN_TEXT: &str = "text/plain; charset=utf-8";
/// The size of a stream's pieces, in bytes.
pub(crate) const PIECE: usize = 64 << 10;

pub(crate) struct Request {
    pub(crate) method: Method,
    pub(crate) path: String,
    query: Vec<(Text, Text)>,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// The client's address, and the address of this machine to which it has connected. A UNIX socket has none.
    pub(crate) ends: Option<(IpAddr, IpAddr)>,
}

impl Request {
    /// `target` is the path and the query, with their escapes.
    pub(crate) fn new(method: Method, target: &str, body: Bytes) -> Self {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let decode = |part: &str| Text(percent_decode_str(&part.replace('+', " ")).collect());
        let pairs = query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        Self {
            method,
            path: percent_decode_str(path).decode_utf8_lossy().into_owned(),
            query: pairs.map(|(name, value)| (decode(name), decode(value))).collect(),
            headers: HeaderMap::new(),
            body,
            ends: None,
        }
    }

    /// A parameter of the query. If it is repeated, the last value counts.
    pub(crate) fn parameter(&self, name: &str) -> Option<&Text> {
        self.query.iter().rfind(|(known, _)| known == name).map(|(_, value)| value)
    }

    /// A header field. It is empty if it isn't ASCII.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap_or_default())
    }

    pub(crate) fn only_reads(&self) -> bool {
        matches!(self.method, Method::GET | Method::HEAD)
    }
}

pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) content_type: &'static str,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) content: Content,
}

pub(crate) enum Content {
    Whole(Bytes),
    Stream(LocalBoxStream<'static, Bytes>, StreamKind),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StreamKind {
    Finite,
    /// It lasts until the client disconnects, or stops reading. Its clients ignore an empty line between two pieces.
    Events,
    /// Like `Events`, but it waits without a time limit while the client reads nothing.
    Subscription,
}

impl Response {
    pub(crate) fn new(content_type: &'static str, content: Content) -> Self {
        Self { status: StatusCode::OK, content_type, headers: Vec::new(), content }
    }

    pub(crate) fn whole(content_type: &'static str, body: impl Into<Bytes>) -> Self {
        Self::new(content_type, Content::Whole(body.into()))
    }

    pub(crate) fn json(value: &(impl Serialize + ?Sized)) -> Self {
        Self::whole(JSON, to_line(value))
    }

    /// The response to HEAD, if the length of the response to GET is unknown.
    pub(crate) fn without_length(content_type: &'static str) -> Self {
        Self::new(content_type, Content::Stream(Box::pin(futures_util::stream::empty()), StreamKind::Finite))
    }

    pub(crate) fn with_header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }
}

/// An error response, whose body is one line of text.
#[derive(Debug)]
pub(crate) struct HttpError {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
    pub(crate) header: Option<(&'static str, String)>,
    /// Only a command in the same process gets it.
    pub(crate) cause: Cause,
}

pub(crate) type HttpResult<T> = Result<T, HttpError>;

impl HttpError {
    pub(crate) fn new(status: StatusCode, text: impl Into<String>) -> Self {
        Self { status, text: text.into(), header: None, cause: Cause::Other }
    }

    pub(crate) fn bad_request(text: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(crate) fn forbidden(text: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, text)
    }

    pub(crate) fn not_found(text: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    /// A command has an invalid field, or has failed.
    pub(crate) fn conflict(text: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, text)
    }

    pub(crate) fn unavailable(text: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }

    /// The client may try again after so many seconds.
    pub(crate) fn busy(text: impl Into<String>, seconds: u32) -> Self {
        Self { cause: Cause::Busy, ..Self::unavailable(text) }.with_header("retry-after", seconds.to_string())
    }

    pub(crate) fn no_room(text: impl Into<String>) -> Self {
        Self { cause: Cause::NoRoom, ..Self::conflict(text) }
    }

    pub(crate) fn with_header(self, name: &'static str, value: impl Into<String>) -> Self {
        Self { header: Some((name, value.into())), ..self }
    }
}

impl From<Error> for HttpError {
    fn from(error: Error) -> Self {
        match error {
            Error::Command(CommandError::MapFull { .. }) => Self::no_room(error.to_string()),
            _ => Self::conflict(error.to_string()),
        }
    }
}

impl From<Failure> for HttpError {
    fn from(failure: Failure) -> Self {
        Self::conflict(failure.text)
    }
}

impl From<HttpError> for Response {
    fn from(error: HttpError) -> Self {
        let HttpError { status, text, header, .. } = error;
        Self { status, headers: Vec::from_iter(header), ..Self::whole(PLAIN_TEXT, text + "\n") }
    }
}

/// Responds to the requests of one socket.
pub(crate) trait Handler: 'static {
    /// The longest body of a request whose head has arrived, in bytes.
    fn body_limit(&self, request: &Request) -> usize;

    async fn handle(&self, request: Request) -> HttpResult<Response>;
}
