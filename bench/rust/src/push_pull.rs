//! A memberlist node as far as a push/pull needs one: it tells a server of many members and
//! hears as many, while another thread pings the server. The same for every contender.

#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

use std::io::{Read, Write, stdin};
use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use gossip_core::wire::encode::encode;
use gossip_core::wire::message::{Ack, Message, Ping};
use gossip_core::wire::nonce::Nonces;
use gossip_core::wire::onion::Wire;
use gossip_core::wire::packet::{self, Scratch};
use gossip_core::wire::stream::{FrameReader, frame};

use crate::measure::tell;
use crate::records::state;
use crate::span;

const PATIENCE: Duration = Duration::from_secs(30);
/// Between a ping's answer and the next ping.
const PAUSE: Duration = Duration::from_millis(1);
/// The port of all invented members. It is fixed, so that later runs report the same members, and lies below the
/// ports that the system chooses.
const PORT: u16 = 21_946;

/// For each line of the input, tells the server at `to` of `count` members. The line gives the seconds for which the
/// pings go on afterwards, because a server may still be busy with the members after it has responded.
pub(crate) fn run(to: &str, count: u32) {
    let udp = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
    answer_pings();
    let mut nonces = Nonces::from_os(|_| unreachable!("nothing is encrypted"));
    let request = frame(&Wire::plain(), &mut nonces, true, &state(true, count, PORT, ip_of)).into();
    println!("{{\"addr\": \"{}\"}}", udp.local_addr().expect("it is bound"));

    for seconds in stdin().lines().map_while(Result::ok) {
        let (took, slowest) = pinging(&udp, to, || {
            let took = exchange(to, &request);
            thread::sleep(span(&seconds));
            took
        });
        tell("push/pull", &[("seconds", took.as_secs_f64()), ("ack_ms", slowest)]);
    }
}

/// Each invented member has a loopback address of its own.
fn ip_of(number: u32) -> Ipv4Addr {
    Ipv4Addr::from(0x7f01_0000 + number + 1)
}

/// Answers for all members: this library makes a node a member only once it has answered a ping.
fn answer_pings() {
    let udp = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).expect("the port is free");
    // Real members have a socket each, so a burst of pings would not overflow them.
    rustix::net::sockopt::set_socket_recv_buffer_size(&udp, 8 << 20).expect("it is a socket");
    thread::spawn(move || {
        let (mut buffer, mut scratch) = ([0; 2048], Scratch::default());
        while let Ok((len, from)) = udp.recv_from(&mut buffer) {
            let mut pings = Vec::new();
            let _ = packet::open(&Wire::plain(), &mut scratch, &mut buffer[..len], &mut |message| {
                pings.extend(if let Ok(Message::Ping(ping)) = message { Some(ping.seq) } else { None });
            });
            for seq in pings {
                let mut ack = Vec::new();
                encode(&Message::Ack(Ack { seq, ..Ack::default() }), &mut ack);
                let _ = udp.send_to(&ack, from);
            }
        }
    });
}

/// How long the answer takes to come, to its last byte: what is made of it here is not the server's.
fn exchange(to: &str, request: &Arc<[u8]>) -> Duration {
    let begun = Instant::now();
    let mut stream = TcpStream::connect(to).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("it is a socket");
    // The server may answer before it has read all, or only after; both at once never blocks.
    let mut writing = stream.try_clone().expect("it is a socket");
    let request = Arc::clone(request);
    let writer = thread::spawn(move || writing.write_all(&request));
    let mut reader = FrameReader::response(Arc::new(Wire::plain()));
    let mut chunk = vec![0; 256 * 1024];
    let took = loop {
        let len = stream.read(&mut chunk).expect("it answers");
        let took = begun.elapsed();
        assert!(len > 0, "it ends before it has answered");
        if reader.push(&chunk[..len]).expect("it speaks memberlist").is_some() {
            break took;
        }
    };
    writer.join().expect("no panic").expect("it takes all");
    took
}

/// What comes of `work`, and the slowest ack meanwhile, in milliseconds.
fn pinging<T>(udp: &UdpSocket, to: &str, work: impl FnOnce() -> T) -> (T, f64) {
    udp.set_read_timeout(Some(PATIENCE)).expect("it is a socket");
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        let acks = scope.spawn(|| {
            let mut slowest = Duration::ZERO;
            // One after the work, too: what is digested then may be in its way.
            let mut last = false;
            for seq in 1.. {
                slowest = slowest.max(ping(udp, to, seq));
                if last {
                    break;
                }
                last = done.load(Relaxed);
                thread::sleep(PAUSE);
            }
            slowest
        });
        let made = work();
        done.store(true, Relaxed);
        (made, acks.join().expect("no panic").as_secs_f64() * 1e3)
    })
}

fn ping(udp: &UdpSocket, to: &str, seq: u32) -> Duration {
    let mut ping = Vec::new();
    encode(&Message::Ping(Ping { seq, node: b"bench".as_slice().into(), ..Ping::default() }), &mut ping);
    let begun = Instant::now();
    udp.send_to(&ping, to).expect("loopback");
    let (mut buffer, mut scratch) = ([0; 2048], Scratch::default());
    loop {
        let (len, _) = udp.recv_from(&mut buffer).expect("it answers within the patience");
        let mut answered = false;
        let opened = packet::open(&Wire::plain(), &mut scratch, &mut buffer[..len], &mut |message| {
            answered |= matches!(message, Ok(Message::Ack(ack)) if ack.seq == seq);
        });
        if opened.is_ok() && answered {
            return begun.elapsed();
        }
    }
}
