//! The driver's table of the TCP connections of a pool.
//!
//! Each connection has its own task. The driver sends it instructions through a channel, and dropping the sender ends
//! the task and the connection.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::base::ids::ExchangeId;
use crate::pool::exchange::{Exchange, ExchangeInput};
use crate::runtime::driver::connection::ConnectionTask;
use crate::runtime::driver::first_request::FirstRequest;
use crate::runtime::node::resources::PoolResources;

/// The limit on inbound connections that a pool serves at once.
pub(crate) const INBOUND_MAX: usize = 256;

/// The limit on reads from links that the driver hasn't handled. Without one, fast peers could fill its channel.
const LINK_READS_MAX: usize = 16;

/// The driver's handles to the connections of a pool.
pub(crate) struct Streams {
    open: BTreeMap<ExchangeId, StreamHandle>,
    /// How many of them are inbound and outbound, not counting watches.
    inbound: usize,
    outbound: usize,
    /// Each accepted connection holds a clone until its task has had its first turn.
    unread: Arc<()>,
    /// One permit for each read from a link that may wait for the driver.
    link_reads: Arc<Semaphore>,
    resources: Arc<PoolResources>,
}

#[derive(Debug)]
struct StreamHandle {
    instructions: UnboundedSender<Box<ExchangeInput>>,
    /// `None` for a watch, and for the inbound connection of a link.
    counted: Option<Opener>,
}

#[derive(Debug, Clone, Copy)]
enum Opener {
    Peer,
    ThisNode,
}

impl Streams {
    pub(crate) fn new(resources: Arc<PoolResources>) -> Self {
        let link_reads = Arc::new(Semaphore::new(LINK_READS_MAX));
        Self { open: BTreeMap::new(), inbound: 0, outbound: 0, unread: Arc::default(), link_reads, resources }
    }

    /// Whether one more inbound connection may be served.
    pub(crate) fn has_room(&self) -> bool {
        self.inbound < INBOUND_MAX
    }

    /// The number of inbound connections, and of all connections, not counting watches.
    pub(crate) fn count(&self) -> (usize, usize) {
        (self.inbound, self.inbound + self.outbound)
    }

    /// Connects to `to` and runs `exchange` there.
    pub(crate) fn connect(&mut self, id: ExchangeId, exchange: Exchange, to: SocketAddr) {
        let mut task = self.register(id, exchange, Opener::ThisNode);
        tokio::spawn(async move { task.connect(to).await });
    }

    /// Runs `exchange` on an accepted connection.
    pub(crate) fn serve(&mut self, id: ExchangeId, exchange: Exchange, stream: TcpStream) {
        let mut task = self.register(id, exchange, Opener::Peer);
        let mut unread = Some(Arc::clone(&self.unread));
        tokio::spawn(async move {
            let mut running = pin!(task.run(stream, Duration::ZERO));
            let poll = poll_fn(|cx| {
                let _until_polled = unread.take();
                running.as_mut().poll(cx)
            });
            poll.await
        });
    }

    /// How many accepted connections have not been read yet.
    pub(crate) fn unread(&self) -> usize {
        Arc::strong_count(&self.unread) - 1
    }

    /// Sends an instruction to an exchange.
    pub(crate) fn instruct(&self, id: ExchangeId, input: ExchangeInput) {
        if let Some(held) = self.open.get(&id) {
            let _ = held.instructions.send(Box::new(input));
        }
    }

    pub(crate) fn contains(&self, id: ExchangeId) -> bool {
        self.open.contains_key(&id)
    }

    /// A connection is to become a watch. It no longer counts, because the node has a separate limit for watches.
    pub(crate) fn exempt(&mut self, id: ExchangeId) {
        let Some(held) = self.open.get_mut(&id) else { return };
        let counted = held.counted.take();
        self.uncount(counted);
    }

    /// Like `exempt`, for the connection of a link that a peer has opened.
    pub(crate) fn exempt_inbound(&mut self, id: ExchangeId) {
        if self.open.get(&id).is_some_and(|held| matches!(held.counted, Some(Opener::Peer))) {
            self.exempt(id);
        }
    }

    /// Ends an exchange and closes its connection.
    pub(crate) fn close(&mut self, id: ExchangeId) {
        let counted = self.open.remove(&id).and_then(|held| held.counted);
        self.uncount(counted);
    }

    fn uncount(&mut self, counted: Option<Opener>) {
        match counted {
            Some(Opener::Peer) => self.inbound -= 1,
            Some(Opener::ThisNode) => self.outbound -= 1,
            None => {}
        }
    }

    fn register(&mut self, id: ExchangeId, exchange: Exchange, opener: Opener) -> ConnectionTask {
        let (instructions, receiver) = unbounded_channel();
        self.open.insert(id, StreamHandle { instructions, counted: Some(opener) });
        let request = match opener {
            Opener::Peer => {
                self.inbound += 1;
                FirstRequest::Settled
            }
            Opener::ThisNode => {
                self.outbound += 1;
                FirstRequest::Made(Bytes::new())
            }
        };
        ConnectionTask::new(
            id,
            exchange,
            request,
            receiver,
            Arc::clone(&self.link_reads),
            Arc::clone(&self.resources),
        )
    }
}
