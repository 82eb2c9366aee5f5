//! Compression bombs: a node stays within its memory budget.
//!
//! This is a separate program, because it measures the memory of the whole process.

#![cfg(target_os = "linux")]

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::base::addr::NodeAddr;
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Asks, UserMessage};
use gossip_core::internal::pool::exchange::own_state::{Known, OwnState};
use gossip_core::internal::pool::exchange::{Exchange, Opening};
use gossip_core::internal::swim::node::{Meta, Node, State, Versions};
use gossip_core::internal::wire::compound;
use gossip_core::internal::wire::compress::Coder;
use gossip_core::internal::wire::layers::Wire;
use gossip_core::internal::wire::limits::{STREAMS_HELD_MAX, USER_STATE_MAX};
use gossip_core::internal::wire::nonce::Nonces;
use gossip_core::{Config, Delegate, Gossip, Member, Pool, PoolConfig, PoolId};
use gossip_testing::eventually;

/// Long enough for anything on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Of which the budget holds a fifth.
const BOMBS: usize = 64;

/// One test at a time: the memory that they measure is that of all.
static TURN: Mutex<()> = Mutex::new(());

/// Does not decide whether to merge until it is let go.
struct Undecided(Mutex<Receiver<()>>);

impl Delegate for Undecided {
    fn asks(&self) -> Asks {
        Asks { admit_merge: true, ..Asks::default() }
    }

    fn notify_merge(&self, _: &[Member]) -> Result<(), String> {
        let _ = self.0.lock().unwrap().recv();
        Ok(())
    }
}

/// Counts the members that it loses.
#[derive(Default)]
struct Other(AtomicUsize);

/// Wants messages, and does nothing with them.
struct Listener;

impl Delegate for Listener {
    fn notify_msg(&self, _: &UserMessage) {}
}

impl Delegate for Other {
    fn notify_leave(&self, _: &Member) {
        self.0.fetch_add(1, SeqCst);
    }
}

fn node(name: &str) -> Gossip {
    let bind_addr = vec![Ipv4Addr::LOCALHOST.into()];
    Gossip::new(Config { name: name.to_owned(), bind_addr, bind_port: 0, ..Config::default() }).unwrap()
}

fn other_pool(gossip: &Gossip) -> (Pool, Arc<Other>) {
    let other = Arc::<Other>::default();
    let config = PoolConfig {
        probe_interval: Duration::from_millis(300),
        probe_timeout: Duration::from_millis(200),
        ..PoolConfig::local(2)
    };
    (gossip.register_pool(config, Some(other.clone())).unwrap(), other)
}

/// The most memory that this process had at once, in bytes.
fn most_resident() -> usize {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1024
}

/// The bytes of a join of pool 1 with a state of zeros.
fn bomb() -> Bytes {
    let node = Node {
        name: "bomber".into(),
        addr: NodeAddr::from(SocketAddr::from(([127, 0, 0, 1], 1))),
        meta: Meta::default(),
        versions: Versions::default(),
    };
    let bomber = Known {
        node: Arc::new(node),
        incarnation: 1,
        state: State::Left,
        features: 0,
        boot_id: 0,
        topics: None,
    };
    let user_state = vec![0; USER_STATE_MAX].into();
    let state = OwnState { known: [bomber].into_iter().collect(), user_state, ..OwnState::default() };
    let wire = Wire { prefix: Some(PoolId(1).prefix()), compression: true, ..Wire::plain() };
    let opening = Opening::PushPull { join: true, state };
    let mut exchange =
        Exchange::outbound(Time::ZERO, wire.into(), Nonces::seeded(1), opening, Time::FAR, PATIENCE);
    exchange.handle_connected(Time::ZERO);
    exchange.poll_write().unwrap()
}

/// Sends it; what the node says to it ends with the connection.
fn throw(bomb: &[u8], to: SocketAddr) {
    let mut stream = TcpStream::connect(to).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    if stream.write_all(bomb).is_ok() {
        let _ = stream.read_to_end(&mut Vec::new());
    }
}

