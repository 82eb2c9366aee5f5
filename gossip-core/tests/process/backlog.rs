//! The default backlog of a listener, which depends on the free file descriptors of the whole process.

#![cfg(unix)]

#[path = "../port/support.rs"]
mod support;

use std::fs::File;
use std::net::TcpStream;
use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use gossip_core::internal::mux::listener::ListenerName;
use gossip_core::internal::net::tcp::listener::{ListenOptions, Listener};
use gossip_core::{Config, Gossip, PoolConfig};
use gossip_testing::eventually;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use support::{Host, accept, muxed, take};

const FILES: usize = 1024;

/// Sets the limit of file descriptors. The tests take turns, because they share it.
fn limit_files(limit: usize) -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    setrlimit(Resource::Nofile, Rlimit { current: Some(limit as u64), ..getrlimit(Resource::Nofile) })
        .unwrap();
    turn
}

fn all_free_files() -> Vec<File> {
    std::iter::from_fn(|| File::open("/dev/null").ok()).collect()
}

/// Sends clients to a listener that has accepted none, numbered from its first. They close at once, so only the queue
/// uses file descriptors.
fn burst(host: &Host, listener: &Listener, first: &[u8], clients: RangeInclusive<u64>) {
    for number in clients.clone() {
        host.connect(first);
        // A client that found the kernel's backlog full would wait for a second.
        if number % 100 == 0 || number == *clients.end() {
            eventually("all are routed", || {
                let stats = listener.stats();
                stats.dropped + stats.pending as u64 == number
            });
        }
    }
}

/// The port closes a surplus connection just after it has queued the new one.
fn expect_a_free_quarter() {
    let is_counted =
        gossip_os::use_linux() && std::fs::metadata("/proc/self/fd").is_ok_and(|it| it.len() > 0);
    // Even an exact count may include a client's socket. Elsewhere the port estimates.
    let slack = if is_counted { 4 } else { FILES / 8 };
    // Opening files to count the free ones would make the port close more.
    let free = || std::fs::read_dir("/dev/fd").map_or(0, |open| FILES + 1 - open.count());
    eventually("a quarter of the file descriptors is free", || free() >= FILES / 4 - slack);
}

#[test]
fn a_listener_with_the_default_queues_and_reports_2048() {
    if getrlimit(Resource::Nofile).maximum.is_some_and(|most| most < 4096) {
        return gossip_testing::machine_lacks("a hard limit of 4096 file descriptors");
    }
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let native = host.native();
    assert_eq!(native.stats().limit, FILES / 4 * 3);
    setrlimit(Resource::Nofile, Rlimit { current: Some(4096), ..getrlimit(Resource::Nofile) }).unwrap();

    burst(&host, &native, b"GET", 1..=2100);

    let stats = native.stats();
    assert_eq!((stats.pending, stats.dropped, stats.limit), (2048, 52, 2048));
    assert_eq!(&take(&accept(&native)), b"GET");
}

#[test]
fn a_chosen_backlog_is_exact() {
    let _turn = limit_files(FILES);
    let (usual, configured) = (Host::patient(), Host::start_with(|config| config.listener_backlog = 128));
    let by_option = usual.port.listen(muxed(0x0101), ListenOptions { backlog: Some(128) }).unwrap();
    let by_call = usual.listen(0x0102);
    by_call.set_backlog(128).unwrap();
    let by_setting = configured.listen(0x0103);

    burst(&usual, &by_option, b"\x01\x01", 1..=140);
    burst(&usual, &by_call, b"\x01\x02", 1..=140);
    burst(&configured, &by_setting, b"\x01\x03", 1..=140);

    assert_eq!([by_option, by_call, by_setting].map(|listener| listener.stats().pending), [128; 3]);
}

#[test]
fn a_chosen_backlog_is_kept_while_file_descriptors_are_scarce() {
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let chosen = host.port.listen(ListenerName::Native, ListenOptions { backlog: Some(900) }).unwrap();

    burst(&host, &chosen, b"GET", 1..=900);

    assert_eq!((chosen.stats().pending, chosen.stats().dropped), (900, 0));
}

