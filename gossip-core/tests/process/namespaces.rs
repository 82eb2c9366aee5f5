//! Hosts with addresses and name servers of their own, each in a network namespace (Linux, root).

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::env;
use std::fs;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6, TcpListener, UdpSocket};
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use gossip_core::internal::net::address::source::{AdvertisedSource, source_towards, stable};
use gossip_core::{Config, Finding, Gossip, LogLevel, Pool, PoolConfig, Record};
use gossip_testing::uninterrupted;
use support::{PATIENCE, eventually, join, loopback, on_message, started};

/// Names the test whose process is in a namespace already.
const INSIDE: &str = "GOSSIP_TEST_NAMESPACE";

/// `card NAME ADDRESS/LENGTH...` adds a network card with these addresses. The system receives for a new IPv6
/// address a moment later, when its route is there.
const CARD: &str = "card() { n=$1; shift; ip link add $n type veth peer name p$n; ip link set $n up; \
                    ip link set p$n up; for a in $@; do ip addr add $a dev $n nodad; \
                    timeout 30 sh -c \"until ip route get ${a%/*} | grep -q ^local; do sleep 0.01; done\"; \
                    done; }";

/// The bridge of a container engine, with one container.
const DOCKER: &str = "ip link add docker0 type bridge; card vd; ip link set vd master docker0; \
                      ip link set docker0 up; ip addr add 172.17.0.1/16 dev docker0";

/// Runs `body` in a process with a network of its own, in which `setup` has made the interfaces.
/// Skips the test where that is not allowed.
fn on_a_host(test: &str, setup: &str, body: impl FnOnce()) {
    if env::var(INSIDE).is_ok_and(|inside| inside == test) {
        return body();
    }
    let allowed = Command::new("unshare").args(["-n", "-m", "true"]).output();
    if !allowed.as_ref().is_ok_and(|done| done.status.success()) {
        return gossip_testing::skip("root and unshare(1)");
    }
    let script =
        format!("set -e; {CARD}; ip link set lo up; {setup}; exec \"$0\" --exact {test} --nocapture");
    let inside = Command::new("unshare")
        .args(["-n", "-m", "sh", "-c", &script])
        .arg(env::current_exe().unwrap())
        .env(INSIDE, test)
        .output()
        .unwrap();
    let said = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert!(inside.status.success(), "{}{}", said(&inside.stdout), said(&inside.stderr));
    assert!(said(&inside.stdout).contains("1 passed"), "{}", said(&inside.stdout));
}

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

/// Many of these tests name addresses that the host lacks.
fn quick(id: u8) -> PoolConfig {
    PoolConfig { allow_unencrypted: true, ..support::quick(id) }
}

/// A started node on every address of the host, and its pool.
fn on_all(name: &str, edit: impl FnOnce(&mut Config)) -> (Gossip, Pool) {
    let mut config = Config { bind_addr: vec![ip("0.0.0.0"), ip("::")], ..loopback(name) };
    edit(&mut config);
    let gossip = Gossip::new(config).unwrap();
    let pool = gossip.register_pool(quick(1), None).unwrap();
    gossip.start().unwrap();
    (gossip, pool)
}

#[test]
fn an_answer_leaves_from_the_address_that_was_asked_in_both_families() {
    let setup = "card eth0 10.0.0.5/24 10.0.0.6/24 fd00::5/64 fd00::6/64";
    on_a_host("an_answer_leaves_from_the_address_that_was_asked_in_both_families", setup, || {
        let (gossip, _pool) = on_all("a", |config| config.advertise_addr = Some(ip("10.0.0.5")));
        let packets = gossip.packets().unwrap();
        for (from, asked) in
            [("127.0.0.1", "10.0.0.5"), ("127.0.0.1", "10.0.0.6"), ("::1", "fd00::5"), ("::1", "fd00::6")]
        {
            let client = UdpSocket::bind((ip(from), 0)).unwrap();
            client.set_read_timeout(Some(PATIENCE)).unwrap();
            // From now on it receives nothing from any other address.
            client.connect((ip(asked), gossip.local_addr().port())).unwrap();
            client.send(b"question").unwrap();
            let question = packets.recv(Some(PATIENCE)).unwrap();
            packets.send_to(b"answer", question.from).unwrap();

            assert_eq!(uninterrupted(|| client.recv(&mut [0; 9])).unwrap(), 6, "{asked}");
        }
    });
}

