//! Nodes with short intervals, delegates that record their events, and waiting for conditions.

use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use gossip_core::Operation;
use gossip_core::Sockets;
use gossip_core::internal::pool::api::action::{Asks, UserMessage};
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::runtime::config::Config;
use gossip_core::internal::runtime::delegate::Delegate;
use gossip_core::internal::runtime::gossip::Gossip;
use gossip_core::internal::runtime::pool::Pool;
use gossip_core::internal::swim::node::{Member, Node};
use gossip_testing::comes_true;
pub(crate) use gossip_testing::eventually;

/// Long enough for anything on a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// Sends a reliable message and doesn't wait for the acknowledgement, which a blocked callback would delay.
pub(crate) fn post(from: &Pool, to: &Member, message: &[u8]) {
    let request = Operation::SendReliable(to.into(), Bytes::copy_from_slice(message));
    std::mem::forget(from.call(request, PATIENCE, |_| {}).unwrap());
}

/// The configuration of a node on the loopback interface, on a free port.
pub(crate) fn loopback(name: &str) -> Config {
    Config {
        name: name.to_owned(),
        bind_addr: vec![[127, 0, 0, 1].into()],
        bind_port: 0,
        ..Config::default()
    }
}

/// A configuration for a node whose port is bound again later. Few tests use its address, so the port likely stays free.
pub(crate) fn apart(name: &str) -> Config {
    let ip = if cfg!(target_os = "linux") { [127, 77, 0, 1] } else { [127, 0, 0, 1] };
    Config { bind_addr: vec![ip.into()], ..loopback(name) }
}

/// A free port on the address that `apart` uses.
pub(crate) fn free_addr() -> SocketAddr {
    TcpListener::bind((apart("").bind_addr[0], 0)).unwrap().local_addr().unwrap()
}

/// Sockets as a parent process hands them on.
pub(crate) fn bound_sockets() -> Sockets {
    loop {
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        if let Ok(udp) = UdpSocket::bind(tcp.local_addr().unwrap()) {
            return Sockets { tcp: vec![tcp], udp: vec![udp] };
        }
    }
}

/// A node that is not started.
pub(crate) fn node(name: &str) -> Gossip {
    Gossip::new(loopback(name)).unwrap()
}

/// A pool that gossips and probes many times a second, and yet is patient with a busy machine.
pub(crate) fn quick(id: u8) -> PoolConfig {
    PoolConfig {
        probe_interval: Duration::from_millis(400),
        probe_timeout: Duration::from_millis(200),
        gossip_interval: Duration::from_millis(20),
        // A join fails when its one seed has taken that long.
        tcp_timeout: Duration::from_secs(10),
        // So often that no member can miss a broadcast by chance.
        retransmit_mult: 10,
        suspicion_mult: 2,
        suspicion_max_timeout_mult: 1,
        // Tests read and write its packets, and give it keys and labels while it runs.
        allow_unencrypted: true,
        ..PoolConfig::local(id)
    }
}

/// A pool that sends nothing by itself.
pub(crate) fn idle() -> PoolConfig {
    let off = Duration::ZERO;
    PoolConfig { probe_interval: off, gossip_interval: off, push_pull_interval: off, ..quick(1) }
}

/// A quick pool without periodic push/pulls, and without the one that follows a join after a few milliseconds.
pub(crate) fn without_push_pulls() -> PoolConfig {
    PoolConfig { push_pull_interval: Duration::ZERO, ..quick(1) }
}

/// The number of running commands and outbound connections.
pub(crate) fn under_way(pool: &Pool) -> u64 {
    let stats = pool.stats().unwrap();
    stats.machine.commands_open + stats.machine.exchanges_outbound + stats.streams_outbound
}

/// A started node with one quick pool, 1, and the events that its delegate has received.
pub(crate) fn started(name: &str) -> (Gossip, Pool, Arc<Recorder>) {
    started_with(name, quick(1))
}

/// The same with another configuration of the pool.
pub(crate) fn started_with(name: &str, config: PoolConfig) -> (Gossip, Pool, Arc<Recorder>) {
    started_on(loopback(name), config)
}

/// A started node and pool with these configurations, and the events that its delegate has received.
pub(crate) fn started_on(node: Config, config: PoolConfig) -> (Gossip, Pool, Arc<Recorder>) {
    let (gossip, recorder) = (Gossip::new(node).unwrap(), Recorder::new());
    let pool = gossip.register_pool(config, Some(recorder.clone())).unwrap();
    gossip.start().unwrap();
    (gossip, pool, recorder)
}

/// Joins `pool` to the node of `seed`, and waits until both know of each other.
pub(crate) fn join(pool: &Pool, seed: &Gossip) {
    pool.join(&[seed.local_addr().to_string()], PATIENCE).unwrap();
    let other = seed.pool(pool.id()).unwrap();
    let own = pool.local_node().unwrap();
    eventually("the seed knows who joined", || other.members().find(own.name().as_bytes()).is_some());
}

