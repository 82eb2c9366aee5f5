//! A client that reports many invented members to a server in a push/pull. It is the same for every contender.

use std::io::{ErrorKind, Read, Write, stdin};
use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use gossip_core::internal::wire::encode::encode;
use gossip_core::internal::wire::layers::Wire;
use gossip_core::internal::wire::message::{Ack, Message};
use gossip_core::internal::wire::nonce::Nonces;
use gossip_core::internal::wire::packet::{self, Scratch};
use gossip_core::internal::wire::stream::{FrameReader, frame};

use crate::measure::tell;
use crate::records::state;
use crate::span;

const PATIENCE: Duration = Duration::from_secs(30);
/// The port of all invented members. It is fixed, so that later runs report the same members, and lies below the
/// ports that the system chooses.
const PORT: u16 = 21_946;

/// For each line of the input, tells the server at `to` of `count` members. The line gives the seconds to wait
/// afterwards, because a server may still be busy with the members after it has responded.
pub(crate) fn run(to: &str, count: u32) {
    answer_pings();
    let mut nonces = Nonces::from_os(|_| unreachable!("nothing is encrypted"));
    let request = frame(&Wire::plain(), &mut nonces, true, &state(true, count, PORT, ip_of)).into();
    println!("{{\"addr\": \"{}:{PORT}\"}}", ip_of(0));

    for seconds in stdin().lines().map_while(Result::ok) {
        exchange(to, &request);
        thread::sleep(span(&seconds));
        tell("push/pull", &[]);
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

fn exchange(to: &str, request: &Arc<[u8]>) {
    let mut stream = TcpStream::connect(to).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("it is a socket");
    // The server may answer before it has read all, or only after; both at once never blocks.
    let mut writing = stream.try_clone().expect("it is a socket");
    let request = Arc::clone(request);
    let writer = thread::spawn(move || writing.write_all(&request));
    let mut reader = FrameReader::response(Arc::new(Wire::plain()));
    let mut chunk = vec![0; 256 * 1024];
    loop {
        let len = match stream.read(&mut chunk) {
            // A read with a timeout fails like this when the process continues after a stop (signal(7)).
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            result => result.expect("it answers"),
        };
        assert!(len > 0, "it ends before it has answered");
        if reader.push(&chunk[..len]).expect("it speaks memberlist").is_some() {
            break;
        }
    }
    writer.join().expect("no panic").expect("it takes all");
}
