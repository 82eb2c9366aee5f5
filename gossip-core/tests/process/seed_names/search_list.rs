//! The search list of `resolv.conf`, and the responses that end a search.
//!
//! Two clusters have the same short name, each in its own domain. Where glibc is the system's resolver, it must choose the
//! same cluster for a host name as the node chooses for an SRV record.

use std::net::ToSocketAddrs;
use std::time::Instant;

use gossip_testing::uninterrupted;

use simple_dns::rdata::{A, NS, RData, SRV};
use simple_dns::{CLASS, Name, Packet, PacketFlag, RCODE, ResourceRecord, TYPE};

use super::*;

const STAGING: &str = "127.0.1.1";
const PRODUCTION: &str = "127.0.1.2";

/// What a server does with a query for a name in `staging.test`. Every server knows the name in `production.test`.
#[derive(Debug, Clone, Copy)]
enum Staging {
    Known,
    KnownLate,
    Missing,
    Failure,
    Refused,
    Silence,
    /// The server doesn't recurse, and names another one.
    Referral,
    /// The server neither recurses nor has the zone, and sends no record at all.
    Empty,
    /// The only SRV record has the target ".".
    NoService,
}

fn response(query: &[u8], staging: Staging) -> Option<Vec<u8>> {
    let query = Packet::parse(query).unwrap();
    let question = query.questions[0].clone();
    let name = question.qname.to_string();
    let mut reply = Packet::new_reply(query.id());
    reply.set_flags(PacketFlag::RECURSION_AVAILABLE);
    let record = |data| ResourceRecord::new(question.qname.clone(), CLASS::IN, 1, data);
    let service = |target| {
        record(RData::SRV(SRV { priority: 0, weight: 0, port: 7001, target: Name::new_unchecked(target) }))
    };
    let records = |ip: &'static str| match question.qtype {
        kind if kind == TYPE::SRV.into() => vec![service(ip)],
        kind if kind == TYPE::A.into() => {
            vec![record(RData::A(A::from(ip.parse::<std::net::Ipv4Addr>().unwrap())))]
        }
        _ => Vec::new(),
    };
    match staging {
        _ if name.ends_with(".production.test") => reply.answers = records(PRODUCTION),
        _ if !name.ends_with(".staging.test") => *reply.rcode_mut() = RCODE::NameError,
        Staging::Known => reply.answers = records(STAGING),
        Staging::KnownLate => {
            thread::sleep(Duration::from_millis(2500));
            reply.answers = records(STAGING);
        }
        Staging::Missing => *reply.rcode_mut() = RCODE::NameError,
        Staging::Failure => *reply.rcode_mut() = RCODE::ServerFailure,
        Staging::Refused => *reply.rcode_mut() = RCODE::Refused,
        Staging::Silence => return None,
        Staging::Referral => {
            reply.remove_flags(PacketFlag::RECURSION_AVAILABLE);
            reply.name_servers.push(record(RData::NS(NS(Name::new_unchecked("ns.test")))));
        }
        Staging::Empty => reply.remove_flags(PacketFlag::RECURSION_AVAILABLE),
        Staging::NoService => reply.answers.push(service("")),
    }
    reply.questions.push(question.clone());
    Some(reply.build_bytes_vec().unwrap())
}

/// Starts servers at new addresses, and lists them in `resolv.conf` together with `rest`.
fn serve(servers: &[Staging], rest: &str) {
    let mut text = String::new();
    for &staging in servers {
        let socket = (1..).find_map(|last| UdpSocket::bind(format!("127.0.53.{last}:53")).ok());
        let socket = Arc::new(socket.unwrap());
        text += &format!("nameserver {}\n", socket.local_addr().unwrap().ip());
        thread::spawn(move || {
            let mut buffer = [0; 512];
            while let Ok((len, client)) = uninterrupted(|| socket.recv_from(&mut buffer)) {
                let socket = Arc::clone(&socket);
                thread::spawn(move || {
                    response(&buffer[..len], staging).map(|response| socket.send_to(&response, client))
                });
            }
        });
    }
    fs::write("/etc/resolv.conf", text + rest).unwrap();
}

