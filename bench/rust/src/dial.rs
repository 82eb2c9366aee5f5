//! New connections between two nodes, through the shared port or to a plain socket.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use gossip_core::PoolConfig;

use crate::measure::{Since, tell};
use crate::node;

const ID: u16 = 0x0101;
const PATIENCE: Duration = Duration::from_secs(10);

/// Measures connections through the port if `is_shared`, and otherwise to a socket of their own.
pub(crate) fn run(is_shared: bool, times: usize) {
    let config = PoolConfig { allow_unencrypted: true, ..PoolConfig::lan(1) };
    let (receiver, _pool) = node::start("receiver", config.clone());
    let (_sender, pool) = node::start("sender", config);
    let port = receiver.local_addr().to_string();
    pool.join(&[&port], PATIENCE).expect("the join succeeds");

    if is_shared {
        let listener = receiver.listen(ID).expect("a listener");
        thread::spawn(move || {
            while let Ok((stream, _)) = listener.accept(None) {
                receive(stream);
            }
        });
        measure(times, || pool.dial(&port, Some(ID), PATIENCE).expect("it listens"));
    } else {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
        let addr = listener.local_addr().expect("it is bound");
        thread::spawn(move || {
            while let Ok((stream, _)) = listener.accept() {
                receive(stream);
            }
        });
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
        let mut stream = connect();
        stream.set_nodelay(true).expect("it is a socket");
        stream.write_all(b"x").expect("the server listens");
        stream.read_exact(&mut [0]).expect("the server responds");
        seconds.push(begun.wall());
    }
    seconds.sort_by(f64::total_cmp);
    tell("dial", &[("seconds", seconds[times / 2])]);
}