/// The names in the member list of `pool`.
pub(crate) fn names(pool: &Pool) -> Vec<String> {
    pool.members().members().iter().map(|member| member.name().to_string()).collect()
}

/// The member `name` as `pool` sees it.
pub(crate) fn member(pool: &Pool, name: &str) -> Member {
    pool.members().find(name.as_bytes()).unwrap().clone()
}

/// Whether the pool of `delegate`, once it is as `prepare` makes it, pings the node "b" over
/// TCP when that falls silent. The delegate has `query_timeout` to answer.
pub(crate) fn is_pinged_over_tcp(
    delegate: Arc<dyn Delegate>,
    query_timeout: Duration,
    prepare: impl FnOnce(&Pool),
) -> bool {
    // The question gets at most half of what is left of a probe: 500 ms. Only the ping may connect.
    let probe_interval = Duration::from_millis(1200);
    let config = PoolConfig { query_timeout, probe_interval, suspicion_mult: 1, ..without_push_pulls() };
    let (a, (b, pool_b, _)) = (node("a"), started_on(apart("b"), quick(1)));
    let pool_a = a.register_pool(config, Some(delegate)).unwrap();
    prepare(&pool_a);
    a.start().unwrap();
    join(&pool_b, &a);
    let addr = b.local_addr();
    b.shutdown(PATIENCE).unwrap();
    let silent = TcpListener::bind(addr).unwrap();

    eventually("b is dead", || names(&pool_a) == ["a"]);
    silent.set_nonblocking(true).unwrap();
    silent.accept().is_ok()
}

/// A delegate that records its events, one line each.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    lines: Mutex<Vec<String>>,
}

impl Recorder {
    pub(crate) fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Everything so far.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.lines.lock().unwrap().clone()
    }

    /// How often this line was recorded.
    pub(crate) fn count(&self, line: &str) -> usize {
        self.lines.lock().unwrap().iter().filter(|told| *told == line).count()
    }

    /// Waits until this line has been recorded.
    #[track_caller]
    pub(crate) fn expect(&self, line: &str) {
        assert!(comes_true(|| self.count(line) > 0), "was never told {line:?}, but {:?}", self.lines());
    }

    fn write(&self, line: String) {
        self.lines.lock().unwrap().push(line);
    }
}

impl Delegate for Recorder {
    fn notify_join(&self, member: &Member) {
        self.write(format!("joined {}", member.name()));
    }

    fn notify_leave(&self, member: &Member) {
        self.write(format!("{} {}", member.state, member.name()));
    }

    fn notify_update(&self, member: &Member) {
        self.write(format!("updated {} {}", member.name(), String::from_utf8_lossy(member.meta())));
    }

    fn notify_conflict(&self, existing: &Member, other: &Node) {
        self.write(format!("conflict {} {}", existing.name(), other.name));
    }

    fn notify_isolated(&self) {
        self.write("isolated".to_owned());
    }

    fn notify_healed(&self, returned: usize, missing: usize) {
        self.write(format!("healed {returned} {missing}"));
    }

    fn notify_msg(&self, message: &UserMessage) {
        let way = if message.reliable { "stream" } else { "datagram" };
        self.write(format!("{way} {}", String::from_utf8_lossy(&message.bytes)));
    }

    fn merge_remote_state(&self, state: &[u8], join: bool) {
        self.write(format!("state {} {join}", String::from_utf8_lossy(state)));
    }

    fn notify_ping_complete(&self, member: &Member, _rtt: Duration, payload: &[u8]) {
        self.write(format!("pinged {} {}", member.name(), String::from_utf8_lossy(payload)));
    }

    fn notify_shutdown(&self) {
        self.write("shut down".to_owned());
    }
}

/// A delegate made of closures: what it does with a message, and its verdicts.
pub(crate) struct Scripted<M, A> {
    pub(crate) on_message: M,
    pub(crate) on_alive: A,
    pub(crate) asks: Asks,
}

impl<M, A> Delegate for Scripted<M, A>
where
    M: Fn(&UserMessage) + Send + Sync,
    A: Fn(&Member) -> Result<(), String> + Send + Sync,
{
    fn asks(&self) -> Asks {
        self.asks
    }

    fn notify_msg(&self, message: &UserMessage) {
        (self.on_message)(message);
    }

    fn notify_alive(&self, member: &Member) -> Result<(), String> {
        (self.on_alive)(member)
    }
}

/// A delegate that does `on_message` with each message and asks no questions.
pub(crate) fn on_message<M>(on_message: M) -> Arc<dyn Delegate>
where
    M: Fn(&UserMessage) + Send + Sync + 'static,
{
    Arc::new(Scripted { on_message, on_alive: |_: &Member| Ok(()), asks: Asks::default() })
}
