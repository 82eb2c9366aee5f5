//! The rules of RFC 9110 and 9112 for the head of a request that hyper leaves to its user.

use bytes::Bytes;
use hyper::header::{HOST, HeaderValue};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::{Method, StatusCode, Version};

use super::messages::{HttpError, HttpResult, Request};

const METHODS: [&str; 9] = ["GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"];
/// These header fields are ambiguous if they are repeated. hyper decides on `content-length`.
const ONCE: [&str; 4] = ["host", "authorization", "transfer-encoding", "expect"];

/// The request without its body.
pub(super) fn checked(head: Parts) -> HttpResult<Request> {
    let Parts { method, uri, version, mut headers, .. } = head;
    if let Some(name) = ONCE.iter().find(|name| headers.get_all(**name).iter().nth(1).is_some()) {
        return Err(HttpError::bad_request(format!("the header field {name} is repeated")));
    }
    match headers.get(HOST) {
        None if version != Version::HTTP_10 => {
            return Err(HttpError::bad_request("the header field host is missing"));
        }
        Some(host) if !is_host(host.as_bytes()) => {
            return Err(HttpError::bad_request("the header field host is invalid"));
        }
        _ => {}
    }
    let wrong_line = || HttpError::bad_request("the request line is not METHOD /PATH HTTP/1.1");
    if let Some(authority) = uri.authority() {
        if !matches!(uri.scheme_str(), Some("http" | "https")) || !is_host(authority.as_str().as_bytes()) {
            return Err(wrong_line());
        }
        // A whole URL, as clients send it to a proxy, overrides the header field (RFC 9112, 3.2.2).
        headers.insert(HOST, HeaderValue::from_str(authority.as_str()).map_err(|_| wrong_line())?);
    } else if !uri.path().starts_with('/') && (&method, uri.path()) != (&Method::OPTIONS, "*") {
        return Err(wrong_line());
    }
    if !METHODS.contains(&method.as_str()) {
        return Err(HttpError::new(
            StatusCode::NOT_IMPLEMENTED,
            format!("the method {method} is not supported"),
        ));
    }
    let mut request =
        Request::new(method, &format!("{}?{}", uri.path(), uri.query().unwrap_or_default()), Bytes::new());
    request.headers = headers;
    check_framing(&request, version)?;
    Ok(request)
}

/// A host and an optional port, without a user name or a password.
fn is_host(text: &[u8]) -> bool {
    let is_digits = |text: &str| text.bytes().all(|digit| digit.is_ascii_digit());
    let has_valid_port = |authority: Authority| {
        let port = authority.as_str().strip_prefix(authority.host());
        port.is_some_and(|port| port.strip_prefix(':').map_or(port.is_empty(), is_digits))
    };
    text.is_empty() || (!text.contains(&b'@') && Authority::try_from(text).is_ok_and(has_valid_port))
}

fn check_framing(request: &Request, version: Version) -> HttpResult<()> {
    let differs =
        |name, only: &str| request.header(name).is_some_and(|value| !value.eq_ignore_ascii_case(only));
    if differs("transfer-encoding", "chunked") {
        return Err(HttpError::new(
            StatusCode::NOT_IMPLEMENTED,
            "the only supported transfer coding is chunked",
        ));
    }
    if version != Version::HTTP_10 && differs("expect", "100-continue") {
        return Err(HttpError::new(
            StatusCode::EXPECTATION_FAILED,
            "the only supported expectation is 100-continue",
        ));
    }
    Ok(())
}