#[test]
fn an_answer_leaves_from_the_link_local_address_that_was_asked() {
    let setup = "card eth0 fe80::5/64 fe80::6/64 fd00::5/64";
    on_a_host("an_answer_leaves_from_the_link_local_address_that_was_asked", setup, || {
        let (gossip, _pool) = on_all("a", |config| config.advertise_addr = Some(ip("fd00::5")));
        let packets = gossip.packets().unwrap();
        let card = nix::net::if_::if_nametoindex("eth0").unwrap();
        for last in [5, 6] {
            let addr =
                |last, port| SocketAddrV6::new(Ipv6Addr::new(0xFE80, 0, 0, 0, 0, 0, 0, last), port, 0, card);
            let client = UdpSocket::bind(addr(5, 0)).unwrap();
            client.set_read_timeout(Some(PATIENCE)).unwrap();
            client.connect(addr(last, gossip.local_addr().port())).unwrap();
            client.send(b"question").unwrap();
            let question = packets.recv(Some(PATIENCE)).unwrap();
            packets.send_to(b"answer", question.from).unwrap();

            assert_eq!(uninterrupted(|| client.recv(&mut [0; 9])).unwrap(), 6, "fe80::{last}");
        }
    });
}

#[test]
fn a_source_that_could_not_be_known_is_looked_for_again() {
    let setup = "card eth0 10.0.0.5/24 10.0.0.6/24";
    on_a_host("a_source_that_could_not_be_known_is_looked_for_again", setup, || {
        let mut source =
            AdvertisedSource::new(ip("10.0.0.6"), &["0.0.0.0:1".parse().unwrap()]).unwrap().unwrap();
        let peer = SocketAddr::new(ip("10.9.0.1"), 1);

        assert_eq!(source.towards(peer), None, "there is no route");
        run("ip route add 10.9.0.0/24 via 10.0.0.1");

        assert_eq!(source.towards(peer), Some(ip("10.0.0.6")));
    });
}

#[test]
fn a_temporary_address_is_replaced_by_the_stable_one() {
    let setup = "ip link add near type veth peer name far; \
                 echo 2 > /proc/sys/net/ipv6/conf/near/use_tempaddr; \
                 echo 0 > /proc/sys/net/ipv6/conf/near/accept_dad; \
                 ip link set near up; ip link set far up; \
                 ip addr add fd00::5/64 dev near mngtmpaddr nodad";
    on_a_host("a_temporary_address_is_replaced_by_the_stable_one", setup, || {
        let fixed = ip("fd00::5");
        let source = || source_towards("[fd00::99]:1".parse().unwrap()).filter(|ip| *ip != fixed);
        eventually("the temporary address is in use", || {
            source().is_some_and(|ip| ip.to_string().starts_with("fd00:"))
        });

        eventually("the stable address replaces it", || source().map(stable) == Some(fixed));
        assert_eq!(stable(fixed), fixed);
    });
}

#[test]
fn no_connection_leads_to_itself() {
    // The system has one port to choose from, and takes it as the source of a connection to it.
    let setup = "echo 40000 40000 > /proc/sys/net/ipv4/ip_local_port_range";
    on_a_host("no_connection_leads_to_itself", setup, || {
        let free = "127.0.0.1:40000";

        let error = gossip_core::dial(free, None, PATIENCE).unwrap_err();
        assert!(error.to_string().contains("Connection refused (os error"), "{error}");
        let gossip = Gossip::new(Config { bind_port: 7946, ..loopback("a") }).unwrap();
        let pool = gossip.register_pool(quick(1), None).unwrap();
        gossip.start().unwrap();
        let error = pool.join(&[free], PATIENCE).unwrap_err();
        assert!(error.to_string().contains("refused"), "{error}");

        TcpListener::bind(free).expect("the service can start");
    });
}

/// Waits until a member that advertises 10.0.0.6 is known as the sender by it.
fn is_known_by_second_address(changes: impl FnOnce()) {
    let (a, pool_a) = on_all("a", |config| config.advertise_addr = Some(ip("10.0.0.6")));
    changes();
    let (told, messages) = channel();
    let b = Gossip::new(Config { bind_addr: vec![ip("10.0.0.7")], ..loopback("b") }).unwrap();
    let hears = on_message(move |message| drop(told.send((message.sender.clone(), message.from))));
    let pool_b = b.register_pool(quick(1), Some(hears)).unwrap();
    b.start().unwrap();
    join(&pool_b, &a);
    eventually("a knows b", || pool_a.members().find(b"b").is_some());

    let to = pool_a.members().find(b"b").unwrap().clone();
    let second = (Some("a".into()), SocketAddr::new(ip("10.0.0.6"), a.local_addr().port()));
    eventually("b knows the sender", || {
        pool_a.send_best_effort(&to, b"it is me").unwrap();
        messages.recv_timeout(PATIENCE).unwrap() == second
    });
}

