//! Seeds in SRV records and in both address families, with dnsmasq in a network namespace (Linux, root).

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::env;
use std::fs;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use gossip_core::{Config, Gossip, LogLevel, Pool, PoolConfig, Readiness, Record};
use gossip_testing::uninterrupted;
use support::{PATIENCE, eventually, quick};

/// Set in the process that is in a namespace.
const INSIDE: &str = "GOSSIP_TEST_NAMESPACE";

/// A host with both families, and its own files for names.
const SETUP: &str = "ip link set lo up; ip link add eth0 up type veth peer name peer0; ip link set peer0 up
    ip addr add 10.0.0.5/24 dev eth0; ip addr add fd00::5/64 dev eth0 nodad
    timeout 30 sh -c 'until ip route get fd00::5 | grep -q ^local; do sleep 0.01; done'
    mount -t tmpfs none /mnt; printf 'search other.test test\\nnameserver 127.0.0.53\\n' >/mnt/resolv.conf
    echo 127.0.0.3 in-hosts.test >/mnt/hosts
    mount --bind /mnt/resolv.conf /etc/resolv.conf; mount --bind /mnt/hosts /etc/hosts";

/// Runs the calling test again in namespaces, whose processes end with it. Returns true there.
fn is_inside() -> bool {
    if env::var_os(INSIDE).is_some() {
        return true;
    }
    let test = thread::current().name().unwrap().to_owned();
    let allowed = Command::new("unshare").args(["-nm", "dnsmasq", "--version"]).output();
    if !allowed.as_ref().is_ok_and(|done| done.status.success()) {
        gossip_testing::skip("root, unshare(1) and dnsmasq");
        return false;
    }
    let script = format!("{SETUP}; exec \"$0\" --exact {test} --nocapture");
    let inside = Command::new("unshare")
        .args(["-nmpf", "--kill-child", "sh", "-ec", &script])
        .arg(env::current_exe().unwrap())
        .env(INSIDE, "1")
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&[inside.stdout, inside.stderr].concat()).into_owned();
    assert!(inside.status.success() && output.contains("1 passed"), "{output}");
    false
}

/// Starts dnsmasq at `ip`, with these lines in its configuration. It returns when the server runs.
fn serve_names(ip: &str, records: &str) {
    let options = "no-resolv\nno-hosts\nlocal=/#/\nbind-interfaces\nuser=root\npid-file";
    fs::write("/mnt/dnsmasq.conf", format!("{options}\nlisten-address={ip}\n{records}\n")).unwrap();
    assert!(Command::new("dnsmasq").arg("--conf-file=/mnt/dnsmasq.conf").status().unwrap().success());
    eventually("dnsmasq listens", || TcpStream::connect((ip, 53)).is_ok());
}

/// A started node. Without `bind`, it has the default addresses.
fn start(bind: Option<&str>, port: u16, pool: PoolConfig) -> (Gossip, Pool, Receiver<String>) {
    let mut config = Config { name: format!("n{port}"), bind_port: port, ..Config::default() };
    if let Some(ip) = bind {
        config.bind_addr = vec![ip.parse().unwrap()];
    }
    let node = Gossip::new(config).unwrap();
    let (log, warnings) = channel();
    node.set_log(LogLevel::Warn, Some(Arc::new(move |record: &Record| _ = log.send(record.to_string()))))
        .unwrap();
    let pool = node.register_pool(PoolConfig { allow_unencrypted: true, ..pool }, None).unwrap();
    node.start().unwrap();
    (node, pool, warnings)
}

fn seeded(seed: &str) -> PoolConfig {
    PoolConfig { seeds: vec![seed.into()], tcp_timeout: PATIENCE, ..quick(1) }
}

fn reached(pool: &Pool, seed: &str) -> Vec<String> {
    let mut reached: Vec<_> =
        pool.join(&[seed], PATIENCE).unwrap().reached.iter().map(SocketAddr::to_string).collect();
    reached.sort();
    reached
}

