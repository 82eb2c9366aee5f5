//! Connections for the application's tasks.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use tokio::net::TcpStream;
use tokio::runtime::Handle;

use crate::base::config_error::ConfigError;
use crate::mux::listener::ListenerName;
use crate::net::error::NetError;
use crate::net::forward::forward;
use crate::net::tcp::listener::{Connections, Listener};
use crate::net::wait::queue::QueueStats;

/// A [`Listener`] for async programs. Clones are the same listener. It is also a [`Stream`] of connections, which ends
/// when the listener is closed.
///
/// ```
/// # use gossip_core::{Config, Gossip, dial_async};
/// # use std::time::Duration;
/// use tokio::io::{AsyncReadExt, AsyncWriteExt};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let config = Config { name: "a".into(), bind_addr: vec![[127, 0, 0, 1].into()], bind_port: 0, ..Config::default() };
/// # let node = Gossip::new(config)?;
/// let listener = node.listen(0x0101)?.to_async();
/// node.start()?;
/// let mut client = dial_async(&node.local_addr().to_string(), Some(0x0101), Duration::from_secs(30)).await?;
/// client.write_all(b"hello").await?;
///
/// let (mut server, _peer) = listener.accept().await?;
/// let mut bytes = [0; 5];
/// server.read_exact(&mut bytes).await?;
/// assert_eq!(&bytes, b"hello");
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct AsyncListener {
    listener: Listener,
    /// The stream's place in the queue.
    connections: Connections,
}

impl Listener {
    /// The same listener for async programs.
    pub fn to_async(&self) -> AsyncListener {
        AsyncListener { listener: self.clone(), connections: self.connections() }
    }
}

impl AsyncListener {
    /// Waits for a connection and registers it with the caller's tokio runtime, which must have I/O enabled. It is
    /// cancel-safe.
    ///
    /// [`NetError::Closed`] once the listener is closed, [`NetError::Register`] outside of tokio: use
    /// [`accept_std`](Self::accept_std) there.
    pub async fn accept(&self) -> Result<(TcpStream, SocketAddr), NetError> {
        let mut connections = self.listener.connections();
        poll_fn(|cx| poll_accept(&self.listener, &mut connections, cx)).await
    }

    /// The next connection as a non-blocking socket of the standard library, for programs that use another runtime
    /// than tokio.
    pub async fn accept_std(&self) -> Result<(std::net::TcpStream, SocketAddr), NetError> {
        let mut connections = self.listener.connections();
        poll_fn(|cx| self.listener.poll_accept(&mut connections, cx, Ok)).await
    }

    /// The same listener with blocking functions.
    pub fn as_blocking(&self) -> &Listener {
        &self.listener
    }

    forward! { Self::as_blocking => Listener;
        fn name(&self) -> &ListenerName;
        fn set_backlog(&self, backlog: usize) -> Result<(), ConfigError>;
        fn local_addr(&self) -> SocketAddr;
        fn local_addrs(&self) -> &[SocketAddr];
        fn close(&self);
        fn stats(&self) -> QueueStats;
    }
}

impl Stream for AsyncListener {
    type Item = Result<TcpStream, NetError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { listener, connections } = &mut *self;
        Poll::Ready(match ready!(poll_accept(listener, connections, cx)) {
            Ok((stream, _peer)) => Some(Ok(stream)),
            Err(NetError::Closed) => None,
            Err(error) => Some(Err(error)),
        })
    }
}

impl Clone for AsyncListener {
    fn clone(&self) -> Self {
        self.listener.to_async()
    }
}

/// Accepts a connection and registers it with the runtime of the calling task.
fn poll_accept(
    listener: &Listener,
    connections: &mut Connections,
    cx: &mut Context<'_>,
) -> Poll<Result<(TcpStream, SocketAddr), NetError>> {
    // Checked first, so that no connection is lost.
    Handle::try_current().map_err(|error| NetError::Register(io::Error::other(error)))?;
    listener.poll_accept(connections, cx, TcpStream::from_std)
}
