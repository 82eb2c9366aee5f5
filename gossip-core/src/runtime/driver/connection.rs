//! The task of one TCP connection of a pool.
//!
//! It opens a connection or gets an accepted one, moves bytes between the socket and its `Exchange`, and reports to the
//! driver. If the connection becomes a link, the task passes its socket to the driver, and ends.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::net::{Shutdown, SocketAddr};
use std::ops::ControlFlow::{self, Break, Continue};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;

use socket2::SockRef;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::{block_in_place, yield_now};
use tokio::time::sleep;
use tracing::info;

use crate::base::time::Time;
use crate::net::bind::{set_reset_on_close, set_stream_options};
use crate::net::tcp::backlog::{is_at_limit, shed_enough, shed_surplus};
use crate::net::tcp::dial::connect;
use crate::pool::exchange::{ExchangeError, ExchangeInput, ExchangeNews, RefusalNews};
use crate::runtime::config::Config;
use crate::runtime::driver::deadline::Deadline;
use crate::runtime::driver::first_request::FirstRequest;
use crate::runtime::driver::input::Input;
use crate::runtime::driver::link_socket::NewLink;
use crate::runtime::driver::reporting::{ReportingExchange, broken};
use crate::runtime::driver::writing::{WRITE_MAX, poll_write, try_write};
use crate::runtime::node::resources::PoolResources;
use crate::wire::link::WriteBuffer;

/// After this much work, a task yields to others.
pub(crate) const LONG_TURN: Duration = Duration::from_micros(500);

/// The read buffer starts small and grows while reads fill it.
const CHUNK: usize = 1024;
const CHUNK_MAX: usize = 64 * 1024;

/// Processing this many bytes at once would delay other tasks.
const BLOCKING_BYTES: usize = 64 * 1024;

/// The bounds of the wait for a reset after a FIN, which is otherwise two round trips.
const RESET_WITHIN: [Duration; 2] = [Duration::from_millis(2), Duration::from_millis(100)];

/// The state of the task that runs one exchange.
pub(super) struct ConnectionTask {
    reporting: ReportingExchange,
    request: FirstRequest,
    /// `None` for an accepted connection.
    dialled: Option<SocketAddr>,
    deadline: Deadline,
    /// Closed when the driver ends the exchange. Boxed, because the channel allocates 32 slots at once.
    instructions: UnboundedReceiver<Box<ExchangeInput>>,
    resources: Arc<PoolResources>,
}

enum SocketEvent {
    Instruction(Box<ExchangeInput>),
    Released,
    Read(io::Result<usize>),
    Written(io::Result<usize>),
    Timeout,
}

/// The socket of a task, and its read and write buffers.
struct OpenSocket {
    stream: TcpStream,
    opened: Time,
    /// How long connecting took; zero for an accepted connection.
    rtt: Duration,
    chunk: Vec<u8>,
    unwritten: WriteBuffer,
    /// The source of events that is polled first. The sources take turns, so that none starves.
    next_source: usize,
    at_eof: bool,
    resets_on_close: bool,
    is_watch: bool,
    /// Time spent on received bytes since other tasks had a turn.
    worked: Duration,
}

/// Makes the close of a watch a reset, however its task ends, but not if the process does. The peer would interpret a FIN
/// as the end of this process.
struct WatchGuard<'a> {
    socket: &'a mut OpenSocket,
    resources: Arc<PoolResources>,
}

impl Drop for WatchGuard<'_> {
    fn drop(&mut self) {
        if self.socket.is_watch && !self.resources.is_abandoned.load(Relaxed) {
            let _ = set_reset_on_close(&self.socket.stream, true);
        }
    }
}

/// Why a task is done with its socket.
enum SocketEnd {
    Over,
    /// The connection has become a link, with these bytes still to write.
    Link(TcpStream, WriteBuffer),
    /// The request must be repeated on a new connection.
    Repeat,
}