#[test]
fn a_member_is_known_as_the_sender_by_its_second_address() {
    let setup = "card eth0 10.0.0.5/24 10.0.0.6/24 10.0.0.7/24";
    on_a_host("a_member_is_known_as_the_sender_by_its_second_address", setup, || {
        is_known_by_second_address(|| {});
    });
}

#[test]
fn a_member_is_known_as_the_sender_by_an_address_that_it_takes_over_later() {
    let setup = "card eth0 10.0.0.5/24 10.0.0.7/24";
    on_a_host("a_member_is_known_as_the_sender_by_an_address_that_it_takes_over_later", setup, || {
        is_known_by_second_address(|| run("ip addr add 10.0.0.6/24 dev eth0"));
    });
}

/// The address that a node on all addresses announces before it knows another member, or why there is none.
fn told(bind: &[&str], seeds: &[&str]) -> Result<IpAddr, String> {
    let bind_addr = bind.iter().map(|addr| ip(addr)).collect();
    let gossip = Gossip::new(Config { bind_addr, ..loopback("a") }).map_err(|error| error.to_string())?;
    let seeds = seeds.iter().map(|seed| (*seed).to_owned()).collect();
    let pool = gossip.register_pool(PoolConfig { seeds, ..quick(1) }, None).unwrap();
    gossip.start().unwrap();
    let told = pool.local_node().unwrap().addr();
    assert_eq!(told, gossip.advertise_addr());
    Ok(told.ip())
}

/// Changes the network of this namespace.
fn run(command: &str) {
    let done = Command::new("sh").args(["-ec", command]).output().unwrap();
    assert!(done.status.success(), "{command}: {}", String::from_utf8_lossy(&done.stderr));
}

#[test]
fn containers_do_not_change_the_advertised_address() {
    let setup = format!(
        "card eth0 45.67.89.10/24; ip route add default via 45.67.89.1; card vpn 10.8.0.2/24; \
                 {DOCKER}; \
                 mount -t tmpfs none /proc"
    );
    on_a_host("containers_do_not_change_the_advertised_address", &setup, || {
        assert_eq!(told(&["0.0.0.0"], &[]), Ok(ip("10.8.0.2")));
        run("ip link del vpn");
        assert_eq!(told(&["0.0.0.0"], &[]), Ok(ip("45.67.89.10")));
    });
}

#[test]
fn the_address_that_leads_to_the_seeds_is_advertised() {
    let setup = "card eth0 10.1.0.5/24; ip route add default via 10.1.0.1; card eth1 10.2.0.5/24 fd00::5/64";
    on_a_host("the_address_that_leads_to_the_seeds_is_advertised", setup, || {
        assert_eq!(told(&["0.0.0.0"], &[]), Ok(ip("10.1.0.5")));
        assert_eq!(told(&["0.0.0.0"], &["10.2.0.9"]), Ok(ip("10.2.0.5")));
        assert_eq!(told(&["0.0.0.0", "::"], &["[fd00::9]:7946", "10.1.0.9"]), Ok(ip("fd00::5")));
        // The port does not listen there.
        assert_eq!(told(&["0.0.0.0"], &["fd00::9", "10.2.0.9"]), Ok(ip("10.2.0.5")));
        // A seed on this host says nothing of the way to others.
        assert_eq!(told(&["0.0.0.0"], &["127.0.0.1:1"]), Ok(ip("10.1.0.5")));

        let (_a, pool) = on_all("a", |_| {});
        pool.join(&["10.2.0.5:1"], PATIENCE).unwrap_err();
        assert_eq!(pool.local_node().unwrap().addr().ip(), ip("10.2.0.5"));
    });
}

#[test]
fn a_host_with_only_ipv6_advertises_it_or_says_what_to_bind() {
    on_a_host("a_host_with_only_ipv6_advertises_it_or_says_what_to_bind", "card eth0 2600::5/64", || {
        assert_eq!(told(&["::"], &[]), Ok(ip("2600::5")));
        let error = told(&["0.0.0.0"], &[]).unwrap_err();
        assert!(error.contains("2600::5") && error.contains("add :: to bind_addr"), "{error}");
    });
}

/// The warnings of a node.
fn warnings(gossip: &Gossip) -> Receiver<String> {
    let (log, warnings) = channel();
    let sink = move |record: &Record| drop(log.send(record.to_string()));
    gossip.set_log(LogLevel::Warn, Some(Arc::new(sink))).unwrap();
    warnings
}

fn wait_for_loss(of: &str, warnings: &Receiver<String>) {
    let deadline = Instant::now() + PATIENCE;
    let is_told = |text: String| text.contains("no longer has its advertised address") && text.contains(of);
    while !is_told(warnings.recv_timeout(deadline - Instant::now()).unwrap()) {}
}