#[test]
fn stalled_listeners_of_several_nodes_leave_a_quarter_free_and_keep_128_each() {
    let _turn = limit_files(FILES);
    let hosts = [Host::patient(), Host::patient()];
    let mut pool = hosts[0].pool(1);
    let listeners =
        [(0, 1), (0, 2), (1, 1), (1, 2)].map(|(host, id)| (&hosts[host], id, hosts[host].listen(id)));

    for (host, id, listener) in &listeners {
        burst(host, listener, &id.to_be_bytes(), 1..=800);
        expect_a_free_quarter();
    }

    let pending = listeners.each_ref().map(|(_, _, listener)| listener.stats().pending);
    assert!(pending.iter().all(|count| *count >= 128), "{pending:?}");
    assert!(pending.iter().sum::<usize>() > 550, "they use the other three quarters: {pending:?}");
    eventually("each port counts what its own listeners have lost", || {
        let lost = |pair: &[(&Host, u16, Listener)]| pair[0].2.stats().dropped + pair[1].2.stats().dropped;
        listeners.chunks(2).all(|pair| pair[0].0.port.stats().connections_listener_full == lost(pair))
    });
    let _member = hosts[0].connect(b"\xFE\x01\x06\x83");
    assert_eq!(&take(&hosts[0].stream(&mut pool)), b"\x06\x83");
}

#[test]
fn a_stalled_listener_gives_back_what_a_healthy_one_and_a_pool_need() {
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let (stalled, healthy, mut pool) = (host.native(), host.listen(0x0101), host.pool(1));
    burst(&host, &stalled, b"GET", 1..=800);

    let mut kept: Vec<TcpStream> = Vec::new();
    for _ in 0..250 {
        host.connect(b"\x01\x01");
        kept.push(accept(&healthy));
        host.connect(b"\xFE\x01\x06\x83");
        kept.push(host.stream(&mut pool));
    }

    assert_eq!((healthy.stats().dropped, host.port.stats().connections_no_descriptor), (0, 0));
    assert!(stalled.stats().pending >= 128);
    expect_a_free_quarter();
}

#[test]
fn a_listener_has_room_for_128_while_the_program_uses_most_file_descriptors() {
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let native = host.native();
    let mut files = all_free_files();
    files.truncate(files.len() - 200);

    burst(&host, &native, b"GET", 1..=150);
    eventually("the surplus is closed", || native.stats().pending == 128);

    drop(files);
    burst(&host, &native, b"GET", 151..=300);
    assert_eq!(native.stats().pending, 278, "the queue grows again");
}

#[test]
fn a_listener_that_is_accepting_keeps_its_clients_while_file_descriptors_are_scarce() {
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let (blocking, for_tasks) = (host.listen(0x0101), host.listen(0x0102));
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let mut files = all_free_files();
    files.truncate(files.len() - 230);
    host.connect(b"\x01\x01");
    host.connect(b"\x01\x02");
    accept(&blocking);
    runtime.block_on(for_tasks.to_async().accept_std()).unwrap();

    for (listener, first) in [(blocking, b"\x01\x01"), (for_tasks, b"\x01\x02")] {
        burst(&host, &listener, first, 1..=150);

        assert_eq!(listener.stats().dropped, 0);
        listener.close();
    }
}

#[test]
fn a_stalled_listener_gives_back_what_the_files_of_the_program_need() {
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let stalled = host.native();
    burst(&host, &stalled, b"GET", 1..=700);

    let _files = [(); 250].map(|()| File::open("/dev/null").unwrap());

    expect_a_free_quarter();
    assert!(stalled.stats().pending > 128, "it keeps the rest");
}

#[test]
fn a_connection_that_finds_no_file_descriptor_gets_one_from_a_stalled_listener() {
    let _turn = limit_files(FILES);
    let host = Host::patient();
    let (stalled, mut pool) = (host.native(), host.pool(1));
    burst(&host, &stalled, b"GET", 1..=700);
    let mut files = all_free_files();
    // For the client's socket.
    files.pop();

    let _member = host.connect(b"\xFE\x01\x06\x83");

    assert_eq!(&take(&host.stream(&mut pool)), b"\x06\x83");
    assert_eq!(host.port.stats().connections_no_descriptor, 0);
}

#[test]
fn a_join_that_finds_no_file_descriptor_gets_one_from_a_stalled_listener() {
    let _turn = limit_files(FILES);
    let [(seed, _seed_pool), (_node, pool)] = ["seed", "node"].map(|name| {
        let config = Config {
            name: name.into(),
            bind_addr: vec![[127, 0, 0, 1].into()],
            bind_port: 0,
            ..Config::default()
        };
        let node = Gossip::new(config).unwrap();
        let pool = node.register_pool(PoolConfig::lan(1), None).unwrap();
        node.start().unwrap();
        (node, pool)
    });
    let host = Host::patient();
    let stalled = host.native();
    burst(&host, &stalled, b"GET", 1..=600);
    let _files = all_free_files();

    pool.join(&[seed.local_addr().to_string()], Duration::from_secs(20)).unwrap();
}