/// The address that the seed leads to.
fn found(seed: &str) -> Option<String> {
    let _seed = start(None, 7001, quick(1));
    let (_node, pool, _) = start(None, 7000, quick(1));
    match pool.join(&[seed], PATIENCE) {
        Ok(joined) => Some(joined.reached[0].ip().to_string()),
        Err(error) => {
            assert!(error.to_string().contains("resolve"), "{error}");
            None
        }
    }
}

fn check(servers: &[Staging], expected: Option<&str>) {
    // In seconds. A late response must arrive in time even on a busy machine.
    let timeout = if matches!(servers[0], Staging::KnownLate) { 20 } else { 4 };
    let options = format!("options ndots:5 timeout:{timeout} attempts:1");
    serve(servers, &format!("search staging.test production.test\n{options}\n"));
    if cfg!(target_env = "gnu") {
        let by_system = ("web", 7001).to_socket_addrs().ok().and_then(|mut addrs| addrs.next());
        assert_eq!(by_system.map(|addr| addr.ip().to_string()).as_deref(), expected, "glibc, {servers:?}");
    }
    assert_eq!(found("dnssrv+_g._tcp.web").as_deref(), expected, "{servers:?}");
}

#[test]
fn a_later_domain_waits_for_a_slow_earlier_one() {
    if is_inside() {
        check(&[Staging::KnownLate], Some(STAGING));
        check(&[Staging::KnownLate, Staging::Missing], Some(STAGING));
    }
}

#[test]
fn a_later_domain_counts_after_a_denial_or_a_server_failure() {
    if is_inside() {
        check(&[Staging::Missing, Staging::Known], Some(PRODUCTION));
        check(&[Staging::Failure], Some(PRODUCTION));
        check(&[Staging::Silence, Staging::Missing], Some(PRODUCTION));
    }
}

#[test]
fn a_domain_that_is_refused_or_gets_no_response_ends_the_search() {
    if is_inside() {
        check(&[Staging::Refused], None);
        check(&[Staging::Silence], None);
    }
}

#[test]
fn a_silent_domain_delays_the_full_name_no_longer_than_with_glibc() {
    if is_inside() {
        serve(&[Staging::Silence], "search staging.test\noptions ndots:5 timeout:1 attempts:1\n");
        let _seed = start(None, 7001, quick(1));
        let (_node, pool, _) = start(None, 7000, quick(1));

        let joined = pool.join(&["dnssrv+_g._tcp.web.production.test"], Duration::from_secs(10)).unwrap();

        assert_eq!(joined.reached[0].ip().to_string(), PRODUCTION);
    }
}

#[test]
fn a_silent_domain_of_a_host_name_does_not_use_up_the_join() {
    if is_inside() {
        serve(&[Staging::Silence], "search staging.test production.test\noptions timeout:30\n");
        let _seed = start(None, 7001, quick(1));
        let config = PoolConfig { dns_config_path: "/etc/resolv.conf".into(), ..quick(1) };
        let (_node, pool, _) = start(None, 7000, config);
        let begun = Instant::now();

        let joined = pool.join(&["web:7001"], Duration::from_secs(10)).unwrap();

        assert_eq!(joined.reached[0].ip().to_string(), PRODUCTION);
        assert!(begun.elapsed() >= Duration::from_secs(2));
    }
}

#[test]
fn only_a_denial_keeps_the_next_server_from_being_asked() {
    if is_inside() {
        for first in [Staging::Referral, Staging::Empty, Staging::Failure, Staging::Refused] {
            check(&[first, Staging::Known], Some(STAGING));
        }
    }
}

#[test]
fn a_domain_that_declines_the_service_ends_the_search() {
    if is_inside() {
        serve(&[Staging::NoService], "search staging.test production.test\n");
        assert_eq!(found("dnssrv+_g._tcp.web"), None);
    }
}
