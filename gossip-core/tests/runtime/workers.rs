//! Workers in one process. Each test has a loopback address of its own, and uses the default ports there.

#![cfg(target_os = "linux")]

use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use gossip_core::{Config, ConnectedPool, Error, Finding, Gossip, Pool, PoolConfig, Put, Readiness, connect};
use gossip_testing::uninterrupted;

use super::support::*;

/// Lets nodes that aren't workers join without a key.
const UNENCRYPTED: &[(&str, &str)] = &[("allow_unencrypted", "true")];

pub(crate) struct Host(String);

impl Host {
    pub(crate) fn new() -> Self {
        static HOSTS: AtomicU8 = AtomicU8::new(1);
        let [.., high, low] = std::process::id().to_be_bytes();
        Self(Ipv4Addr::new(127, high | 0x80, low, HOSTS.fetch_add(1, Relaxed)).to_string())
    }

    pub(crate) fn connect(
        &self,
        name: &str,
        settings: &[(&str, &str)],
        timeout: Duration,
    ) -> Result<ConnectedPool, Error> {
        connect(name, &[&[("bind_addr", self.0.as_str())], settings].concat(), timeout)
    }

    pub(crate) fn worker(&self, settings: &[(&str, &str)]) -> ConnectedPool {
        self.connect("shop", settings, PATIENCE).unwrap()
    }

    pub(crate) fn workers(&self, count: usize, settings: &[(&str, &str)]) -> Vec<ConnectedPool> {
        thread::scope(|scope| {
            let starting: Vec<_> = (0..count).map(|_| scope.spawn(|| self.worker(settings))).collect();
            starting.into_iter().map(|worker| worker.join().unwrap()).collect()
        })
    }

    /// A port on which nothing responds, like that of a frozen process.
    pub(crate) fn silent_port(&self, port: u16) -> (TcpListener, UdpSocket) {
        (TcpListener::bind((&*self.0, port)).unwrap(), UdpSocket::bind((&*self.0, port)).unwrap())
    }

    pub(crate) fn seed(&self) -> String {
        format!("{}:7946", self.0)
    }
}

pub(crate) fn value(pool: &Pool, key: &str) -> Option<Vec<u8>> {
    pool.map().unwrap().get(key).map(|entry| entry.value().to_vec())
}

fn ordinary_node() -> (Gossip, Pool) {
    let config = PoolConfig { label: "shop".into(), allow_unencrypted: true, ..PoolConfig::lan(1) };
    let (node, pool, _) = started_with("tool", config);
    (node, pool)
}

fn text_of_ports_in_use(result: Result<ConnectedPool, Error>) -> String {
    let Err(Error::Net(error)) = result else { panic!("{result:?}") };
    assert_eq!(error.io_kind(), Some(ErrorKind::AddrInUse));
    error.to_string()
}

#[test]
fn workers_that_start_together_form_one_pool() {
    let workers = Host::new().workers(5, &[("name", "web")]);

    eventually("all list each other", || workers.iter().all(|worker| worker.num_members() == 5));
    let start = format!("web-{}-", std::process::id());
    assert!(names(&workers[0]).iter().all(|name| name.starts_with(&start)));
    assert_eq!(workers.iter().filter(|worker| worker.node().holds_seed_port()).count(), 1);
}

#[test]
fn a_new_worker_takes_the_lowest_port_and_finds_the_map_on_the_highest() {
    let host = Host::new();
    let _frozen_holder = host.silent_port(7946);
    let old = host.worker(&[("worker_ports", "7999")]);
    old.put("flag", b"on", Put::default()).unwrap();

    let new = host.worker(&[]);

    assert_eq!(new.node().local_addr().port(), 7947);
    assert_eq!(value(&new, "flag").unwrap(), b"on");
}

#[test]
fn a_worker_waits_for_a_frozen_neighbour_and_names_it() {
    let host = Host::new();
    let frozen = host.silent_port(7950);

    let error = host.connect("shop", &[("ready_timeout", "10ms")], Duration::from_millis(200)).unwrap_err();

    assert!(matches!(&error, Error::NotReady(cause) if cause.contains(":7950")), "{error}");
    drop(frozen);
    assert_eq!(host.worker(&[]).node().local_addr().port(), 7947, "the failed call has left nothing open");
}

#[test]
fn a_worker_waits_for_a_neighbour_whose_advertised_address_refuses_connections() {
    let (host, router) = (Host::new(), Host::new());
    let settings = [("advertise_addr", router.0.as_str())];
    let old = host.worker(&settings);
    old.put("flag", b"on", Put::default()).unwrap();

    let new = host.connect("shop", &settings, Duration::ZERO).unwrap();

    eventually("the new worker has repeated its load twice", || {
        assert!(new.why_not_ready().unwrap().is_some(), "it is ready with {:?}", value(&new, "flag"));
        old.stats().unwrap().machine.push_pulls >= 3
    });
    old.disconnect(PATIENCE).unwrap();
    eventually("the new worker is ready", || new.why_not_ready().unwrap().is_none());
}