fn failure(pool: &Pool, seed: &str) -> String {
    pool.join(&[seed], PATIENCE).unwrap_err().to_string()
}

#[test]
fn each_prefix_finds_its_seeds() {
    if !is_inside() {
        return;
    }
    serve_names(
        "127.0.0.53",
        "host-record=a.test,127.0.0.1\nhost-record=b.test,::1
        cname=alias.test,a.test
        srv-host=_g._tcp.test,a.test,7001,10\nsrv-host=_g._tcp.test,b.test,7002,20\nsrv-host=_g._tcp.test,gone.test,7003
        srv-host=_alias._tcp.test,alias.test,7001
        srv-host=_hosts._tcp.test,in-hosts.test,7001
        srv-host=_gone._tcp.test,gone.test,7001
        srv-host=_none._tcp.test",
    );
    let _seeds = [7001, 7002].map(|port| start(None, port, quick(1)));
    let (_node, pool, _) = start(None, 7000, seeded("dnssrv+_g._tcp"));

    assert_eq!(pool.wait_ready(PATIENCE).unwrap(), Readiness::Joined);
    for seed in ["dnssrv+_g._tcp.test", "dnssrvnoa+_g._tcp.test."] {
        assert_eq!(reached(&pool, seed), ["127.0.0.1:7001", "[::1]:7002"], "{seed}");
    }
    assert_eq!(reached(&pool, "dnssrv+_g._tcp.test:7002"), ["127.0.0.1:7002", "[::1]:7002"]);
    assert_eq!(reached(&pool, "dnssrv+_alias._tcp.test"), ["127.0.0.1:7001"]);
    assert_eq!(reached(&pool, "dnssrvnoa+_hosts._tcp.test"), ["127.0.0.3:7001"]);
    assert_eq!(reached(&pool, "n7001/dns+a.test:7001"), ["127.0.0.1:7001"]);
    for (seed, reason) in [
        ("dnssrv+a.test", "has no SRV record"),
        ("dnssrv+_none._tcp.test", "has no SRV record"),
        ("dnssrv+_gone._tcp.test", "no target of its SRV records has an address"),
    ] {
        assert!(failure(&pool, seed).contains(reason), "{}", failure(&pool, seed));
    }
}

/// Forty records, far more than fit into a datagram. They all lead to port 7001.
fn many_records() -> String {
    let record =
        |n| format!("host-record=pod-{n}.test,127.0.1.{n}\nsrv-host=_g._tcp.test,pod-{n}.test,7001\n");
    (1..=40).map(record).collect()
}

#[test]
fn a_truncated_response_is_fetched_again_over_tcp() {
    if !is_inside() {
        return;
    }
    serve_names("127.0.0.53", &many_records());
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) = start(None, 7000, quick(1));

    let joined = pool.join(&["dnssrv+_g._tcp.test"], PATIENCE).unwrap();

    assert_eq!(joined.reached.len() + joined.failed.len(), 40);
}

#[test]
fn without_tcp_the_records_of_a_truncated_response_are_used() {
    if !is_inside() {
        return;
    }
    serve_names("127.0.0.54", &many_records());
    let relay = UdpSocket::bind("127.0.0.53:53").unwrap();
    thread::spawn(move || {
        let server = UdpSocket::bind("127.0.0.1:0").unwrap();
        let mut buffer = [0; 4096];
        while let Ok((len, client)) = uninterrupted(|| relay.recv_from(&mut buffer)) {
            server.send_to(&buffer[..len], "127.0.0.54:53").unwrap();
            let len = uninterrupted(|| server.recv(&mut buffer)).unwrap();
            relay.send_to(&buffer[..len], client).unwrap();
        }
    });
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) = start(None, 7000, quick(1));

    let joined = pool.join(&["dnssrv+_g._tcp.test"], PATIENCE).unwrap();

    assert!((1..40).contains(&(joined.reached.len() + joined.failed.len())), "{joined:?}");
}

