//! Every function of the API may be called from every callback: all pairs, one by one.
//!
//! A call must return in time, with success or with an error that is documented for that moment.

use std::fmt::Debug;
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use gossip_core::{
    Asks, CommandError, Config, Delegate, Error, EventKinds, Events, Gossip, Joined, Key, ListenOptions,
    Listener, ListenerName, LogLevel, Member, Migrated, Migration, MigrationOptions, Node, Packets, Pool,
    PoolConfig, RemoteMigration, SubscribeOptions, UserMessage, WaitError, dial,
};

use super::descriptors;
use super::support::*;

/// The timeout of a call: long enough for a busy machine, and short enough for calls that time out.
const SHORT: Duration = Duration::from_millis(300);

/// The longest that a call may take.
const TOO_LONG: Duration = Duration::from_secs(20);

/// What callbacks call.
struct World {
    gossip: Gossip,
    pool: Pool,
    listener: Listener,
    packets: Packets,
    events: Arc<Events>,
    seed: SocketAddr,
    peer: Member,
    key: Key,
}

/// How a call ended.
type Outcome = Result<(), String>;

/// A function of the API, by its type and name, and a call of it.
type Function = (&'static str, fn(&World) -> Outcome);

/// The error is one that a callback has to reckon with.
fn may_fail<T>(result: Result<T, Error>) -> Outcome {
    match result {
        Err(Error::Command(CommandError::HasLeft)) => Err("was called after the leave".to_owned()),
        Ok(_)
        | Err(
            Error::Closed
            | Error::NotStarted
            | Error::Timeout(_)
            | Error::Join(_)
            | Error::Migration(_)
            | Error::Send { .. }
            | Error::NoResponse(_)
            | Error::Cancelled
            | Error::Command(_)
            | Error::Deadlock,
        ) => Ok(()),
        // Two callbacks at a time may want the same place on the port.
        Err(Error::PoolExists(_) | Error::Net(_)) => Ok(()),
        Err(error) => Err(error.to_string()),
    }
}

/// The error is the one of an end that would wait for this callback.
fn deadlock<T>(result: Result<T, Error>) -> Outcome {
    match result {
        Err(Error::Deadlock) => Ok(()),
        Ok(_) => Err("was not refused".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

fn waited<T>(result: Result<T, WaitError>) -> Outcome {
    match result {
        Ok(_) | Err(WaitError::Timeout | WaitError::Closed) => Ok(()),
    }
}

fn done<T>(_: T) -> Outcome {
    Ok(())
}

fn works<T, E: Debug>(result: Result<T, E>) -> Outcome {
    result.map(drop).map_err(|error| format!("{error:?}"))
}

fn new_node() -> Result<Gossip, Error> {
    Gossip::new(loopback("made in a callback"))
}

/// The functions of the handles.
const FUNCTIONS: &[Function] = &[
    ("Gossip::new", |_| may_fail(new_node().and_then(|other| other.shutdown(SHORT)))),
    ("Gossip::start", |w| may_fail(w.gossip.start())),
    ("Gossip::node_name", |w| done(w.gossip.node_name())),
    ("Gossip::local_addr", |w| done(w.gossip.local_addr())),
    ("Gossip::local_addrs", |w| done(w.gossip.local_addrs())),
    ("Gossip::advertise_addr", |w| done(w.gossip.advertise_addr())),
    ("Gossip::config", |w| done(w.gossip.config())),
    ("Gossip::register_pool", |w| {
        may_fail(w.gossip.register_pool(quick(77), None).and_then(|other| other.shutdown(SHORT)))
    }),
    ("Gossip::pool", |w| done(w.gossip.pool(w.pool.id()))),
    ("Gossip::pools", |w| done(w.gossip.pools())),
    ("Gossip::listen", |w| may_fail(w.gossip.listen(0x1234))),
    ("Gossip::listen_prefix", |w| may_fail(w.gossip.listen_prefix(b"SSH-"))),
    ("Gossip::listen_with", |w| {
        may_fail(w.gossip.listen_with(ListenerName::Native, ListenOptions::default()))
    }),
    ("Gossip::listen_tcp", |w| may_fail(w.gossip.listen_tcp())),
    ("Gossip::packets", |w| may_fail(w.gossip.packets())),
    ("Gossip::shutdown", |w| deadlock(w.gossip.shutdown(PATIENCE))),
    ("Gossip::is_running", |w| done(w.gossip.is_running())),
    ("Gossip::with_sockets", |_| may_fail(Gossip::with_sockets(loopback("x"), bound_sockets()).map(drop))),
    ("Gossip::listener_stats", |w| done(w.gossip.listener_stats())),
    ("Gossip::packet_stats", |w| done(w.gossip.packet_stats())),
    ("Gossip::udp_recv_buffer", |w| done(w.gossip.udp_recv_buffer())),
    ("Gossip::metrics", |w| done(w.gossip.metrics())),
    ("Gossip::set_log", |w| may_fail(w.gossip.set_log(LogLevel::Off, None))),
    ("Gossip::log_stats", |w| done(w.gossip.log_stats())),
    ("Gossip::stats", |w| done(w.gossip.stats())),
    ("Pool::id", |w| done(w.pool.id())),
    ("Pool::config", |w| done(w.pool.config())),
    ("Pool::to_async", |w| done(w.pool.to_async())),
    ("Pool::join", |w| may_fail(w.pool.join(&[w.seed.to_string()], SHORT))),
    ("Pool::add_seeds", |w| may_fail(w.pool.add_seeds(&[w.seed.to_string()]))),
    ("Pool::look_up", |w| may_fail(w.pool.look_up("localhost", SHORT))),
    ("Pool::members", |w| done(w.pool.members())),
    ("Pool::num_members", |w| done(w.pool.num_members())),
    ("Pool::local_node", |w| may_fail(w.pool.local_node())),
    ("Pool::update_node", |w| may_fail(w.pool.update_node(b"from a callback", SHORT))),
    ("Pool::broadcast", |w| may_fail(w.pool.broadcast(b"from a callback", SHORT))),
    ("Pool::broadcast_named", |w| may_fail(w.pool.broadcast_named(b"name", b"from a callback", SHORT))),
    ("Pool::wall_clock", |w| done(w.pool.wall_clock(gossip_core::Time::ZERO))),
    ("Pool::max_broadcast_size", |w| done(w.pool.max_broadcast_size())),
    ("Pool::send_best_effort", |w| may_fail(w.pool.send_best_effort(&w.peer, b"x"))),
    ("Pool::send_at_once", |w| may_fail(w.pool.send_at_once(&(&w.peer).into(), &"x".into()))),
    ("Pool::subscribe", |w| may_fail(w.pool.subscribe(&w.events, SubscribeOptions::default()))),
    ("Pool::send_to_address", |w| may_fail(w.pool.send_to_address(w.seed, b"x"))),
    ("Pool::send_reliable", |w| may_fail(w.pool.send_reliable(&w.peer, b"x", SHORT))),
    ("Pool::ping", |w| may_fail(w.pool.ping(&w.peer, SHORT))),
    ("Pool::forget", |w| may_fail(w.pool.forget("x"))),
    ("Pool::health_score", |w| done(w.pool.health_score())),
    ("Pool::set_local_state", |w| may_fail(w.pool.set_local_state(b"x"))),
    ("Pool::set_ack_payload", |w| may_fail(w.pool.set_ack_payload(b"x"))),
    ("Pool::disable_tcp_pings_for", |w| may_fail(w.pool.disable_tcp_pings_for(&["x"]))),
    ("Pool::keys", |w| may_fail(w.pool.keys())),
    ("Pool::add_key", |w| may_fail(w.pool.add_key(w.key.clone()))),
    ("Pool::use_key", |w| may_fail(w.pool.use_key(&w.key))),
    ("Pool::remove_key", |w| may_fail(w.pool.remove_key(&w.key))),
    ("Pool::set_gossip_verify", |w| may_fail(w.pool.set_gossip_verify(true, true))),
    ("Pool::accept_label", |w| may_fail(w.pool.accept_label(b"next"))),
    ("Pool::speak_label", |w| may_fail(w.pool.speak_label(b""))),
    ("Pool::require_label", |w| may_fail(w.pool.require_label(b""))),
    ("Pool::protocol_version", |w| done(w.pool.protocol_version())),
    ("Pool::metrics", |w| done(w.pool.metrics())),
    ("Pool::stats", |w| may_fail(w.pool.stats())),
    ("Pool::explain", |w| may_fail(w.pool.explain("x"))),
    ("Pool::rotate_key", |w| may_fail(w.pool.rotate_key(w.key.clone(), SHORT))),
    ("Pool::migrate", |w| {
        let to = Migration::Label("red".into());
        may_fail(w.pool.migrate(to, MigrationOptions::default(), SHORT, |_| {}))
    }),
    ("Pool::doctor", |w| may_fail(w.pool.doctor(&w.seed.to_string(), SHORT))),
    ("Pool::shutdown", |w| deadlock(w.pool.shutdown(PATIENCE))),
    ("Listener::accept", |w| waited(w.listener.accept(Some(SHORT)))),
    ("Listener::readiness", |w| works(w.listener.readiness())),
    ("Listener::readiness_socket", |w| works(w.listener.readiness_socket())),
    ("Listener::name", |w| done(w.listener.name())),
    ("Listener::set_backlog", |w| works(w.listener.set_backlog(128))),
    ("Listener::local_addr", |w| done(w.listener.local_addr())),
    ("Listener::local_addrs", |w| done(w.listener.local_addrs())),
    ("Listener::stats", |w| done(w.listener.stats())),
    ("Listener::close", |w| {
        w.listener.close();
        Ok(())
    }),
    ("Packets::recv", |w| waited(w.packets.recv(Some(SHORT)))),
    ("Packets::recv_up_to", |w| waited(w.packets.recv_up_to(1, Some(SHORT)))),
    ("Packets::readiness", |w| works(w.packets.readiness())),
    ("Packets::readiness_socket", |w| works(w.packets.readiness_socket())),
    ("Packets::send_to", |w| done(w.packets.send_to(b"x", w.seed))),
    ("Packets::local_addr", |w| done(w.packets.local_addr())),
    ("Packets::local_addrs", |w| done(w.packets.local_addrs())),
    ("Packets::stats", |w| done(w.packets.stats())),
    ("Packets::close", |w| {
        w.packets.close();
        Ok(())
    }),
    ("Events::new", |_| done(Events::new(1))),
    ("Events::bounded", |_| done(Events::bounded(1, 1))),
    ("Events::delegate", |w| done(w.events.delegate(0, Asks::default()))),
    ("Events::delegate_for", |w| done(w.events.delegate_for(0, Asks::default(), EventKinds::NONE))),
    ("Events::log_sink", |w| done(w.events.log_sink(0))),
    ("Events::is_closed", |w| done(w.events.is_closed())),
    ("Events::states", |w| done(w.events.states())),
    ("Events::stats", |w| done(w.events.stats())),
    ("Events::take", |w| done(w.events.take(1, Some(SHORT)))),
    ("Events::readiness", |w| works(w.events.readiness())),
    ("Events::set_waker", |w| {
        w.events.set_waker(|| {});
        Ok(())
    }),
    ("Events::close", |w| {
        w.events.close();
        Ok(())
    }),
    ("dial", |w| may_fail(dial(&w.seed.to_string(), Some(1), SHORT))),
    ("Pool::dial", |w| may_fail(w.pool.dial(&w.seed.to_string(), Some(1), SHORT))),
    // Last, because the pool refuses most calls after these.
    ("Pool::leave", |w| may_fail(w.pool.leave(SHORT))),
    ("Gossip::leave", |w| may_fail(w.gossip.leave(SHORT))),
    ("Gossip::stop_accepting", |w| may_fail(w.gossip.stop_accepting())),
];

/// A delegate that calls every function the first time that the hook of a test is called.
struct Caller {
    hook: &'static str,
    world: OnceLock<World>,
    results: Mutex<Option<Sender<(&'static str, Outcome)>>>,
}

impl Caller {
    fn called(&self, hook: &'static str) {
        // Before there is a world the pool is just being set up.
        let Some(world) = self.world.get().filter(|_| hook == self.hook) else { return };
        let Some(results) = self.results.lock().unwrap().take() else { return };
        for (name, call) in FUNCTIONS {
            let outcome = call(world);
            if results.send((name, outcome)).is_err() {
                return;
            }
        }
    }
}

impl Delegate for Caller {
    fn asks(&self) -> Asks {
        Asks {
            local_state: self.hook == "local_state",
            admit_alive: self.hook == "notify_alive",
            admit_merge: self.hook == "notify_merge",
            allow_stream_ping: self.hook == "allow_tcp_ping",
        }
    }

    fn notify_join(&self, _: &Member) {
        self.called("notify_join");
    }

    fn notify_leave(&self, _: &Member) {
        self.called("notify_leave");
    }

    fn notify_update(&self, _: &Member) {
        self.called("notify_update");
    }

    fn notify_conflict(&self, _: &Member, _: &Node) {
        self.called("notify_conflict");
    }

    fn notify_isolated(&self) {
        self.called("notify_isolated");
    }

    fn notify_healed(&self, _: usize, _: usize) {
        self.called("notify_healed");
    }

    fn notify_broadcasts_lost(&self) {
        self.called("notify_broadcasts_lost");
    }

    fn notify_migrated(&self, _: &Migrated) {
        self.called("notify_migrated");
    }

    fn notify_seeds(&self, _: &Joined) {
        self.called("notify_seeds");
    }

    fn notify_msg(&self, _: &UserMessage) {
        self.called("notify_msg");
        if self.hook == "notify_overflow"
            && let Some(world) = self.world.get()
        {
            // Holds up the others until one of them is dropped.
            eventually("something was dropped", || {
                world.pool.stats().map_or(true, |stats| stats.messages_dropped > 0)
            });
        }
    }

    fn merge_remote_state(&self, _: &[u8], _: bool) {
        self.called("merge_remote_state");
    }

    fn notify_ping_complete(&self, _: &Member, _: Duration, _: &[u8]) {
        self.called("notify_ping_complete");
    }

    fn local_state(&self, _: bool) -> Option<Vec<u8>> {
        self.called("local_state");
        None
    }

    fn notify_alive(&self, _: &Member) -> Result<(), String> {
        self.called("notify_alive");
        Ok(())
    }

    fn notify_merge(&self, _: &[Member]) -> Result<(), String> {
        self.called("notify_merge");
        Ok(())
    }

    fn allow_tcp_ping(&self, _: &[u8]) -> bool {
        self.called("allow_tcp_ping");
        true
    }

    fn notify_overflow(&self, _: u64) {
        self.called("notify_overflow");
    }

    fn notify_shutdown(&self) {
        self.called("notify_shutdown");
    }
}

/// Two nodes in one pool; the callbacks of the first call.
struct Stage {
    own: Gossip,
    own_pool: Pool,
    other: Gossip,
    other_pool: Pool,
}

impl Stage {
    fn say(&self, times: usize) {
        let to = member(&self.other_pool, "a");
        for _ in 0..times {
            // The callback of an earlier one may have left the pool.
            let _ = self.other_pool.send_reliable(&to, b"go", PATIENCE);
        }
    }

    fn join_another(&self, name: &str) {
        let another = node(name);
        let pool = another.register_pool(quick(1), None).unwrap();
        another.start().unwrap();
        let _ = pool.join(&[self.own.local_addr().to_string()], PATIENCE);
        // A namesake that leaves at once causes no conflict. The callback may end the pool.
        let is_seen =
            || name != "b" || self.own_pool.stats().map_or(true, |stats| stats.machine.swim.conflicts > 0);
        eventually("the conflict is seen", is_seen);
        another.leave(PATIENCE).unwrap();
        another.shutdown(PATIENCE).unwrap();
    }

    /// Two that know each other exchange their states now and then, so the callback may be at work already.
    /// It stops accepting: then the join fails.
    fn exchange_states(&self) {
        let _ = self.other_pool.join(&[self.own.local_addr().to_string()], PATIENCE);
    }

    /// The other one dies, and another process takes its place.
    fn other_comes_back(&self) {
        self.other.shutdown(PATIENCE).unwrap();
        eventually("b is dead", || self.own_pool.num_members() == 1);
        let config = Config { bind_port: self.other.local_addr().port(), ..apart("b") };
        let again = Gossip::new(config).unwrap();
        let pool = again.register_pool(quick(1), None).unwrap();
        again.start().unwrap();
        // The first node looks for the dead one by itself, too; once it is told, it may accept no more.
        let _ = pool.join(&[self.own.local_addr().to_string()], PATIENCE);
        // It is told when no call has returned for a while, unless the callback itself ends the pool.
        eventually("it is told", || self.own_pool.stats().map_or(true, |stats| stats.machine.isolated == 0));
    }
}

/// A callback of the trait, and what makes it happen.
type Callback = (&'static str, fn(&Stage));

/// The callbacks that call them.
const CALLBACKS: &[Callback] = &[
    ("notify_join", |stage| stage.join_another("c")),
    ("notify_leave", |stage| stage.join_another("c")),
    ("notify_update", |stage| drop(stage.other_pool.update_node(b"new", PATIENCE))),
    ("notify_conflict", |stage| stage.join_another("b")),
    ("notify_isolated", |stage| stage.other.shutdown(PATIENCE).unwrap()),
    ("notify_healed", |stage| stage.other_comes_back()),
    ("notify_broadcasts_lost", |stage| {
        // So many broadcasts of one node lie between these two that no member stores the older ones any more.
        let stranger = UdpSocket::bind("127.0.0.1:0").unwrap();
        for number in [0, 1] {
            let (range, instance, sequence) = ([0; 8], [7; 8], [0, 0, 0, 0, 0, number, 0, 1]);
            let head = b"\xfe\x01\x08\xf7rly\x01";
            let message = [&head[..], &range, &instance, &sequence, b"\x01x\0"].concat();
            stranger.send_to(&message, stage.own.local_addr()).unwrap();
        }
    }),
    ("notify_migrated", |stage| {
        let to = Migration::Label("blue".into());
        // The callback may leave the pool before the last step.
        let _ = stage.other_pool.migrate(to, MigrationOptions::default(), SHORT * 10, |_| {});
    }),
    ("notify_seeds", |stage| {
        stage.own_pool.add_seeds(&[stage.other.local_addr().to_string()]).unwrap();
    }),
    ("notify_msg", |stage| stage.say(1)),
    ("merge_remote_state", |stage| {
        stage.other_pool.set_local_state(b"state").unwrap();
        stage.exchange_states();
    }),
    // Probes go on by themselves.
    ("notify_ping_complete", |_| {}),
    ("local_state", Stage::exchange_states),
    ("notify_alive", |stage| stage.join_another("c")),
    ("notify_merge", Stage::exchange_states),
    ("allow_tcp_ping", |stage| stage.other.shutdown(PATIENCE).unwrap()),
    ("notify_overflow", |stage| stage.say(4)),
    ("notify_shutdown", |stage| {
        // The farewell itself is waited for in vain if it calls for long.
        let _ = stage.own_pool.shutdown(Duration::ZERO);
    }),
];

/// The results of all calls from one callback, by function.
fn try_all(hook: &'static str, provoke: fn(&Stage)) -> Vec<String> {
    let (results, arriving) = channel();
    let delegate = Arc::new(Caller { hook, world: OnceLock::new(), results: Mutex::new(Some(results)) });
    let (own, other) = (node("a"), Gossip::new(apart("b")).unwrap());
    let config = PoolConfig {
        message_queue_depth: if hook == "notify_overflow" { 1 } else { 64 },
        // Long enough for a question to be asked in time, with all pairs at it at once, and shorter
        // than the patience of those who wait for an answer over TCP.
        query_timeout: Duration::from_millis(if hook == "notify_merge" { 5000 } else { 500 }),
        remote_migration: RemoteMigration::Always,
        ..quick(1)
    };
    let own_pool = own.register_pool(config, Some(delegate.clone())).unwrap();
    let other_pool = other.register_pool(quick(1), None).unwrap();
    own.start().unwrap();
    other.start().unwrap();
    join(&other_pool, &own);
    eventually("they know each other", || own_pool.num_members() == 2);
    let world = World {
        gossip: own.clone(),
        pool: own_pool.clone(),
        listener: own.listen(1).unwrap(),
        packets: own.packets().unwrap(),
        events: Events::new(1),
        seed: other.local_addr(),
        peer: member(&own_pool, "b"),
        key: Key::new(&[7; 16]).unwrap(),
    };
    assert!(delegate.world.set(world).is_ok());
    let stage = Stage { own, own_pool, other, other_pool };

    provoke(&stage);

    let failed = collect(hook, &arriving);
    drop(delegate);
    let _ = stage.own.shutdown(PATIENCE);
    let _ = stage.other.shutdown(PATIENCE);
    failed
}

/// What went wrong, until the last function was called.
fn collect(hook: &str, arriving: &Receiver<(&'static str, Outcome)>) -> Vec<String> {
    let mut failed = Vec::new();
    for (expected, _) in FUNCTIONS {
        let patience = if *expected == FUNCTIONS[0].0 { PATIENCE } else { TOO_LONG };
        match arriving.recv_timeout(patience) {
            Ok((name, outcome)) => {
                assert_eq!(name, *expected);
                failed.extend(outcome.err().map(|error| format!("{name} from {hook}: {error}")));
            }
            Err(RecvTimeoutError::Timeout) => {
                failed.push(format!("{expected} from {hook}: does not return"));
                return failed;
            }
            Err(RecvTimeoutError::Disconnected) => {
                failed.push(format!("{expected} from {hook}: panicked"));
                return failed;
            }
        }
    }
    failed
}

#[test]
fn every_function_returns_from_every_callback() {
    let Some(_turn) = descriptors::many() else { return };
    let failed: Vec<String> = std::thread::scope(|scope| {
        let trying: Vec<_> =
            CALLBACKS.iter().map(|(hook, provoke)| scope.spawn(|| try_all(hook, *provoke))).collect();
        trying.into_iter().flat_map(|trying| trying.join().unwrap()).collect()
    });

    assert!(failed.is_empty(), "{failed:#?}");
}