impl ConnectionTask {
    pub(super) fn new(
        reporting: ReportingExchange,
        request: FirstRequest,
        instructions: UnboundedReceiver<Box<ExchangeInput>>,
        resources: Arc<PoolResources>,
    ) -> Self {
        let deadline = Deadline::new(resources.clock);
        Self { reporting, request, dialled: None, deadline, instructions, resources }
    }

    pub(super) async fn connect(mut self, to: SocketAddr) {
        self.dialled = Some(to);
        let mut is_large = self.reporting.exchange.encoded_len() >= BLOCKING_BYTES;
        while let Some((stream, rtt)) = self.try_connect(to).await {
            let now = self.resources.clock.now();
            run_blocking(&self.resources.blocking_permits, self.reporting.exchange.encoded_len(), || {
                self.reporting.exchange.handle_connected(now)
            })
            .await;
            // Nothing has been written yet, so the encoded request can move to a new connection.
            if std::mem::take(&mut is_large) && is_stale(&stream, self.resources.clock.now().since(now)) {
                continue;
            }
            match self.run(stream, rtt).await {
                SocketEnd::Over => return,
                SocketEnd::Link(stream, unwritten) => return self.pass_to_driver(stream, unwritten),
                SocketEnd::Repeat => {}
            }
            self.resources.scope.enter(|| {
                info!(
                    %to,
                    hint = "look for packet loss, or raise sniff_timeout there",
                    "retrying a gossip connection whose first bytes may have arrived too late"
                );
            });
        }
    }

    pub(super) async fn serve(mut self, stream: TcpStream) {
        if let SocketEnd::Link(stream, unwritten) = self.run(stream, Duration::ZERO).await {
            self.pass_to_driver(stream, unwritten);
        }
    }

    fn pass_to_driver(self, stream: TcpStream, unwritten: WriteBuffer) {
        let new = NewLink { reporting: self.reporting, stream, unwritten, instructions: self.instructions };
        let _ = self.resources.inputs.send(Input::NewLink(Box::new(new)));
    }

    /// A connection to `to`, and the time that it took; `None` once the exchange is over.
    async fn try_connect(&mut self, to: SocketAddr) -> Option<(TcpStream, Duration)> {
        let begun = self.resources.clock.now();
        let connected = {
            let mut connecting = pin!(async {
                match connect(to).await {
                    Err(error) if is_at_limit(&error) => _ = shed_enough(),
                    connected => return connected,
                }
                connect(to).await
            });
            loop {
                tokio::select! {
                    connected = &mut connecting => break connected,
                    () = self.deadline.wait(self.reporting.exchange.poll_timeout()) => {
                        self.reporting.exchange.handle_timeout(self.resources.clock.now());
                        if self.reporting.exchange.is_over() {
                            self.report();
                            return None;
                        }
                    }
                    // No instruction comes before the connection is open, so the channel was closed.
                    _ = self.instructions.recv() => return None,
                }
            }
        };
        let now = self.resources.clock.now();
        match connected {
            Ok(stream) => {
                shed_surplus();
                // A failure only costs time, and the exchange has a deadline.
                let _ = set_stream_options(&stream);
                self.reporting.exchange.set_source_port(|| stream.local_addr().map_or(0, |addr| addr.port()));
                self.reporting.exchange.set_round_trip(|| gossip_os::round_trip(&stream));
                self.reporting
                    .exchange
                    .set_segment_size(|| SockRef::from(&stream).tcp_mss().ok()?.try_into().ok());
                Some((stream, now.since(begun)))
            }
            Err(error) => {
                self.reporting.exchange.handle_failure(now, ExchangeError::Connect(broken(&error)));
                self.report();
                None
            }
        }
    }