#[test]
fn the_servers_of_a_pool_are_asked_for_srv_records() {
    if !is_inside() {
        return;
    }
    serve_names("127.0.0.54", "host-record=a.test,127.0.0.1\nsrv-host=_g._tcp.test,a.test,7001");
    fs::write("/mnt/own.conf", "nameserver 127.0.0.54").unwrap();
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) =
        start(None, 7000, PoolConfig { dns_config_path: "/mnt/own.conf".into(), ..quick(1) });

    assert_eq!(reached(&pool, "dnssrvnoa+_g._tcp.test"), ["127.0.0.1:7001"]);
}

#[test]
fn a_default_node_uses_ipv6_only_if_its_seeds_have_no_ipv4() {
    if !is_inside() {
        return;
    }
    serve_names("127.0.0.53", "host-record=v6.test,fd00::5\nhost-record=both.test,10.0.0.5,fd00::5");
    let _seeds = [start(Some("::"), 7001, quick(1)), start(Some("0.0.0.0"), 7002, quick(1))];

    for (port, seed, advertised) in [(7003, "v6.test:7001", "fd00::5"), (7004, "both.test:7002", "10.0.0.5")]
    {
        let (_node, pool, _) = start(None, port, seeded(seed));

        assert_eq!(pool.wait_ready(PATIENCE).unwrap(), Readiness::Joined);
        assert_eq!(pool.local_node().unwrap().addr().ip(), advertised.parse::<IpAddr>().unwrap());
        pool.ping(seed, PATIENCE).unwrap();
    }
}

#[test]
fn a_node_that_is_joined_first_still_chooses_its_address_by_its_seeds() {
    if !is_inside() {
        return;
    }
    let config = PoolConfig { reconnect_interval: Duration::ZERO, ..seeded("v6.test:7002") };
    let (_node, pool, _) = start(None, 7001, config);
    eventually("the first lookup has failed", || pool.stats().unwrap().machine.seeds_unresolved > 0);
    serve_names("127.0.0.53", "host-record=v6.test,fd00::5");
    let (_joiner, joiner, _) = start(None, 7002, quick(1));

    joiner.join(&["v6.test:7001"], PATIENCE).unwrap();

    assert_eq!(pool.local_node().unwrap().addr(), "[fd00::5]:7001".parse().unwrap());
}

#[test]
fn only_a_seed_without_a_usable_address_causes_a_warning() {
    if !is_inside() {
        return;
    }
    serve_names("127.0.0.53", "host-record=v6.test,fd00::5\nhost-record=both.test,10.0.0.5,fd00::5");
    let _seed = start(Some("0.0.0.0"), 7001, quick(1));
    // Without retries, a failure is logged at once.
    let once = |seed| PoolConfig { reconnect_interval: Duration::ZERO, ..seeded(seed) };

    let (_healthy, pool, quiet) = start(None, 7002, once("both.test:7001"));
    eventually("it has joined", || pool.num_members() == 2);
    let (_alone, pool, warnings) = start(Some("0.0.0.0"), 7003, once("v6.test:7001"));

    let warning =
        std::iter::repeat_with(|| warnings.recv_timeout(PATIENCE).unwrap()).find(|it| it.contains("seed"));
    for message in [warning.unwrap(), failure(&pool, "v6.test:7001")] {
        assert!(
            message.contains("is IPv6, and this node uses IPv4") && message.contains("bind_addr"),
            "{message}"
        );
    }
    assert_eq!(quiet.try_iter().find(|warning| warning.contains("seed")), None);
}

#[test]
fn a_default_node_starts_although_ipv6_cannot_be_bound() {
    if !is_inside() {
        return;
    }
    let _other = TcpListener::bind("[::1]:7000").unwrap();

    let (node, ..) = start(None, 7000, quick(1));

    assert_eq!(node.local_addrs(), ["0.0.0.0:7000".parse().unwrap()]);
}

#[path = "seed_names/families.rs"]
mod families;
#[path = "seed_names/name_servers.rs"]
mod name_servers;
#[path = "seed_names/search_list.rs"]
mod search_list;
