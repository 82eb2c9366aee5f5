//! Many reliable messages at the same moment, by one sender and by several: all arrive, each once.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use bytes::Bytes;
use gossip_core::internal::base::ids::PoolId;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::runtime::gossip::Gossip;
use gossip_core::internal::runtime::pool::Pool;
use gossip_core::internal::wire::stream::encode_user;
use gossip_core::{Call, Operation};
use socket2::{Domain, Socket, Type};

use super::descriptors;
use super::support::*;

/// A node that reports the messages that it accepts.
fn receiver() -> (Gossip, Receiver<Bytes>) {
    let (tell, told) = channel();
    let gossip = node("receiver");
    let delegate = on_message(move |message| _ = tell.send(message.bytes.clone()));
    let config = PoolConfig { allow_unencrypted: true, ..PoolConfig::local(1) };
    gossip.register_pool(config, Some(delegate)).unwrap();
    gossip.start().unwrap();
    (gossip, told)
}

/// Each pool sends as many messages, all at once; failures are reported.
fn send_all(pools: &[Pool], each: usize, to: &Gossip) -> Vec<String> {
    let (tell, results) = channel();
    let send = |pool: &Pool, text: String| -> Call {
        let (request, tell) = (Operation::SendReliable(to.local_addr().into(), text.into()), tell.clone());
        pool.call(request, PATIENCE, move |result| _ = tell.send(result)).unwrap()
    };
    let calls = pools.iter().enumerate().flat_map(|(from, pool)| {
        let send = &send;
        (0..each).map(move |number| send(pool, format!("{from} {number}")))
    });
    let calls: Vec<_> = calls.collect();
    let results = (0..calls.len()).map(|_| results.recv_timeout(PATIENCE).unwrap());
    results.filter_map(Result::err).map(|error| error.to_string()).collect()
}

fn assert_each_once(told: &Receiver<Bytes>, sent: usize) {
    let mut times = BTreeMap::new();
    told.try_iter().for_each(|message| *times.entry(message).or_insert(0) += 1);
    assert_eq!((times.len(), times.values().max()), (sent, Some(&1)));
}

#[test]
fn a_thousand_messages_at_once_arrive_on_a_few_connections() {
    let (to, told) = receiver();
    let (_from, pool, _) = started("sender");
    join(&pool, &to);

    let failed = send_all(std::slice::from_ref(&pool), 1000, &to);

    assert_eq!(failed, [""; 0]);
    assert_each_once(&told, 1000);
    let connections = to.pool(PoolId(1)).unwrap().stats().unwrap().machine.streams_accepted;
    assert!(connections < 100, "{connections} connections");
}

/// More than the receiver serves at a time: it closes some, and their messages are sent again.
#[test]
fn messages_of_many_members_at_once_all_arrive() {
    let Some(_turn) = descriptors::many() else { return };
    let (to, told) = receiver();
    let nodes: Vec<_> = (0..12).map(|number| started(&format!("n{number}"))).collect();
    nodes.iter().for_each(|(_, pool, _)| join(pool, &to));
    let pools: Vec<_> = nodes.iter().map(|(_, pool, _)| pool.clone()).collect();

    let failed = send_all(&pools, 100, &to);

    assert_eq!(failed, [""; 0]);
    assert_each_once(&told, 1200);
}

/// It closes the connection after the message, and does not learn whether that was accepted.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn a_thousand_messages_of_memberlist_nodes_at_once_arrive() {
    let Some(_turn) = descriptors::many() else { return };
    let (to, told) = receiver();
    let addr = to.local_addr().into();
    let send = |from: SocketAddr, text: &str| -> io::Result<()> {
        let mut socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&from.into())?;
        socket.connect(&addr)?;
        socket.write_all(&[&[0xfe, 1][..], &encode_user(text.as_bytes(), None)].concat())
    };

    thread::scope(|scope| {
        for host in 0..4 {
            scope.spawn(move || {
                for number in 0..=249 {
                    send(([127, 1, host, number], 0).into(), &format!("{host} {number}")).unwrap();
                }
            });
        }
    });

    let messages: Vec<_> = (0..1000).map_while(|_| told.recv_timeout(PATIENCE).ok()).collect();
    assert_eq!(messages.len(), 1000, "{}", to.metrics());
}