/// A datagram of many empty messages for pool 1.
fn empty_messages() -> Vec<u8> {
    let (mut part, mut all) = (Vec::new(), Vec::new());
    compound::write(&[[8]; 255], &mut part);
    compound::write(&vec![part; 255], &mut all);
    let mut datagram = PoolId(1).prefix().to_vec();
    Coder::default().pack(&all, &mut datagram);
    datagram
}

#[test]
fn a_datagram_of_few_bytes_brings_no_more_messages_than_it_could_without_compression() {
    let _turn = TURN.lock();
    let a = node("a");
    let config = PoolConfig { allow_unencrypted: true, ..PoolConfig::local(1) };
    let pool = a.register_pool(config, Some(Arc::new(Listener))).unwrap();
    a.start().unwrap();
    let (socket, datagram) = (UdpSocket::bind("127.0.0.1:0").unwrap(), empty_messages());
    assert!(datagram.len() < 8192, "{} bytes", datagram.len());
    // The peak begins anew (proc_pid_clear_refs(5)).
    fs::write("/proc/self/clear_refs", "5").unwrap();
    let before = most_resident();

    let received = || pool.stats().unwrap().machine.packets_received;
    eventually("all are received", || {
        (0..32).for_each(|_| _ = socket.send_to(&datagram, a.local_addr()).unwrap());
        received() >= 200
    });

    let grown = most_resident() - before;
    assert!(grown < 64 << 20, "{grown} bytes more");
    a.shutdown(PATIENCE).unwrap();
}

/// States of some kilobytes that unpack to twenty megabytes, many at once, for an application that does not decide
/// on them: the node holds no more of them than its budget, refuses the others and counts them, and its other pool
/// notices nothing.
#[test]
fn compression_bombs_stay_within_the_memory_budget() {
    let _turn = TURN.lock();
    let (release, undecided) = channel();
    let owner = Arc::new(Undecided(Mutex::new(undecided)));
    let (a, b) = (node("a"), node("b"));
    // A node that joins waits for its answer until the application has decided.
    let config = PoolConfig {
        query_timeout: PATIENCE,
        tcp_timeout: PATIENCE,
        allow_unencrypted: true,
        ..PoolConfig::local(1)
    };
    let pool = a.register_pool(config, Some(owner)).unwrap();
    let [(_, other_of_a), (other_pool, other_of_b)] = [&a, &b].map(other_pool);
    a.start().unwrap();
    b.start().unwrap();
    other_pool.join(&[a.local_addr().to_string()], PATIENCE).unwrap();
    let bomb = bomb();
    assert!(bomb.len() < 64 * 1024, "{} bytes", bomb.len());
    let before = most_resident();

    thread::scope(|scope| {
        for _ in 0..BOMBS {
            scope.spawn(|| throw(&bomb, a.local_addr()));
        }
        let stats = || pool.stats().unwrap().machine;
        let refused = || stats().refused_for("too_much_held") as usize;
        eventually("all are held or refused", || refused() + stats().asks_open as usize == BOMBS);

        let first = BOMBS - refused();
        assert!(first < BOMBS && first * USER_STATE_MAX <= STREAMS_HELD_MAX, "{first} held");
        let grown = most_resident() - before;
        // Beside the budget there is what is being unpacked, which is larger for a moment.
        assert!(grown < STREAMS_HELD_MAX + STREAMS_HELD_MAX / 2, "{grown} bytes more");
        assert_eq!((other_of_a.0.load(SeqCst), other_of_b.0.load(SeqCst)), (0, 0), "a member was lost");

        drop(release);
        eventually("what was accepted is merged", || stats().push_pulls as usize == first);
    });

    let merged = || pool.stats().unwrap().machine.push_pulls as usize;
    let first = merged();
    throw(&bomb, a.local_addr());
    eventually("there is room again", || merged() == first + 1);
    a.shutdown(PATIENCE).unwrap();
    b.shutdown(PATIENCE).unwrap();
}
