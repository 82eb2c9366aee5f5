<<<<<<< Updated upstream
//! A bulk transfer between two nodes, through the shared port or over a plain socket, while one pings the other.
=======
//! New connections between two nodes, through the shared port or to a plain socket.
>>>>>>> Stashed changes

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

<<<<<<< Updated upstream
use gossip_core::{Pool, PoolConfig};
=======
use gossip_core::PoolConfig;
>>>>>>> Stashed changes

use crate::measure::{Since, tell};
use crate::node;

const ID: u16 = 0x0101;
<<<<<<< Updated upstream
const CHUNK: usize = 64 << 10;
const DIALS: usize = 200;
const PATIENCE: Duration = Duration::from_secs(10);
/// The pause between an ack and the next ping.
const PAUSE: Duration = Duration::from_millis(2);

/// Measures connections through the port if `is_shared`, and otherwise to a socket of their own.
pub(crate) fn run(is_shared: bool, span: Duration) {
=======
const PATIENCE: Duration = Duration::from_secs(10);

/// Measures connections through the port if `is_shared`, and otherwise to a socket of their own.
pub(crate) fn run(is_shared: bool, times: usize) {
>>>>>>> Stashed changes
    let (receiver, _pool) = node::start("receiver", PoolConfig::lan(1));
    let (_sender, pool) = node::start("sender", PoolConfig::lan(1));
    let port = receiver.local_addr().to_string();
    pool.join(&[&port], PATIENCE).expect("the join succeeds");

    if is_shared {
        let listener = receiver.listen(ID).expect("a listener");
        thread::spawn(move || {
            while let Ok((stream, _)) = listener.accept(None) {
                receive(stream);
            }
        });
<<<<<<< Updated upstream
        measure(&pool, span, || pool.dial(&port, Some(ID), PATIENCE).expect("it listens"));
=======
        measure(times, || pool.dial(&port, Some(ID), PATIENCE).expect("it listens"));
>>>>>>> Stashed changes
    } else {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
        let addr = listener.local_addr().expect("it is bound");
        thread::spawn(move || {
            while let Ok((stream, _)) = listener.accept() {
                receive(stream);
            }
        });
<<<<<<< Updated upstream
        measure(&pool, span, || TcpStream::connect(addr).expect("it listens"));
    }
}

/// Responds to the first byte, and reads the rest.
fn receive(mut stream: TcpStream) {
    stream.read_exact(&mut [0]).expect("the client speaks");
    stream.write_all(b"k").expect("the client listens");
    let mut chunk = [0; CHUNK];
    while stream.read(&mut chunk).expect("the connection lasts") > 0 {}
}

fn measure(pool: &Pool, span: Duration, connect: impl Fn() -> TcpStream) {
    let open = || {
=======
        measure(times, || TcpStream::connect(addr).expect("it listens"));
    }
}

/// Responds to the first byte.
fn receive(mut stream: TcpStream) {
    stream.read_exact(&mut [0]).expect("the client speaks");
    stream.write_all(b"k").expect("the client listens");
}

/// Tells the median time from `connect` until the response.
fn measure(times: usize, connect: impl Fn() -> TcpStream) {
    let mut seconds = Vec::new();
    for _ in 0..times {
        let begun = Since::now();
>>>>>>> Stashed changes
        let mut stream = connect();
        stream.set_nodelay(true).expect("it is a socket");
        stream.write_all(b"x").expect("the server listens");
        stream.read_exact(&mut [0]).expect("the server responds");
<<<<<<< Updated upstream
        stream
    };
    let mut dials = Vec::new();
    for _ in 0..DIALS {
        let begun = Since::now();
        let _stream = open();
        dials.push(begun.wall());
    }

    let stream = open();
    let transfer = thread::spawn(move || send(stream, span));
    let mut pings = Vec::new();
    loop {
        pings.push(pool.ping("receiver", PATIENCE).expect("an ack").as_secs_f64());
        if transfer.is_finished() {
            break;
        }
        thread::sleep(PAUSE);
    }
    let rate = transfer.join().expect("no panic");
    tell(
        "stream",
        &[
            ("rate", rate),
            ("dial", quantile(&mut dials, 0.5)),
            ("ping", quantile(&mut pings, 0.5)),
            ("slow_ping", quantile(&mut pings, 0.99)),
        ],
    );
}

/// Sends for `span`, and returns the bytes per second.
fn send(mut stream: TcpStream, span: Duration) -> f64 {
    let chunk = vec![7; CHUNK];
    let begun = Since::now();
    let mut sent = 0;
    while begun.wall() < span.as_secs_f64() {
        stream.write_all(&chunk).expect("the server reads");
        sent += CHUNK;
    }
    sent as f64 / begun.wall()
}

fn quantile(values: &mut [f64], share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[((values.len() - 1) as f64 * share) as usize]
=======
        seconds.push(begun.wall());
    }
    seconds.sort_by(f64::total_cmp);
    tell("dial", &[("seconds", seconds[times / 2])]);
>>>>>>> Stashed changes
}
