//! One node: a socket, foca, and its timers in one loop.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::rc::Rc;

use foca::{AccumulatingRuntime, Config, Foca, Identity, NoCustomBroadcast, PostcardCodec, Timer};
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Id {
    pub addr: SocketAddr,
    pub start: u32,
}

impl Identity for Id {
    type Addr = SocketAddr;

    fn renew(&self) -> Option<Self> {
        Some(Self { addr: self.addr, start: self.start + 1 })
    }

    fn addr(&self) -> SocketAddr {
        self.addr
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.start > other.start
    }
}

/// The handle of a node that runs.
pub struct Node {
    pub id: Id,
    pub members: Rc<Cell<usize>>,
    pub seeds: mpsc::UnboundedSender<Id>,
}

impl Node {
    /// Starts one of `count` nodes, on the current thread.
    pub async fn start(count: usize) -> std::io::Result<Self> {
        let socket = UdpSocket::bind("127.0.0.1:0").await?;
        let id = Id { addr: socket.local_addr()?, start: 0 };
        let size = NonZeroU32::new(count as u32).unwrap_or(NonZeroU32::MIN);
        let rng = StdRng::seed_from_u64(id.addr.port().into());
        let foca = Foca::new(id.clone(), Config::new_lan(size), rng, PostcardCodec);
        let (seeds, inbox) = mpsc::unbounded_channel();
        let members = Rc::new(Cell::new(0));
        tokio::task::spawn_local(serve(foca, socket, inbox, Rc::clone(&members)));
        Ok(Self { id, members, seeds })
    }
}

async fn serve(
    mut foca: Foca<Id, PostcardCodec, StdRng, NoCustomBroadcast>,
    socket: UdpSocket,
    mut inbox: mpsc::UnboundedReceiver<Id>,
    members: Rc<Cell<usize>>,
) {
    let mut runtime = AccumulatingRuntime::new();
    let mut timers: BinaryHeap<Reverse<(Instant, Timer<Id>)>> = BinaryHeap::new();
    let mut buffer = vec![0; 1500];
    loop {
        let next = timers.peek().map(|Reverse((at, _))| *at);
        // What foca thinks of a datagram that it can't use is its own affair.
        let _ = tokio::select! {
            Ok((len, _)) = socket.recv_from(&mut buffer) => foca.handle_data(&buffer[..len], &mut runtime),
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => match timers.pop() {
                Some(Reverse((_, timer))) => foca.handle_timer(timer, &mut runtime),
                None => Ok(()),
            },
            seed = inbox.recv() => match seed {
                Some(seed) => foca.announce(seed, &mut runtime),
                None => return,
            },
        };
        while let Some((to, data)) = runtime.to_send() {
            let _ = socket.try_send_to(&data, to.addr);
        }
        let now = Instant::now();
        while let Some((delay, timer)) = runtime.to_schedule() {
            timers.push(Reverse((now + delay, timer)));
        }
        while runtime.to_notify().is_some() {}
        members.set(foca.num_members() + 1);
    }
}
