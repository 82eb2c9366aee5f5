//! One request and its response.

use std::cell::Cell;
use std::convert::Infallible;
use std::future::pending;
use std::net::IpAddr;
use std::panic::AssertUnwindSafe;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, LocalBoxStream};
use futures_util::{FutureExt, StreamExt};
use http_body_util::{BodyExt, Either, Full, LengthLimitError, Limited, StreamBody};
use hyper::StatusCode;
use hyper::body::{Body, Frame, Incoming};
use hyper::header::HeaderValue;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use tokio::sync::Notify;
use tokio::time::{sleep, sleep_until, timeout_at};

use super::head;
use super::messages::{Content, Handler, HttpError, HttpResult, PIECE, PLAIN_TEXT, Response, StreamKind};
use super::wire::Wire;
use crate::base::time::Instant;

/// Bytes of the request line and the header fields.
const HEAD_LIMIT: usize = 8192;
/// The time within which a whole request must arrive.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The time within which a client must read some more of a response.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Milliseconds between the checks for the reset from a closed client, which takes a round trip.
const RESET_PAUSES: [u64; 4] = [1, 10, 50, 250];

const COMMON_HEADERS: [(&str, &str); 8] = [
    ("cache-control", "no-store"),
    // Pages load scripts and styles only from this server, and cannot be framed.
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    ("referrer-policy", "no-referrer"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("permissions-policy", "camera=(), geolocation=(), microphone=()"),
];

type Frames = StreamBody<LocalBoxStream<'static, Result<Frame<Bytes>, Infallible>>>;
type Outgoing = hyper::Response<Either<Full<Bytes>, Frames>>;

struct Exchange<H> {
    wire: Rc<Wire>,
    handler: Rc<H>,
    ends: Option<(IpAddr, IpAddr)>,
    deadline: Instant,
    has_head: Cell<bool>,
    endless_stream_began: Notify,
    empty_line_wanted: Notify,
}

/// Returns when the response is written, or the client has gone.
pub(super) async fn serve<H: Handler>(wire: Rc<Wire>, handler: Rc<H>, ends: Option<(IpAddr, IpAddr)>) {
    wire.write_timeout.set(Some(WRITE_TIMEOUT));
    let (has_head, endless_stream_began, empty_line_wanted) = Default::default();
    let deadline = Instant::now() + READ_TIMEOUT;
    let exchange = Rc::new(Exchange {
        wire,
        handler,
        ends,
        deadline,
        has_head,
        endless_stream_began,
        empty_line_wanted,
    });
    let service = service_fn(|request| Rc::clone(&exchange).respond(request));
    let connection = http1::Builder::new()
        .keep_alive(false)
        // Some clients, such as nc, stop sending and still read.
        .half_close(true)
        .title_case_headers(true)
        .header_read_timeout(None)
        .max_header_size(HEAD_LIMIT)
        .max_buf_size(PIECE)
        .serve_connection(exchange.wire.for_hyper(), service);
    tokio::select! {
        _ = connection => {}
        () = exchange.head_is_late() => refuse(&exchange.wire, &too_slow()),
        () = exchange.client_goes() => {}
    }
}

/// Responds without hyper, which would first wait for the request.
pub(super) fn refuse(wire: &Wire, error: &HttpError) {
    let length = (error.text.len() + 1).to_string();
    let own = [("content-type", PLAIN_TEXT), ("content-length", &length), ("connection", "close")];
    let fields = COMMON_HEADERS
        .into_iter()
        .chain(own)
        .chain(error.header.iter().map(|(name, value)| (*name, &**value)));
    let fields: String = fields.map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    wire.send_at_once(format!("HTTP/1.1 {}\r\n{fields}\r\n{}\n", error.status, error.text).as_bytes());
}

fn too_slow() -> HttpError {
    let text = format!("the request did not arrive within {} s", READ_TIMEOUT.as_secs());
    HttpError::new(StatusCode::REQUEST_TIMEOUT, text)
}

async fn read_body(body: Incoming, limit: usize) -> HttpResult<Bytes> {
    let too_long = || {
        HttpError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!("the body is too long: the limit is {limit} bytes"),
        )
    };
    // A client that waits for `100 Continue` then need not send it.
    if body.size_hint().lower() > limit as u64 {
        return Err(too_long());
    }
    match Limited::new(body, limit).collect().await {
        Ok(collected) => Ok(collected.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(too_long()),
        Err(_) => Err(HttpError::bad_request("the body is incomplete, or one of its chunks is malformed")),
    }
}

impl<H: Handler> Exchange<H> {
    async fn respond(self: Rc<Self>, request: hyper::Request<Incoming>) -> Result<Outgoing, Infallible> {
        self.has_head.set(true);
        let Response { status, content_type, headers, content } =
            self.handle(request).await.unwrap_or_else(Response::from);
        let mut response = hyper::Response::new(match content {
            Content::Whole(body) => Either::Left(Full::new(body)),
            Content::Stream(pieces, kind) => Either::Right(self.frames(pieces, kind)),
        });
        *response.status_mut() = status;
        let common = COMMON_HEADERS.into_iter().chain([("content-type", content_type)]);
        let own =
            headers.into_iter().filter_map(|(name, value)| Some((name, HeaderValue::try_from(value).ok()?)));
        for (name, value) in common.map(|(name, value)| (name, HeaderValue::from_static(value))).chain(own) {
            response.headers_mut().insert(name, value);
        }
        Ok(response)
    }

    async fn handle(&self, request: hyper::Request<Incoming>) -> HttpResult<Response> {
        let (head, body) = request.into_parts();
        let mut request = head::checked(head)?;
        request.ends = self.ends;
        let body = timeout_at(self.deadline, read_body(body, self.handler.body_limit(&request))).await;
        request.body = body.map_err(|_| too_slow())??;
        // The panic hook has printed the cause.
        let internal =
            |_| Err(HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the agent's log"));
        AssertUnwindSafe(self.handler.handle(request)).catch_unwind().await.unwrap_or_else(internal)
    }

    fn frames(self: Rc<Self>, pieces: LocalBoxStream<'static, Bytes>, kind: StreamKind) -> Frames {
        if kind == StreamKind::Subscription {
            self.wire.write_timeout.set(None);
        }
        if kind != StreamKind::Finite {
            self.endless_stream_began.notify_one();
        }
        let frames = stream::unfold((self, pieces), async |(exchange, mut pieces)| {
            let piece = tokio::select! {
                biased;
                piece = pieces.next() => piece?,
                () = exchange.empty_line_wanted.notified() => Bytes::from_static(b"\n"),
            };
            Some((Ok(Frame::data(piece)), (exchange, pieces)))
        });
        StreamBody::new(frames.boxed_local())
    }

    async fn head_is_late(&self) {
        sleep_until(self.deadline).await;
        if self.has_head.get() {
            pending().await
        }
    }

    /// Returns once the client of an endless stream has closed its connection, even if the stream is silent.
    async fn client_goes(&self) {
        self.endless_stream_began.notified().await;
        if self.wire.input_ends().await {
            // With TCP, only a write shows whether the client still reads.
            self.empty_line_wanted.notify_one();
            for pause in RESET_PAUSES {
                sleep(Duration::from_millis(pause)).await;
                if self.wire.has_hung_up() {
                    return;
                }
            }
        }
        pending().await
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;

    use super::*;
    use crate::base::threads::runtime;
    use crate::http::messages::Request;

    /// `/silent` is a stream that sends one piece, and then nothing. Every other route has a bug.
    struct Routes;

    impl Handler for Routes {
        fn body_limit(&self, _: &Request) -> usize {
            0
        }

        async fn handle(&self, request: Request) -> HttpResult<Response> {
            assert_eq!(request.path, "/silent");
            let pieces = stream::iter([Bytes::from_static(b"first\n")]).chain(stream::pending());
            let content = Content::Stream(pieces.boxed_local(), StreamKind::Subscription);
            Ok(Response { content, ..Response::whole(PLAIN_TEXT, "") })
        }
    }

    /// The client closes the connection once it has read `awaited`. Returns what it has read, after the server has ended.
    fn get(path: &str, awaited: &'static str) -> String {
        const DEADLINE: Duration = Duration::from_secs(30);
        let (mut client, server) = UnixStream::pair().unwrap();
        client.set_read_timeout(Some(DEADLINE)).unwrap();
        write!(client, "GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        let reader = std::thread::spawn(move || {
            let (mut response, mut byte) = (String::new(), [0]);
            while !response.ends_with(awaited) {
                client.read_exact(&mut byte).unwrap();
                response.push(byte[0].into());
            }
            response
        });
        runtime().unwrap().block_on(async {
            let wire = Wire::new(OwnedFd::from(server).into()).unwrap();
            tokio::time::timeout(DEADLINE, serve(wire, Rc::new(Routes), None)).await.unwrap();
        });
        reader.join().unwrap()
    }

    #[test]
    fn a_panic_of_a_route_gives_an_error_response() {
        assert!(get("/metrics", "see the agent's log\n").starts_with("HTTP/1.1 500 "));
    }

    #[test]
    fn a_silent_stream_ends_with_its_client() {
        assert!(get("/silent", "first\n").starts_with("HTTP/1.1 200 "));
    }
}