#[test]
fn a_host_whose_address_changes_advertises_the_new_one() {
    let setup = format!("card eth0 10.0.0.5/24; {DOCKER}");
    on_a_host("a_host_whose_address_changes_advertises_the_new_one", &setup, || {
        let (a, pool_a) = on_all("a", |_| {});
        let warnings = warnings(&a);
        let b = Gossip::new(loopback("b")).unwrap();
        let pool_b = b.register_pool(quick(1), None).unwrap();
        b.start().unwrap();
        pool_b.join(&[format!("10.0.0.5:{}", a.local_addr().port())], PATIENCE).unwrap();
        let known = || pool_b.members().find(b"a").map(|member| member.addr().ip());
        assert_eq!(known(), Some(ip("10.0.0.5")));

        run("ip addr del 10.0.0.5/24 dev eth0");
        // Meanwhile it advertises no address that only containers reach.
        wait_for_loss("10.0.0.5", &warnings);
        assert_eq!(a.advertise_addr().ip(), ip("10.0.0.5"));
        run("ip addr add 10.0.0.6/24 dev eth0");

        eventually("b knows the new address", || known() == Some(ip("10.0.0.6")));
        assert_eq!(pool_a.local_node().unwrap().addr(), a.advertise_addr());
        eventually("both are members", || pool_a.num_members() == 2 && pool_b.num_members() == 2);
    });
}

/// It takes two seconds: it looks for the network once in a second.
#[test]
fn a_pool_that_waits_for_the_network_sleeps_meanwhile() {
    on_a_host("a_pool_that_waits_for_the_network_sleeps_meanwhile", "true", || {
        let begun = Instant::now();
        let until = |age: u64| {
            while begun.elapsed() < Duration::from_millis(age) {
                sleep(Duration::from_millis(10));
            }
        };
        let gossip = Gossip::new(Config { bind_addr: vec![ip("0.0.0.0")], ..loopback("a") }).unwrap();
        // Not together with what else is done once in a second of the age of the node.
        until(500);
        let pool = gossip.register_pool(quick(1), None).unwrap();
        gossip.start().unwrap();

        // Something to do in between.
        until(1100);
        pool.stats().unwrap();
        until(2100);

        let turns = pool.stats().unwrap().turn_duration.count();
        assert!(turns < 500, "{turns}");
    });
}

#[test]
fn the_loss_of_a_given_address_is_logged() {
    let setup = "card eth0 10.0.0.5/24 10.0.0.6/24";
    on_a_host("the_loss_of_a_given_address_is_logged", setup, || {
        let (a, pool) = on_all("a", |config| config.advertise_addr = Some(ip("10.0.0.6")));
        let (b, ..) = started("b");
        let warnings = warnings(&a);

        run("ip addr del 10.0.0.6/24 dev eth0");

        wait_for_loss("10.0.0.6", &warnings);
        assert_eq!(pool.local_node().unwrap().addr().ip(), ip("10.0.0.6"));
        let diagnosis = pool.doctor(&b.local_addr().to_string(), PATIENCE).unwrap();
        assert_eq!(diagnosis.findings, [Finding::AddressLost], "{diagnosis}");
    });
}

#[test]
fn a_shutdown_does_not_wait_for_a_silent_name_server() {
    // The system's resolver waits for 150 s, which is the most that resolv.conf(5) allows.
    let setup = "card eth0 10.0.0.5/24; ip neigh add 10.0.0.53 lladdr 02:00:00:00:00:01 dev eth0 nud permanent; \
                 conf=$(mktemp); echo nameserver 10.0.0.53 > $conf; \
                 echo options timeout:30 attempts:5 >> $conf; mount --bind $conf /etc/resolv.conf; rm $conf";
    on_a_host("a_shutdown_does_not_wait_for_a_silent_name_server", setup, || {
        let asks = || {
            let tasks = fs::read_dir("/proc/self/task").unwrap();
            let mut names = tasks.filter_map(|task| fs::read_to_string(task.ok()?.path().join("comm")).ok());
            names.any(|name| name.trim() == "gossip-resolve")
        };
        let gossip = Gossip::new(loopback("a")).unwrap();
        let seeds = vec!["gossip.example.com".to_owned()];
        let _pool = gossip.register_pool(PoolConfig { seeds, ..quick(1) }, None).unwrap();
        gossip.start().unwrap();
        eventually("the name is being looked up", asks);

        let begun = Instant::now();
        gossip.shutdown(Duration::from_secs(3600)).unwrap();

        assert!(begun.elapsed() < PATIENCE, "{:?}", begun.elapsed());
        assert!(asks(), "the system's resolver has answered, so this shows nothing");
    });
}