#[test]
fn hosts_with_equal_names_meet_at_their_seed_ports() {
    let hosts = [Host::new(), Host::new()];
    let seeds = format!("{},{}", hosts[0].0, hosts[1].0);

    let workers = hosts.map(|host| host.connect("shop", &[("seeds", &seeds)], Duration::ZERO).unwrap());

    eventually("both list each other", || workers.iter().all(|worker| worker.num_members() == 2));
    assert_eq!(workers[1].wait_ready(PATIENCE).unwrap(), Readiness::Joined);
}

#[test]
fn the_seed_port_moves_to_another_worker_and_admits_ordinary_nodes() {
    let host = Host::new();
    let (first, second) = (host.worker(UNENCRYPTED), host.worker(UNENCRYPTED));
    assert!(first.node().holds_seed_port() && !second.node().holds_seed_port());

    first.disconnect(PATIENCE).unwrap();

    eventually("the second has the port", || second.node().holds_seed_port());
    let (_node, tool) = ordinary_node();
    assert_eq!(tool.doctor(host.seed().as_str(), PATIENCE).unwrap().findings, [Finding::Healthy]);
    tool.join(&[host.seed()], PATIENCE).unwrap();
    assert_eq!(tool.num_members(), 2);
    second.disconnect(PATIENCE).unwrap();
    host.silent_port(7946);
}

#[test]
fn a_ping_at_the_seed_port_is_answered_from_there() {
    let host = Host::new();
    let _worker = host.worker(UNENCRYPTED);
    // Like a firewall that tracks connections, a connected socket accepts datagrams only from its peer.
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(host.seed()).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();

    socket.send(b"\xfe\x01\xf4\x04shop\x00\x81\xa5SeqNo\x07").unwrap();

    assert!(uninterrupted(|| socket.recv(&mut [0; 2048])).unwrap() > 0);
}

#[test]
fn an_exhausted_range_names_its_setting() {
    let (host, settings) = (Host::new(), [("worker_ports", "7946-7948")]);
    let _workers = host.workers(2, &settings);

    let text = text_of_ports_in_use(host.connect("shop", &settings, PATIENCE));

    assert!(text.starts_with("all worker_ports (7946-7948) are in use; widen"), "{text}");
}

#[test]
fn a_second_application_needs_ports_of_its_own() {
    let host = Host::new();
    let shop = host.worker(&[]);
    shop.put("flag", b"on", Put::default()).unwrap();

    let text = text_of_ports_in_use(host.connect("blog", &[], PATIENCE));

    assert!(text.contains("another application") && text.contains("bind_port"), "{text}");
    let blog = host.connect("blog", &[("bind_port", "8946")], PATIENCE).unwrap();
    assert_eq!((blog.node().local_addr().port(), value(&blog, "flag"), shop.num_members()), (8947, None, 1));
}

#[test]
fn workers_on_any_free_port_meet_at_the_seed_port() {
    let (host, settings) = (Host::new(), [("worker_ports", "0")]);
    let first = host.worker(&settings);
    first.put("flag", b"on", Put::default()).unwrap();

    assert_eq!(value(&host.worker(&settings), "flag").unwrap(), b"on");
}

#[test]
fn only_the_last_holder_of_an_unsaved_map_reports_a_loss() {
    let host = Host::new();
    assert!(!host.worker(&[]).disconnect(PATIENCE).unwrap().writes_may_be_lost, "an empty map loses nothing");
    let (writer, last) = (host.worker(&[]), host.worker(&[]));
    writer.put("flag", b"on", Put::default()).unwrap();
    let pool = Pool::clone(&last);

    assert!(!writer.disconnect(PATIENCE).unwrap().writes_may_be_lost);
    assert!(last.disconnect(PATIENCE).unwrap().writes_may_be_lost);
    assert!(pool.leave_confirmed() && !pool.leave_kept_map());
}

#[test]
fn writers_that_leave_together_do_not_both_report_success() {
    for _ in 0..5 {
        let writers = Host::new().workers(2, &[]);
        let leaves = writers.into_iter().map(|writer| {
            thread::spawn(move || {
                writer.put("flag", b"on", Put::default()).unwrap();
                writer.disconnect(PATIENCE).unwrap().writes_may_be_lost
            })
        });

        let losses: Vec<_> = leaves.collect::<Vec<_>>().into_iter().map(|it| it.join().unwrap()).collect();

        assert!(losses.contains(&true));
    }
}

#[test]
fn a_worker_cannot_inherit_sockets() {
    let config = Config { worker_ports: Some(0..=0), ..loopback("a") };

    let error = Gossip::with_sockets(config, bound_sockets()).unwrap_err();

    assert!(error.to_string().starts_with("worker_ports is set, must be empty"), "{error}");
}