    /// Runs the exchange on `stream`, which took `rtt` to connect.
    async fn run(&mut self, stream: TcpStream, rtt: Duration) -> SocketEnd {
        let mut socket = OpenSocket {
            stream,
            opened: self.resources.clock.now(),
            rtt,
            chunk: vec![0; CHUNK],
            unwritten: WriteBuffer::default(),
            next_source: 0,
            at_eof: false,
            resets_on_close: false,
            is_watch: false,
            worked: Duration::ZERO,
        };
        socket.unwritten.share(self.request.repeated());
        if socket.unwritten.is_empty()
            && let Some(first) = self.reporting.exchange.poll_write()
        {
            self.request.begin(&first);
            socket.unwritten.share(first);
        }
        let guard = WatchGuard { socket: &mut socket, resources: Arc::clone(&self.resources) };
        let end = self.exchange_bytes(guard.socket).await;
        drop(guard);
        let Some(end) = end else { return SocketEnd::Link(socket.stream, socket.unwritten) };
        if matches!(end, SocketEnd::Over) && !socket.resets_on_close && !socket.is_watch {
            // Closing is not enough: a forked child may hold the connection open.
            let _ = SockRef::from(&socket.stream).shutdown(Shutdown::Both);
        }
        end
    }

    /// Returns `None` when the connection has become a link.
    async fn exchange_bytes(&mut self, socket: &mut OpenSocket) -> Option<SocketEnd> {
        loop {
            socket.is_watch = self.reporting.exchange.is_watch();
            if socket.resets_on_close != self.reporting.exchange.ends_by_reset() {
                socket.resets_on_close = !socket.resets_on_close;
                let _ = set_reset_on_close(&socket.stream, socket.resets_on_close);
            }
            self.report();
            if self.reporting.exchange.is_over() {
                return Some(SocketEnd::Over);
            }
            if self.reporting.exchange.is_link() {
                return None;
            }
            self.refill(socket);
            socket.unwritten.trim();
            let event = poll_fn(|cx| self.poll_event(cx, socket)).await;
            if let Break(end) = self.handle(socket, event).await {
                return Some(end);
            }
        }
    }

    /// Fetches the next bytes to write, if the earlier ones are written.
    fn refill(&mut self, socket: &mut OpenSocket) {
        if socket.unwritten.is_empty() {
            self.reporting.exchange.poll_write_into(&mut socket.unwritten, WRITE_MAX);
        }
    }

    fn poll_event(&mut self, cx: &mut Context<'_>, socket: &mut OpenSocket) -> Poll<SocketEvent> {
        const SOURCES: usize = 4;
        let OpenSocket { stream, chunk, unwritten, at_eof, next_source, .. } = socket;
        for _ in 0..SOURCES {
            let event = match std::mem::replace(next_source, (*next_source + 1) % SOURCES) {
                0 => (self.instructions.poll_recv(cx))
                    .map(|input| input.map_or(SocketEvent::Released, SocketEvent::Instruction)),
                1 if !unwritten.is_empty() => poll_write(cx, stream, unwritten).map(SocketEvent::Written),
                2 if !*at_eof => pin!(stream.read(chunk)).poll(cx).map(SocketEvent::Read),
                3 => self
                    .deadline
                    .poll_wait(cx, self.reporting.exchange.poll_timeout())
                    .map(|()| SocketEvent::Timeout),
                _ => Poll::Pending,
            };
            if event.is_ready() {
                return event;
            }
        }
        Poll::Pending
    }

    async fn handle(&mut self, socket: &mut OpenSocket, event: SocketEvent) -> ControlFlow<SocketEnd> {
        let now = self.resources.clock.now();
        let is_ended = matches!(event, SocketEvent::Read(Ok(0) | Err(_)) | SocketEvent::Written(Err(_)));
        if is_ended && self.reporting.exchange.may_ask_again() {
            self.repeat_if_late(socket, now)?;
        }
        match event {
            SocketEvent::Instruction(input) => {
                let is_urgent = matches!(*input, ExchangeInput::Verdict { .. } | ExchangeInput::Link(_));
                run_blocking(&self.resources.blocking_permits, input.encoded_len(), || {
                    self.reporting.exchange.handle_input(now, *input)
                })
                .await;
                if is_urgent && socket.unwritten.is_empty() {
                    self.write_at_once(socket, now);
                }
            }
            SocketEvent::Released => {
                self.reporting.is_reported = true;
                return Break(SocketEnd::Over);
            }
            SocketEvent::Written(Ok(count)) => self.on_written(socket, now, count),
            SocketEvent::Read(Ok(0)) => self.on_eof(socket, now).await,
            SocketEvent::Read(Ok(count)) => self.on_read(socket, now, count).await?,
            SocketEvent::Written(Err(error)) | SocketEvent::Read(Err(error)) => {
                self.reporting.exchange.handle_failure(now, ExchangeError::Reset(broken(&error)));
            }
            SocketEvent::Timeout => self.reporting.exchange.handle_timeout(now),
        }
        Continue(())
    }

