//! One query to one name server, over UDP and TCP.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE, header_buffer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use crate::net::address::stagger::{Attempt, BETTER_ANSWER, SAME_ANSWER, first_success, unknown};
use crate::net::error::timed_out;
use crate::net::tcp::dial::connect;

/// The size of the buffer for a datagram. Without EDNS, servers should send at most 512 bytes.
const DATAGRAM_MAX: usize = 4096;

#[derive(Debug, Clone, Copy)]
pub(super) struct NameServer {
    pub(super) addr: SocketAddr,
    pub(super) prefers_tcp: bool,
    /// How long a denial waits for a better answer.
    pub(super) timeout: Duration,
    /// After this time without a response, the server counts as dead.
    pub(super) patience: Duration,
}

impl NameServer {
    /// The server's response, for [`parse`].
    pub(super) async fn ask(self, name: &str, kind: TYPE) -> io::Result<Vec<u8>> {
        // The standard library seeds its hashers from the system, and never fails.
        let query = query(RandomState::new().hash_one(name) as u16, name, kind)?;
        let mut transports: Vec<Attempt<'_, _>> =
            vec![Box::pin(self.over_udp(&query)), Box::pin(self.over_tcp(&query))];
        if self.prefers_tcp {
            transports.reverse();
        }
        let response = timeout(self.patience, first_success(SAME_ANSWER, transports)).await;
        response.unwrap_or_else(|_| Err(timed_out(self.patience)))
    }

    async fn over_tcp(self, query: &[u8]) -> io::Result<Vec<u8>> {
        let length = u16::try_from(query.len()).unwrap_or(u16::MAX);
        let mut stream = connect(self.addr).await?;
        stream.write_all(&[&length.to_be_bytes()[..], query].concat()).await?;
        let mut response = vec![0; usize::from(stream.read_u16().await?)];
        stream.read_exact(&mut response).await?;
        if !answers(&response, query) {
            return Err(invalid("the response does not match the query".to_owned()));
        }
        Ok(response)
    }

    /// A truncated response is fetched again over TCP. If that fails, some of the seeds are enough for a join.
    async fn over_udp(self, query: &[u8]) -> io::Result<Vec<u8>> {
        let response = self.exchange_datagrams(query).await?;
        if !has_flag(&response, PacketFlag::TRUNCATION) {
            return Ok(response);
        }
        let mut versions: Vec<Attempt<'_, _>> = vec![Box::pin(self.over_tcp(query))];
        if parse(&response).is_ok_and(|part| !part.answers.is_empty()) {
            versions.push(Box::pin(async { Ok(response) }));
        }
        first_success(BETTER_ANSWER, versions).await.map_err(|error| {
            io::Error::new(error.kind(), format!("the response is truncated, and TCP fails: {error}"))
        })
    }

    /// Repeats the query until any of its copies is answered.
    async fn exchange_datagrams(self, query: &[u8]) -> io::Result<Vec<u8>> {
        let any: IpAddr =
            if self.addr.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
        socket.connect(self.addr).await?;
        let receive = || async {
            let mut buffer = vec![0; DATAGRAM_MAX];
            loop {
                let len = socket.recv(&mut buffer).await?;
                if answers(&buffer[..len], query) {
                    buffer.truncate(len);
                    return Ok(buffer);
                }
            }
        };
        let mut pause = SAME_ANSWER;
        loop {
            socket.send(query).await?;
            if let Ok(response) = timeout(pause, receive()).await {
                return response;
            }
            pause += SAME_ANSWER;
        }
    }
}

fn query(id: u16, name: &str, kind: TYPE) -> io::Result<Vec<u8>> {
    let invalid =
        |error: simple_dns::SimpleDnsError| io::Error::new(io::ErrorKind::InvalidInput, error.to_string());
    let mut query = Packet::new_query(id);
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    let name = Name::new(name).map_err(invalid)?;
    query.questions.push(Question::new(name, kind.into(), CLASS::IN.into(), false));
    query.build_bytes_vec().map_err(invalid)
}

fn answers(response: &[u8], query: &[u8]) -> bool {
    has_flag(response, PacketFlag::RESPONSE) && response[..2] == query[..2]
}

/// Reads only the header, because a truncated response may end in the middle of a record.
fn has_flag(response: &[u8], flag: PacketFlag) -> bool {
    const HEADER: usize = 12;

    response.len() >= HEADER && header_buffer::has_flags(response, flag).is_ok_and(|is_set| is_set)
}

/// The response, if it has records or denies that there are any.
pub(super) fn parse(response: &[u8]) -> io::Result<Packet<'_>> {
    let response = Packet::parse(response)
        .map_err(|error| invalid(format!("the response cannot be parsed: {error}")))?;
    match response.rcode() {
        RCODE::NoError if is_referral(&response) => {
            Err(unknown("it does not look up this name for other hosts".to_owned()))
        }
        RCODE::NoError | RCODE::NameError => Ok(response),
        RCODE::ServerFailure => Err(unknown("the response code is ServerFailure".to_owned())),
        other => Err(invalid(format!("the response code is {other:?}"))),
    }
}

/// Whether a response without an error leaves the question to other servers. RFC 2308, section 2.2: a denial has an SOA
/// record or no NS record. Like glibc, this also trusts no empty response from a server that is neither authoritative nor
/// recursive.
fn is_referral(response: &Packet<'_>) -> bool {
    let has_authority = |kind| response.name_servers.iter().any(|record| record.rdata.type_code() == kind);
    let has_answer = response.answers.iter().any(|record| record.rdata.type_code() != TYPE::CNAME);
    if has_answer || has_authority(TYPE::SOA) {
        return false;
    }
    has_authority(TYPE::NS)
        || !response.has_flags(PacketFlag::AUTHORITATIVE_ANSWER)
            && !response.has_flags(PacketFlag::RECURSION_AVAILABLE)
}

fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(id: u16, code: RCODE) -> Vec<u8> {
        let mut reply = Packet::new_reply(id);
        *reply.rcode_mut() = code;
        reply.build_bytes_vec().unwrap()
    }

    #[test]
    fn a_response_that_does_not_match_the_query_is_refused() {
        let query = query(7, "a.test", TYPE::A).unwrap();

        assert!(answers(&reply(7, RCODE::NoError), &query));
        for other in [&reply(8, RCODE::NoError)[..], b"\0\x07", b"", &query] {
            assert!(!answers(other, &query), "{other:?}");
        }
    }

    #[test]
    fn a_missing_name_is_an_answer_and_a_failure_is_not() {
        assert!(parse(&reply(7, RCODE::NameError)).unwrap().answers.is_empty());
        assert!(parse(&reply(7, RCODE::ServerFailure)).unwrap_err().to_string().contains("ServerFailure"));
    }
}
