//! The driver's table of the TCP connections of a pool.
//!
//! Each connection begins with its own task. The driver sends it instructions through a channel, and dropping the sender
//! ends the task and the connection. The socket of a link moves into this table after its handshake.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use bytes::Bytes;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::exchange::traffic::Traffic;
use crate::pool::exchange::{Exchange, ExchangeInput};
use crate::runtime::driver::connection::ConnectionTask;
use crate::runtime::driver::first_request::FirstRequest;
use crate::runtime::driver::link_socket::{LinkSocket, NewLink};
use crate::runtime::driver::link_turns::{Allowance, ReadyLinks};
use crate::runtime::driver::reporting::ReportingExchange;
use crate::runtime::node::resources::PoolResources;
use crate::wire::link::Batch;

/// The limit on inbound connections that a pool serves at once.
pub(crate) const INBOUND_MAX: usize = 256;

/// A check of the deadlines visits all connections, so it plans the next one at least this much later.
const SWEEP_INTERVAL: Duration = Duration::from_millis(50);

/// The driver's handles to the connections of a pool.
pub(crate) struct Streams {
    open: BTreeMap<ExchangeId, StreamHandle>,
    /// How many of them are inbound and outbound, not counting watches.
    inbound: usize,
    outbound: usize,
    /// Each accepted connection holds a clone until its task has had its first turn.
    unread: Arc<()>,
    ready: ReadyLinks,
    allowance: Allowance,
    /// When the links' deadlines are checked next.
    next_sweep: Time,
    resources: Arc<PoolResources>,
}

struct StreamHandle {
    owner: Owner,
    /// `None` for a watch, and for the inbound connection of a link.
    counted: Option<Opener>,
}

/// Who has the socket.
enum Owner {
    Task(UnboundedSender<Box<ExchangeInput>>),
    Driver(Box<LinkSocket>),
    /// The link has panicked, and the news of its end is on the way.
    Nobody,
}

impl Owner {
    /// A bug in the code of one link ends only its connection, as it does for a connection with a task.
    fn with_link<T>(&mut self, work: impl FnOnce(&mut LinkSocket) -> T) -> Option<T> {
        let Self::Driver(link) = self else { return None };
        let result = catch_unwind(AssertUnwindSafe(|| work(link))).ok();
        if result.is_none() {
            *self = Self::Nobody;
        }
        result
    }
}

#[derive(Debug, Clone, Copy)]
enum Opener {
    Peer,
    ThisNode,
}

impl Streams {
    pub(crate) fn new(resources: Arc<PoolResources>) -> Self {
        Self {
            open: BTreeMap::new(),
            inbound: 0,
            outbound: 0,
            unread: Arc::default(),
            ready: ReadyLinks::default(),
            allowance: Allowance::new(),
            next_sweep: Time::FAR,
            resources,
        }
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
        tokio::spawn(self.register(id, exchange, Opener::ThisNode).connect(to));
    }

    /// Runs `exchange` on an accepted connection.
    pub(crate) fn serve(&mut self, id: ExchangeId, exchange: Exchange, stream: TcpStream) {
        let task = self.register(id, exchange, Opener::Peer);
        let mut unread = Some(Arc::clone(&self.unread));
        tokio::spawn(async move {
            let mut running = pin!(task.serve(stream));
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
    pub(crate) fn instruct(&mut self, now: Time, id: ExchangeId, input: ExchangeInput) {
        let Some(held) = self.open.get_mut(&id) else { return };
        if let Owner::Task(instructions) = &held.owner {
            let _ = instructions.send(Box::new(input));
            return;
        }
        held.owner.with_link(|link| {
            link.instruct(now, input, &mut self.allowance);
            self.next_sweep = self.next_sweep.min(link.deadline().max(now));
        });
    }

    /// Takes over the socket of a new link.
    pub(crate) fn adopt(&mut self, now: Time, new: NewLink) {
        let NewLink { reporting, stream, unwritten, mut instructions } = new;
        let id = reporting.id;
        let mut owner = Owner::Driver(LinkSocket::new(reporting, stream, unwritten, &self.ready));
        while let Ok(input) = instructions.try_recv() {
            owner.with_link(|link| link.instruct(now, *input, &mut self.allowance));
        }
        match self.open.get_mut(&id) {
            Some(held) => held.owner = owner,
            None => _ = owner.with_link(|link| link.close(now, &mut self.allowance)),
        }
    }

    /// Whether a link has work. Otherwise the task is woken when one has.
    pub(crate) fn poll_links(&self, cx: &Context<'_>) -> bool {
        self.ready.poll(cx)
    }

    /// When [`begin_turn`](Self::begin_turn) must be called at the latest.
    pub(crate) fn due(&self) -> Time {
        self.next_sweep
    }

    /// Renews the allowance of the links, and queues those whose deadline has passed.
    pub(crate) fn begin_turn(&mut self, now: Time) {
        self.allowance = Allowance::new();
        if now < self.next_sweep {
            return;
        }
        let mut earliest = Time::FAR;
        for held in self.open.values() {
            match &held.owner {
                Owner::Driver(link) if link.deadline() <= now => link.queue(),
                Owner::Driver(link) => earliest = earliest.min(link.deadline()),
                Owner::Task(_) | Owner::Nobody => {}
            }
        }
        self.next_sweep = earliest.max(now + SWEEP_INTERVAL);
    }

    /// Whether the links have used their allowance for this turn.
    pub(crate) fn is_allowance_spent(&self) -> bool {
        self.allowance.is_spent()
    }

    /// Serves the links that have work, until one has frames or the allowance is spent.
    pub(crate) fn next_frames(&mut self) -> Option<(Time, ExchangeId, Batch, Traffic)> {
        while !self.allowance.is_spent() {
            let id = self.ready.pop()?;
            let Some(held) = self.open.get_mut(&id) else { continue };
            let now = self.resources.clock.now();
            let frames = held.owner.with_link(|link| {
                let frames = link.serve(now, &mut self.allowance);
                self.next_sweep = self.next_sweep.min(link.deadline().max(now));
                frames
            });
            if let Some((batch, traffic)) = frames.flatten() {
                // The peer has proved that it is a member, and links have their own limit.
                let counted = held.counted.take_if(|opener| matches!(opener, Opener::Peer));
                self.uncount(counted);
                return Some((now, id, batch, traffic));
            }
        }
        None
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

    /// Ends an exchange and closes its connection.
    pub(crate) fn close(&mut self, now: Time, id: ExchangeId) {
        if let Some(mut held) = self.open.remove(&id) {
            held.owner.with_link(|link| link.close(now, &mut self.allowance));
            self.uncount(held.counted);
        }
    }

    /// The pool ends.
    pub(crate) fn close_all(&mut self, now: Time) {
        self.allowance = Allowance::unlimited();
        while let Some((&id, _)) = self.open.first_key_value() {
            self.close(now, id);
        }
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
        self.open.insert(id, StreamHandle { owner: Owner::Task(instructions), counted: Some(opener) });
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
        let reporting =
            ReportingExchange { id, exchange, is_reported: false, inputs: self.resources.inputs.clone() };
        ConnectionTask::new(reporting, request, receiver, Arc::clone(&self.resources))
    }
}