    /// Writes a verdict or a welcome at once. The driver may end the exchange next, and the sender would then not learn
    /// that its message was accepted.
    fn write_at_once(&mut self, socket: &mut OpenSocket, now: Time) {
        self.refill(socket);
        if !socket.unwritten.is_empty()
            && let Ok(count) = try_write(&socket.stream, &socket.unwritten)
        {
            self.on_written(socket, now, count);
        }
    }

    fn on_written(&mut self, socket: &mut OpenSocket, now: Time, count: usize) {
        socket.unwritten.advance(count);
        if !socket.unwritten.is_empty() {
            return self.reporting.exchange.handle_partly_written(now, socket.unwritten.len());
        }
        self.refill(socket);
        if socket.unwritten.is_empty() {
            self.reporting.exchange.handle_written(now);
        }
    }

    async fn on_eof(&mut self, socket: &mut OpenSocket, now: Time) {
        socket.at_eof = true;
        // A peer that closed before this node's bytes arrived sends a reset after its FIN. That is not a delivery.
        if self.reporting.exchange.ends_well_by_eof() {
            sleep((2 * socket.rtt).clamp(RESET_WITHIN[0], RESET_WITHIN[1])).await;
        }
        match socket.stream.take_error() {
            Ok(None) => self.reporting.exchange.handle_eof(now),
            Ok(Some(error)) | Err(error) => {
                self.reporting.exchange.handle_failure(now, ExchangeError::Reset(broken(&error)));
            }
        }
    }

    async fn on_read(&mut self, socket: &mut OpenSocket, now: Time, count: usize) -> ControlFlow<SocketEnd> {
        let bytes = socket.chunk.get(..count).unwrap_or_default();
        if let Some(answer) = self.request.foreign(bytes) {
            self.repeat_if_late(socket, now)?;
            self.reporting.exchange.handle_failure(now, ExchangeError::Foreign(answer));
            return Continue(());
        }
        self.request = FirstRequest::Settled;
        run_blocking(&self.resources.blocking_permits, self.reporting.exchange.decoded_len(bytes), || {
            self.reporting.exchange.handle_bytes(now, bytes)
        })
        .await;
        if count == socket.chunk.len() && count < CHUNK_MAX {
            socket.chunk = vec![0; 4 * count];
        }
        self.share_thread(socket, now).await;
        Continue(())
    }

    /// Yields if the task has worked for long. Its latest step began at `begun`.
    async fn share_thread(&mut self, socket: &mut OpenSocket, begun: Time) {
        socket.worked += self.resources.clock.now().since(begun);
        if socket.worked >= LONG_TURN {
            // A task that was woken on this thread cannot move to another one.
            socket.worked = Duration::ZERO;
            self.report();
            yield_now().await;
        }
    }

    fn repeat_if_late(&mut self, socket: &OpenSocket, now: Time) -> ControlFlow<SocketEnd> {
        let is_late = self.request.may_be_late(now.since(socket.opened), socket.rtt);
        if is_late && self.request.repeat() { Break(SocketEnd::Repeat) } else { Continue(()) }
    }

    fn report(&mut self) {
        while let Some(news) = self.reporting.exchange.poll_news() {
            if let Some(to) = self.dialled {
                self.compare_with_other_pools(to, &news);
            }
            self.reporting.send_news(news);
        }
    }

