//! What the other members see when a node ends, and a node whose connections go through a proxy.

use std::io::{self, copy};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread::{scope, sleep};
use std::time::Duration;

use gossip_core::{
    CheckKind, Config, Death, Finding, Gossip, LogLevel, Pool, PoolConfig, PoolId, Record, Sockets,
};
use gossip_testing::uninterrupted;

use super::support::*;

const POLL: Duration = Duration::from_millis(5);

/// Probes would need minutes.
fn patient(id: u8) -> PoolConfig {
    PoolConfig { probe_interval: Duration::from_secs(600), ..quick(id) }
}

fn watches(pool: &Pool) -> u64 {
    pool.stats().unwrap().machine.watches
}

/// Puts `b` into two pools with a new node, and returns that node and its pools once they share two watches.
fn watching(b: &Gossip) -> (Gossip, [Pool; 2]) {
    let a = node("a");
    let pools = [1, 2].map(|id| a.register_pool(patient(id), None).unwrap());
    a.start().unwrap();
    b.start().unwrap();
    for id in [1, 2] {
        join(&b.register_pool(patient(id), None).unwrap(), &a);
    }
    let of = |node: &Gossip| node.pools().iter().map(watches).sum::<u64>();
    eventually("both have their watches", || of(&a) == 2 && of(b) == 2);
    (a, pools)
}

fn expect_crash(pools: &[Pool]) {
    for pool in pools {
        eventually("b has crashed", || pool.explain("b").unwrap().death == Some(Death::Crash));
    }
}

#[test]
fn a_node_that_is_dropped_has_crashed_in_all_its_pools() {
    let b = Gossip::new(apart("b")).unwrap();
    let (_a, pools) = watching(&b);

    drop(b);

    expect_crash(&pools);
}

#[test]
fn sockets_that_stay_open_do_not_hide_a_crash() {
    let sockets = bound_sockets();
    let _held = (sockets.tcp[0].try_clone().unwrap(), sockets.udp[0].try_clone().unwrap());
    let b = Gossip::with_sockets(loopback("b"), sockets).unwrap();
    let (_a, pools) = watching(&b);

    drop(b);

    expect_crash(&pools);
}

#[test]
fn a_node_that_is_shut_down_before_it_is_dropped_has_not_crashed() {
    let of_node: fn(&Gossip) = |b| b.shutdown(PATIENCE).unwrap();
    let of_pools: fn(&Gossip) = |b| {
        for id in [2, 1] {
            b.pool(PoolId(id)).unwrap().shutdown(PATIENCE).unwrap();
        }
    };
    for shut_down in [of_node, of_pools] {
        let b = Gossip::new(apart("b")).unwrap();
        let (_a, pools) = watching(&b);

        shut_down(&b);
        drop(b);

        eventually("the watches have ended", || pools.iter().all(|pool| watches(pool) == 0));
        assert!(pools.iter().all(|pool| pool.stats().unwrap().machine.crash_checks == 0));
    }
}

/// Linux can give one source port to connections with different destinations. A node would then not notice the proxy.
fn connect_from_another_port(to: SocketAddr, client_port: u16) -> io::Result<TcpStream> {
    let first = TcpStream::connect(to)?;
    if first.local_addr()?.port() != client_port {
        return Ok(first);
    }
    // The first connection still occupies the port.
    TcpStream::connect(to)
}

/// Passes on connections and datagrams to `to`, as a sidecar does, until `ends` is set.
fn forward(Sockets { tcp, udp }: &Sockets, to: SocketAddr, ends: &AtomicBool) {
    let (listener, socket): (&TcpListener, &UdpSocket) = (&tcp[0], &udp[0]);
    listener.set_nonblocking(true).unwrap();
    socket.set_nonblocking(true).unwrap();
    let mut datagram = [0; 2048];
    scope(|threads| {
        while !ends.load(Relaxed) {
            while let Ok(len) = uninterrupted(|| socket.recv(&mut datagram)) {
                let _ = socket.send_to(&datagram[..len], to);
            }
            while let Ok((client, from)) = listener.accept() {
                let Ok(server) = connect_from_another_port(to, from.port()) else { continue };
                client.set_nonblocking(false).unwrap();
                let back = (server.try_clone().unwrap(), client.try_clone().unwrap());
                for (mut from, mut to) in [(client, server), back] {
                    threads.spawn(move || {
                        let _ = copy(&mut from, &mut to);
                        let _ = to.shutdown(Shutdown::Write);
                    });
                }
            }
            sleep(POLL);
        }
    });
}

/// Ends the proxies, also if the test fails.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

#[test]
fn a_node_behind_a_proxy_says_once_that_it_has_no_watch() {
    const WARNING: &str = "this node has no watch";
    let proxies = [bound_sockets(), bound_sockets()];
    let ends = AtomicBool::new(false);
    let records = Arc::new(Mutex::new(Vec::new()));
    scope(|threads| {
        let _ending = Ending(&ends);
        let [a, b] = [("a", &proxies[0]), ("b", &proxies[1])].map(|(name, proxy)| {
            let advertised = proxy.tcp[0].local_addr().unwrap();
            let config = Config {
                advertise_addr: Some(advertised.ip()),
                advertise_port: advertised.port(),
                ..loopback(name)
            };
            let node = Gossip::new(config).unwrap();
            let (to, ends) = (node.local_addr(), &ends);
            threads.spawn(move || forward(proxy, to, ends));
            node
        });
        let kept = Arc::clone(&records);
        a.set_log(
            LogLevel::Warn,
            Some(Arc::new(move |record: &Record| kept.lock().unwrap().push(record.clone()))),
        )
        .unwrap();
        a.start().unwrap();
        b.start().unwrap();
        for id in [1, 2] {
            let config = PoolConfig { suspicion_mult: 50, ..quick(id) };
            a.register_pool(config.clone(), None).unwrap();
            join(&b.register_pool(config, None).unwrap(), &a);
        }

        eventually("the warning", || {
            records.lock().unwrap().iter().any(|record| record.message.contains(WARNING))
        });
        for pool in a.pools() {
            eventually("the doctor finds it", || {
                let diagnosis = pool.doctor("b", PATIENCE).unwrap();
                diagnosis.findings == [Finding::NoWatch] && diagnosis.check(CheckKind::Watch).is_some()
            });
        }
        a.shutdown(PATIENCE).unwrap();
    });

    let records = records.lock().unwrap();
    let warnings: Vec<_> = records.iter().filter(|record| record.message.contains(WARNING)).collect();
    assert!(warnings.len() == 1 && warnings[0].fields.contains("exclude the gossip port"), "{warnings:?}");
}
