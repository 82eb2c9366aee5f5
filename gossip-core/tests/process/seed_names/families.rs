//! IPv4 and IPv6, with and without a configured `bind_addr`.

use gossip_core::{CONFIG_KEYS, config_keys};

use super::*;

fn with_both_wildcards(port: u16) -> Config {
    let mut config = Config { bind_port: port, ..Config::default() };
    config_keys::set(CONFIG_KEYS, &mut config, "bind_addr", "0.0.0.0,::").unwrap();
    config
}

fn run(script: &str) {
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success(), "{script}");
}

#[test]
fn a_node_that_asks_for_both_families_prefers_a_private_address() {
    if !is_inside() {
        return;
    }
    run("ip addr del 10.0.0.5/24 dev eth0; ip addr add 203.0.113.5/24 dev eth0");
    let advertised = |config| Gossip::new(config).map(|node| node.advertise_addr().to_string());

    assert_eq!(advertised(Config::default()).unwrap(), "203.0.113.5:7946");
    assert_eq!(advertised(with_both_wildcards(7001)).unwrap(), "[fd00::5]:7001");
}

#[test]
fn a_node_that_asks_for_both_families_starts_without_ipv6_and_warns() {
    if !is_inside() {
        return;
    }
    let _other = TcpListener::bind("[::1]:7000").unwrap();
    let started = |config| {
        let node = Gossip::new(config).unwrap();
        let (log, warnings) = channel();
        let sink = move |record: &Record| _ = log.send(record.to_string());
        node.set_log(LogLevel::Warn, Some(Arc::new(sink))).unwrap();
        node.start().unwrap();
        let bound = node.local_addrs().len();
        node.shutdown(PATIENCE).unwrap();
        (bound, warnings.try_iter().filter(|text| text.contains("only on ipv4")).collect::<Vec<_>>())
    };
    let mut reversed = with_both_wildcards(7000);
    config_keys::set(CONFIG_KEYS, &mut reversed, "bind_addr", "::,0.0.0.0").unwrap();

    for config in [with_both_wildcards(7000), reversed] {
        let (bound, warnings) = started(config);
        assert!(bound == 1 && matches!(&warnings[..], [one] if one.contains("[::]:7000")), "{warnings:?}");
    }
    assert_eq!(started(Config { bind_port: 7000, ..Config::default() }), (1, Vec::new()));
    assert_eq!(started(with_both_wildcards(7001)), (2, Vec::new()));
    let only_ipv6 = Config { bind_addr: vec!["::".parse().unwrap()], ..with_both_wildcards(7000) };
    assert!(Gossip::new(only_ipv6).is_err());
}

#[test]
fn a_default_node_warns_once_if_its_listeners_have_a_public_ipv6_address() {
    if !is_inside() {
        return;
    }
    let count = |bind, open: fn(&Gossip)| {
        let (node, _, warnings) = start(bind, 7000, quick(1));
        open(&node);
        node.shutdown(PATIENCE).unwrap();
        warnings.try_iter().filter(|text| text.contains("services") && text.contains("2001:db8::5")).count()
    };
    let listeners = |node: &Gossip| drop([node.listen_tcp().unwrap(), node.listen(1).unwrap()]);
    run("ip addr add 2001:db8::5/64 dev eth0 nodad");

    assert_eq!(count(None, listeners), 1);
    assert_eq!(count(None, |node| drop(node.packets().unwrap())), 1);
    assert_eq!(count(None, |_| {}), 0);
    assert_eq!(count(Some("::"), listeners), 0);
}

#[test]
fn a_node_moves_to_ipv4_when_that_arrives() {
    if !is_inside() {
        return;
    }
    run("ip addr del 10.0.0.5/24 dev eth0; printf '10.0.0.9 seed\\nfd00::9 seed\\n' >>/etc/hosts");
    let (_node, pool, _) = start(None, 7000, quick(1));
    let advertised = || pool.local_node().unwrap().addr().to_string();
    pool.join(&["seed"], Duration::from_secs(1)).unwrap_err();
    assert_eq!(advertised(), "[fd00::5]:7000");

    run("ip addr add 10.0.0.5/24 dev eth0");

    eventually("it advertises IPv4", || advertised() == "10.0.0.5:7000");
}

#[test]
fn an_address_that_a_member_sends_to_stays_when_ipv4_arrives() {
    if !is_inside() {
        return;
    }
    run("ip addr del 10.0.0.5/24 dev eth0");
    let (_node, pool, _) = start(None, 7000, quick(1));
    let (_other, other, _) = start(Some("::1"), 7001, quick(1));
    other.ping("[fd00::5]:7000", PATIENCE).unwrap();
    run("ip addr add 10.0.0.5/24 dev eth0");

    pool.join(&["10.0.0.5:1"], PATIENCE).unwrap_err();

    assert_eq!(pool.local_node().unwrap().addr().to_string(), "[fd00::5]:7000");
}

#[test]
fn a_seed_that_finds_itself_on_loopback_advertises_the_network_of_its_first_caller() {
    if !is_inside() {
        return;
    }
    run("mount -t tmpfs none /run; ip netns add other; ip route add default via 10.0.0.1
        ip link add eth1 up type veth peer name eth0 netns other; ip addr add 10.1.0.1/24 dev eth1
        ip -n other link set eth0 up; ip -n other addr add 10.1.0.2/24 dev eth0");
    let (_node, pool, _) = start(None, 7000, seeded("127.0.1.1"));
    let advertised = || pool.local_node().unwrap().addr().to_string();
    assert_eq!(advertised(), "10.0.0.5:7000");

    run(r"ip netns exec other bash -c 'printf \\xfe\\x01 >/dev/tcp/10.1.0.1/7000'");

    eventually("it has moved", || advertised() == "10.1.0.1:7000");
}