    fn compare_with_other_pools(&mut self, to: SocketAddr, news: &ExchangeNews) {
        let (met, pool) = (&self.resources.port.met_nodes, self.resources.id);
        match news {
            ExchangeNews::RemoteState(state) => met.add(to, pool, state.join),
            ExchangeNews::Failed(ExchangeError::OtherPool) if met.has_other_pool(to, pool) => {
                self.reporting.send_news(ExchangeNews::Refusal(RefusalNews::SharesOtherPool));
            }
            _ => {}
        }
    }
}

/// Runs a step that handles `bytes` bytes. During a long one, other tasks move to another thread so that acks are not
/// delayed. `blocking_permits` limits long steps, because each may unpack 40 MB.
async fn run_blocking(blocking_permits: &Semaphore, bytes: usize, step: impl FnOnce()) {
    if bytes < BLOCKING_BYTES {
        return step();
    }
    // The semaphore is never closed, so this can't fail.
    let turn = blocking_permits.acquire().await;
    block_in_place(step);
    drop(turn);
    // If the node has shut down meanwhile, this task must stop here: the timers of an ended runtime panic.
    yield_now().await;
}

/// Whether the peer has probably stopped waiting for the first bytes, which took `encoding` to prepare.
fn is_stale(stream: &TcpStream, encoding: Duration) -> bool {
    let peeked = SockRef::from(stream).peek(&mut [MaybeUninit::uninit()]);
    let has_reacted = !peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
    // A port with a native listener passes the connection to that listener, which this side can't observe.
    has_reacted || encoding >= Config::default().sniff_timeout
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::sync::atomic::Ordering::SeqCst;
    use std::thread::{sleep, yield_now};

    use super::*;
    use crate::runtime::clock::Clock;

    /// The largest number of concurrent steps when eight are started together. Each step runs until that number has
    /// reached `wanted`, and a little longer.
    fn at_a_time(bytes: usize, admitted: usize, wanted: usize) -> usize {
        const STEPS: usize = 8;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(STEPS).build().unwrap();
        let blocking_permits = Arc::new(Semaphore::new(admitted));
        let clock = Clock::start();
        let running = Arc::new(AtomicUsize::new(0));
        let most = Arc::new(AtomicUsize::new(0));
        let tasks: Vec<_> = (0..STEPS)
            .map(|_| {
                let blocking_permits = Arc::clone(&blocking_permits);
                let running = Arc::clone(&running);
                let most = Arc::clone(&most);
                runtime.spawn(async move {
                    run_blocking(&blocking_permits, bytes, || {
                        most.fetch_max(running.fetch_add(1, SeqCst) + 1, SeqCst);
                        let deadline = clock.now() + Duration::from_secs(10);
                        while most.load(SeqCst) < wanted && clock.now() < deadline {
                            yield_now();
                        }
                        sleep(Duration::from_millis(10));
                        running.fetch_sub(1, SeqCst);
                    })
                    .await;
                })
            })
            .collect();
        for task in tasks {
            runtime.block_on(task).unwrap();
        }
        most.load(SeqCst)
    }

    #[tokio::test]
    async fn a_connection_is_stale_once_the_peer_has_closed_it_or_encoding_took_long() {
        let peer = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = connect(peer.local_addr().unwrap()).await.unwrap();
        assert!(!is_stale(&stream, Duration::from_secs(1)) && is_stale(&stream, Duration::from_secs(3)));

        drop(peer.accept().unwrap());
        stream.readable().await.unwrap();

        assert!(is_stale(&stream, Duration::ZERO));
    }

    #[test]
    fn the_number_of_concurrent_long_steps_is_limited() {
        assert!(at_a_time(BLOCKING_BYTES - 1, 2, 3) > 2, "short steps need no admission");
        for admitted in [1, 2, 3] {
            assert_eq!(at_a_time(BLOCKING_BYTES, admitted, admitted), admitted);
        }
    }
}
