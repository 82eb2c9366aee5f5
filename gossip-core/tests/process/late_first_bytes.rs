//! Gossip streams whose first bytes come later than `sniff_timeout`, on a port that the application serves, too.

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::io::{Read, Write, copy};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use gossip_core::{Config, Error, Gossip, Key, Keyring, LogLevel, PoolConfig, Record};
use support::{PATIENCE, loopback, quick, started_with};

/// What the application does with a new connection.
type Serve = fn(&mut TcpStream);

/// Greets, as the servers of mail do.
const MAIL: Serve = |client| {
    let _ = client.write_all(b"220 mail.example.com\r\n");
    let _ = client.read(&mut [0; 1]);
};

/// Begins with a SETTINGS frame, as servers of HTTP/2 may.
const HTTP2: Serve = |client| {
    let _ = client.write_all(b"\0\0\0\x04\0\0\0\0\0");
    let _ = client.read(&mut [0; 1]);
};

/// Ends a connection that doesn't begin with the application's protocol.
const SILENT: Serve = |client| drop(client.read(&mut [0; 1]));

fn patient() -> PoolConfig {
    PoolConfig { tcp_timeout: PATIENCE, ..quick(1) }
}

fn encrypted() -> PoolConfig {
    PoolConfig { keyring: Keyring::new([], Some(Key::new(&[7; 32]).unwrap())).unwrap(), ..patient() }
}

/// A node whose application serves silent connections, and its warnings. `way` leads there: the first bytes
/// of the first `late` connections come when the application has them.
struct Served {
    gossip: Gossip,
    way: SocketAddr,
    warnings: Receiver<String>,
}

fn served(pool: PoolConfig, serve: Serve, late: usize) -> Served {
    let config = Config { sniff_timeout: Duration::from_secs(1), ..loopback("served") };
    let gossip = Gossip::new(config).unwrap();
    let (log, warnings) = channel();
    let sink = move |record: &Record| drop(log.send(record.to_string()));
    gossip.set_log(LogLevel::Warn, Some(Arc::new(sink))).unwrap();
    gossip.register_pool(pool, None).unwrap();
    gossip.start().unwrap();
    let (listener, (accepts, accepted)) = (gossip.listen_tcp().unwrap(), channel());
    thread::spawn(move || {
        while let Ok((mut client, _)) = listener.accept(None) {
            let _ = accepts.send(());
            thread::spawn(move || serve(&mut client));
        }
    });
    let way = lossy_way(gossip.local_addr(), late, accepted);
    Served { gossip, way, warnings }
}

/// Passes connections on to `to`, one after the other. The first bytes of the first `late` ones wait for `accepted`.
fn lossy_way(to: SocketAddr, late: usize, accepted: Receiver<()>) -> SocketAddr {
    let way = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = way.local_addr().unwrap();
    thread::spawn(move || {
        for (count, client) in way.incoming().enumerate() {
            let (mut client, mut server) = (client.unwrap(), TcpStream::connect(to).unwrap());
            let (mut answers, mut back) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            if count < late {
                let _ = accepted.recv();
            }
            thread::spawn(move || copy(&mut client, &mut server));
            thread::spawn(move || {
                let _ = copy(&mut answers, &mut back);
                let _ = back.shutdown(Shutdown::Both);
            });
        }
    });
    addr
}

#[test]
fn a_request_routed_to_the_application_is_repeated_and_the_server_logs_it() {
    for serve in [MAIL, HTTP2, SILENT] {
        let served = served(patient(), serve, 1);
        let (_a, pool, _) = started_with("a", patient());

        pool.join(&[served.way.to_string()], PATIENCE).unwrap();

        assert_eq!(pool.num_members(), 2);
        let warning = served.warnings.recv_timeout(PATIENCE).unwrap();
        assert!(
            warning.contains("first bytes arrived late") && warning.contains("sniff_timeout"),
            "{warning}"
        );
        drop(served.gossip);
    }
}

#[test]
fn a_join_that_only_the_application_answers_says_so() {
    for (serve, begins) in [(MAIL, "220 mail.example.com"), (HTTP2, r"\x00\x00\x00\x04")] {
        let served = served(encrypted(), serve, usize::MAX);
        let (_a, pool, _) = started_with("a", encrypted());

        let error = pool.join(&[served.way.to_string()], PATIENCE).unwrap_err();

        let Error::Join(failed) = &error else { panic!("{error}") };
        let reason = &failed[0].reason;
        assert!(reason.contains("another protocol answers") && reason.contains(begins), "{reason}");
    }
}
