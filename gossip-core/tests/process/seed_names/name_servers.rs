//! Name servers that are slow, dead or not listed.

use super::*;

#[test]
fn srv_targets_may_be_addresses_or_in_the_hosts_file_and_the_default_server_is_local() {
    if !is_inside() {
        return;
    }
    serve_names(
        "127.0.0.1",
        "srv-host=_g._tcp.test,127.0.0.2,7001\nsrv-host=_g._tcp.test,in-hosts.test,7001",
    );
    fs::write("/etc/resolv.conf", "# no server\n").unwrap();
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) = start(None, 7000, quick(1));

    assert_eq!(reached(&pool, "dnssrv+_g._tcp.test"), ["127.0.0.2:7001", "127.0.0.3:7001"]);
}

/// Serves `records` at 127.0.0.53, only over UDP. The response is delayed if the query contains `slow`.
fn serve_slowly(records: &str, delay: Duration) {
    serve_names("127.0.0.54", records);
    let relay = Arc::new(UdpSocket::bind("127.0.0.53:53").unwrap());
    thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok((len, client)) = uninterrupted(|| relay.recv_from(&mut buffer)) {
            let relay = Arc::clone(&relay);
            thread::spawn(move || {
                if buffer[..len].windows(4).any(|part| part == b"slow") {
                    thread::sleep(delay);
                }
                let server = UdpSocket::bind("127.0.0.1:0").unwrap();
                server.send_to(&buffer[..len], "127.0.0.54:53").unwrap();
                let len = uninterrupted(|| server.recv(&mut buffer)).unwrap();
                relay.send_to(&buffer[..len], client).unwrap();
            });
        }
    });
}

#[test]
fn a_slow_server_is_heard_behind_a_dead_one_and_many_search_domains() {
    if !is_inside() {
        return;
    }
    let _dead = (UdpSocket::bind("127.0.0.52:53").unwrap(), TcpListener::bind("127.0.0.52:53").unwrap());
    serve_slowly(
        "host-record=a.test,127.0.0.1\nsrv-host=_slow._tcp.test,a.test,7001",
        Duration::from_secs(3),
    );
    let text = "nameserver 127.0.0.52\nnameserver 127.0.0.53\nsearch a b c d e f g h\n";
    fs::write("/etc/resolv.conf", text).unwrap();
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) = start(None, 7000, quick(1));

    assert_eq!(reached(&pool, "dnssrv+_slow._tcp.test"), ["127.0.0.1:7001"]);
}

#[test]
fn configured_seeds_are_joined_however_late_their_names_resolve() {
    if !is_inside() {
        return;
    }
    let records = "host-record=quick.test,127.0.0.1\nhost-record=slow.test,127.0.0.1
        srv-host=_g._tcp.test,quick.test,7009\nsrv-host=_g._tcp.test,slow.test,7001";
    serve_slowly(records, Duration::from_secs(3));
    let _seed = start(None, 7001, quick(1));
    let impatient = |seed| PoolConfig { tcp_timeout: Duration::from_secs(2), ..seeded(seed) };

    let nodes = [(7002, "slow.test:7001"), (7003, "dnssrvnoa+_g._tcp.test")];
    for (_node, pool, _) in &nodes.map(|(port, seed)| start(None, port, impatient(seed))) {
        eventually("it has joined", || pool.num_members() > 1);
    }
}

#[test]
fn a_slow_server_is_heard_although_the_next_one_denies_the_name() {
    if !is_inside() {
        return;
    }
    serve_slowly("srv-host=_slow._tcp.test,127.0.0.1,7001", Duration::from_secs(3));
    serve_names("127.0.0.55", "");
    fs::write("/etc/resolv.conf", "nameserver 127.0.0.53\nnameserver 127.0.0.55\n").unwrap();
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) = start(None, 7000, quick(1));

    assert_eq!(reached(&pool, "dnssrv+_slow._tcp.test"), ["127.0.0.1:7001"]);
}
