//! Two exchanges that receive each other's bytes in pieces, in virtual time.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::base::addr::NodeAddr;
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::exchange::own_state::{Known, OwnState};
use gossip_core::internal::pool::exchange::{Exchange, ExchangeError, ExchangeNews, Opening};
use gossip_core::internal::swim::node::{Meta, Node, State, Versions};
use gossip_core::internal::wire::budget::Budget;
use gossip_core::internal::wire::error::Refused;
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::internal::wire::layers::Wire;
use gossip_core::internal::wire::limits::USER_MESSAGE_MAX;
use gossip_core::internal::wire::nonce::Nonces;
use gossip_core::internal::wire::push_pull::begin_state;
use gossip_core::internal::wire::stream::{self, Frame, FrameReader};

const TIMEOUT: Duration = Duration::from_secs(10);

#[test]
fn a_push_pull_gives_each_side_the_state_of_the_other() {
    for wire in layer_sets() {
        let opening = Opening::PushPull { join: true, state: state(&["a", "b"], b"from the client") };
        let mut pair = Pair::new(&wire, &wire, opening);

        pair.run();

        assert_eq!(pair.server_news, ["begun", "join true: [a b] 'from the client'", "finished"]);
        assert_eq!(pair.client_news, ["join true: [s] 'from the server'", "finished"]);
    }
}

#[test]
fn a_ping_for_the_node_is_acknowledged() {
    for wire in layer_sets() {
        let mut pair = Pair::new(&wire, &wire, ping("server"));

        pair.run();

        assert_eq!(pair.client_news, ["connected", "acked", "finished"]);
        assert_eq!(pair.server_news, ["finished"]);
        assert!(!pair.server.traffic().misdirected);
    }
}

#[test]
fn a_ping_for_another_member_gets_no_answer() {
    let mut pair = Pair::new(&Wire::plain(), &Wire::plain(), ping("other"));

    pair.run();

    assert_eq!(pair.server_news, ["finished"]);
    assert_eq!(pair.client_news, ["connected".into(), failed(&ExchangeError::Closed)]);
    assert!(pair.server.traffic().misdirected);
}

#[test]
fn a_user_message_arrives_and_an_empty_one_is_kept_quiet() {
    for wire in layer_sets() {
        for (payload, news) in [("hello", &["user 'hello'", "finished"][..]), ("", &["finished"])] {
            let mut server = inbound(wire.clone());
            let plain = stream::encode_user(payload.as_bytes(), None);

            server.handle_bytes(Time::ZERO, &stream::frame(&wire, &mut Nonces::seeded(3), true, &plain));

            assert_eq!(drain(&mut server).1, news);
        }
    }
}

#[test]
fn a_server_that_requires_keys_says_so_before_it_fails() {
    let mut locked = Wire::plain();
    locked.keyring = ring(1);
    locked.verify_outgoing = false;

    let mut pair = Pair::new(&Wire::plain(), &locked, ping("server"));
    pair.run();

    let text = "encryption is configured but remote state is not encrypted";
    assert_eq!(pair.client_news, ["connected".into(), failed(&ExchangeError::RemoteError(text.into()))]);
    assert_eq!(pair.server_news, [failed(&ExchangeError::Refused(Refused::NotEncrypted))]);
}

#[test]
fn another_label_is_refused_in_silence() {
    let [ours, theirs] =
        [b"dc1", b"dc2"].map(|label| Wire { label: Bytes::from_static(label), ..Wire::plain() });

    let mut pair = Pair::new(&ours, &theirs, ping("server"));
    pair.run();

    assert_eq!(pair.server_news, [failed(&ExchangeError::Refused(Refused::LabelMismatch))]);
    assert_eq!(pair.client_news, ["connected".into(), failed(&ExchangeError::Closed)]);
}

#[test]
fn the_ack_of_another_ping_is_not_accepted() {
    let mut exchange = outbound(Wire::plain(), ping("server"));
    exchange.handle_connected(Time::ZERO);
    drain(&mut exchange);

    exchange.handle_bytes(Time::ZERO, b"\x02\x82\xa7Payload\xc0\xa5SeqNo\x07");

    let error = ExchangeError::WrongSeq { expected: 42, found: 7 };
    assert!(error.is_contact());
    assert_eq!(drain(&mut exchange).1, [failed(&error)]);
}

#[test]
fn the_deadline_is_renewed_for_the_answer_of_a_push_pull_but_not_of_a_ping() {
    let [early, late] = [1, 5].map(|seconds| Time::ZERO + Duration::from_secs(seconds));
    let push_pull = Opening::PushPull { join: false, state: OwnState::default() };

    for (opening, deadline) in [(push_pull, early + TIMEOUT), (ping("server"), late)] {
        let mut exchange = outbound(Wire::plain(), opening);
        assert_eq!(exchange.poll_timeout(), Some(late));
        exchange.handle_connected(early);
        assert!(exchange.poll_write().is_some());
        exchange.handle_written(early);
        assert_eq!(exchange.poll_timeout(), Some(deadline));
    }
}

#[test]
fn a_passed_deadline_ends_the_exchange_once() {
    let mut exchange = inbound(Wire::plain());
    let deadline = exchange.poll_timeout().unwrap();

    exchange.handle_timeout(deadline - Duration::from_nanos(1));
    assert_eq!(drain(&mut exchange).1, [""; 0]);
    exchange.handle_timeout(deadline);
    exchange.handle_timeout(deadline);
    exchange.handle_failure(deadline, ExchangeError::Dropped);

    assert_eq!(drain(&mut exchange).1, [failed(&ExchangeError::Timeout)]);
    assert_eq!((exchange.is_over(), exchange.poll_timeout()), (true, None));
}

#[test]
fn a_request_gets_more_time_while_bytes_keep_coming() {
    let request = stream::encode_user(&[7; 400_000], None);
    let second = Duration::from_secs(1);
    // Bytes in each second, and for how long the exchange takes them.
    for (rate, seconds) in [(10_000, 41), (1000, 12), (1, 10)] {
        let (mut exchange, mut now) = (inbound(Wire::plain()), Time::ZERO);
        for piece in request.chunks(rate) {
            exchange.handle_timeout(now);
            if exchange.is_over() {
                break;
            }
            exchange.handle_bytes(now, piece);
            now += second;
        }
        assert!(exchange.is_over());
        let news = drain(&mut exchange).1;
        assert_eq!(news == [failed(&ExchangeError::Timeout)], rate < 10_000, "{rate}: {news:?}");
        assert_eq!(now.since(Time::ZERO).as_secs(), seconds, "{rate}");
    }

    let mut exchange = inbound(Wire::plain());
    exchange.handle_bytes(Time::ZERO, &request[..300_000]);
    assert_eq!(exchange.poll_timeout(), Some(Time::ZERO + TIMEOUT), "silence ends it as soon as before");
}

#[test]
fn a_state_gets_more_time_while_the_peer_takes_it_or_sends_it() {
    let state = || state(&["a"], &[7; 400_000]);
    let (wire, second) = (Wire::plain(), Duration::from_secs(1));
    let mut client = outbound(wire.clone(), Opening::PushPull { join: true, state: state() });
    let mut server = inbound(wire);
    let mut now = Time::ZERO;
    // At 40 kB a second, each way takes ten seconds.
    let mut carry = |from: &mut Exchange, to: &mut Exchange| {
        let bytes = from.poll_write().unwrap();
        let mut left = bytes.len();
        for piece in bytes.chunks(40_000) {
            now += second;
            left -= piece.len();
            to.handle_bytes(now, piece);
            from.handle_partly_written(now, left);
            [&mut *from, to].into_iter().for_each(|end| end.handle_timeout(now));
        }
        from.handle_written(now);
        now
    };

    client.handle_connected(Time::ZERO);
    let half = carry(&mut client, &mut server);
    server.handle_answer(half, state());
    let end = carry(&mut server, &mut client);

    assert!(end.since(Time::ZERO) > TIMEOUT * 2);
    assert_eq!(drain(&mut client).1.last().map(String::as_str), Some("finished"));
    assert_eq!(drain(&mut server).1.last().map(String::as_str), Some("finished"));
}

#[test]
fn a_push_pull_is_announced_with_its_first_byte_and_may_be_dropped() {
    let mut exchange = inbound(Wire::plain());

    exchange.handle_bytes(Time::ZERO, b"\x06");
    assert_eq!(drain(&mut exchange).1, ["begun"]);
    exchange.handle_failure(Time::ZERO, ExchangeError::Dropped);
    exchange.handle_bytes(Time::ZERO, b"\x83");

    assert_eq!(drain(&mut exchange), (vec![], vec![failed(&ExchangeError::Dropped)]));
}

#[test]
fn a_connection_closed_before_its_first_byte_is_not_a_failure() {
    let mut exchange = inbound(Wire { label: Bytes::from_static(b"dc1"), ..Wire::plain() });

    exchange.handle_eof(Time::ZERO);

    assert_eq!(drain(&mut exchange).1, ["finished"]);
}

#[test]
fn the_first_error_is_reported_even_if_the_reply_cannot_be_written() {
    let mut exchange = inbound(Wire::plain());
    exchange.handle_bytes(Time::ZERO, b"\x0a\0\0\0\x01");

    exchange.handle_failure(Time::ZERO, ExchangeError::Reset("broken pipe".into()));

    assert_eq!(drain(&mut exchange), (vec![], vec![failed(&ExchangeError::Refused(Refused::Encrypted))]));
}

#[test]
fn an_encrypted_stream_of_nothing_is_refused_with_an_answer() {
    let locked = Wire { keyring: ring(1), ..Wire::plain() };
    let mut exchange = inbound(locked.clone());

    exchange.handle_bytes(Time::ZERO, &stream::frame(&locked, &mut Nonces::seeded(3), true, b""));

    let (reply, news) = drain(&mut exchange);
    assert_eq!(news, [failed(&ExchangeError::Refused(Refused::Empty))]);
    let frame = FrameReader::response(locked.into()).push(&reply).unwrap();
    assert!(matches!(frame, Some(Frame::Error(text)) if text == "missing message type byte"));
}

#[test]
fn the_largest_message_passes_all_layers_even_if_it_does_not_compress() {
    let (seed, mut noise) = (std::cell::Cell::new(1_u64), Vec::with_capacity(USER_MESSAGE_MAX));
    // Xorshift (Marsaglia 2003).
    let next = || {
        let mut state = seed.get();
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        seed.set(state);
        state
    };
    while noise.len() < USER_MESSAGE_MAX {
        noise.extend_from_slice(&next().to_le_bytes());
    }
    let wire = Arc::new(Wire { keyring: ring(1), compression: true, ..Wire::plain() });

    for plain in [stream::encode_user(&noise, None), state_of(noise.clone())] {
        let frame = stream::frame(&wire, &mut Nonces::seeded(1), true, &plain);

        let read = FrameReader::request(wire.clone()).push(&frame);

        let bytes = match read.unwrap().unwrap() {
            Frame::User { payload, .. } => payload,
            Frame::PushPull(state) => state.user_state,
            other => panic!("{other:?}"),
        };
        assert!(bytes == noise);
    }
    let too_long = FrameReader::request(wire).push(b"\x0a\x02\0\0\0");
    assert_eq!(too_long.unwrap_err().why, Refused::UnitTooLong(0x0200_0000));
}

#[test]
fn it_is_known_beforehand_how_much_is_unwrapped_in_one_go() {
    const LONG: u32 = 100_000;
    // Half as long when it is compressed.
    let noise: Vec<u8> = (0..LONG).map(|i| (i.wrapping_mul(0x9E37_79B1) >> 28) as u8).collect();

    for wire in layer_sets() {
        let has_layers = wire.compression || !wire.keyring.is_empty();
        for request in [false, true] {
            let frame = stream::frame(&wire, &mut Nonces::seeded(1), request, &state_of(noise.clone()));
            let (first, rest) = frame.split_at(frame.len() / 2);
            let wire = Arc::new(wire.clone());
            let fresh = || match request {
                true => FrameReader::request(wire.clone()),
                false => FrameReader::response(wire.clone()),
            };
            let mut reader = fresh();

            assert_eq!(fresh().decoded_len(&frame) > frame.len() / 2, has_layers);
            assert_eq!(reader.decoded_len(first), 0, "it is not complete");
            assert!(reader.push(first).unwrap().is_none());
            assert_eq!(reader.decoded_len(&rest[1..]), 0, "it is not complete");
            assert_eq!(reader.decoded_len(rest) > frame.len() / 2, has_layers);
            assert!(reader.push(rest).unwrap().is_some());
        }
    }
}

#[test]
fn a_short_message_that_unpacks_to_much_counts_for_much() {
    let short = stream::frame(&packed(), &mut Nonces::seeded(1), true, &state_of(vec![0; 1000]));
    let bomb = stream::frame(&packed(), &mut Nonces::seeded(1), true, &state_of(vec![0; 8_000_000]));
    assert!(bomb.len() < 16_384, "{} bytes", bomb.len());
    let reader = || FrameReader::request(packed().into());

    assert!(reader().decoded_len(&short) < 1000);
    assert!(reader().decoded_len(&bomb) > 65_536);
    let mut begun = reader();
    begun.push(&bomb[..20]).unwrap();
    assert!(begun.decoded_len(&bomb[20..]) > 65_536);
    // Go writes the label header separately.
    let mut labelled = FrameReader::request(Wire { label: "a".into(), ..packed() }.into());
    labelled.push(b"\xf4\x01a").unwrap();
    assert!(labelled.decoded_len(&bomb) > 65_536);
}

#[test]
fn messages_beyond_the_memory_budget_are_refused_and_the_budget_is_returned() {
    const SIZE: usize = 8_000_000;
    for compression in [false, true] {
        // Less than the worst that so many compressed bytes may become.
        let wire = Wire { budget: Budget::new(30_000_000), compression, ..Wire::plain() };
        let frame = stream::frame(&wire, &mut Nonces::seeded(1), true, &state_of(vec![0; SIZE]));
        let all = wire.budget.left();
        let push = || FrameReader::request(wire.clone().into()).push(&frame);

        let mut held = Vec::new();
        let refused = loop {
            match push() {
                Ok(frame) => held.push(frame.unwrap()),
                Err(refused) => break refused,
            }
        };
        assert_eq!(refused.why, Refused::TooMuchHeld);
        assert_eq!(refused.reply.is_some(), compression, "only the outer layers are answered");
        assert!(held.len() * SIZE <= all && held.len() > 1, "{} are held", held.len());
        assert!(wire.budget.left() <= all - held.len() * SIZE);
        held.clear();
        assert_eq!(wire.budget.left(), all);
        assert!(push().is_ok());
    }
}

#[test]
fn a_million_records_of_a_byte_take_more_memory_than_their_bytes() {
    const MANY: usize = 1_000_000;
    let wire = Wire { budget: Budget::new(16 * MANY), ..packed() };
    let mut plain = Vec::new();
    begin_state(false, MANY as u32, 0, b"", &mut plain);
    plain.resize(plain.len() + MANY, 0xc0);
    let frame = stream::frame(&wire, &mut Nonces::seeded(1), true, &plain);
    assert!(frame.len() < 4096, "{} bytes", frame.len());

    let read = || FrameReader::request(wire.clone().into()).push(&frame);
    let states = [(); 4].map(|()| read());

    assert!(states[..3].iter().all(|state| matches!(state, Ok(Some(Frame::PushPull(_))))), "{states:?}");
    assert_eq!(states[3].as_ref().unwrap_err().why, Refused::TooMuchHeld);
}

fn packed() -> Wire {
    Wire { compression: true, ..Wire::plain() }
}

/// A state of the application's bytes alone.
fn state_of(user_state: Vec<u8>) -> Vec<u8> {
    let mut plain = Vec::new();
    let state = OwnState { user_state: user_state.into(), ..OwnState::default() };
    state.write(false, &mut |piece| plain.extend_from_slice(piece));
    plain
}

/// A client and a server, and their reports.
struct Pair {
    client: Exchange,
    server: Exchange,
    client_news: Vec<String>,
    server_news: Vec<String>,
}

impl Pair {
    fn new(client: &Wire, server: &Wire, opening: Opening) -> Self {
        let (client, server) = (outbound(client.clone(), opening), inbound(server.clone()));
        Self { client, server, client_news: vec![], server_news: vec![] }
    }

    /// Carries bytes both ways in pieces of three until both are over.
    fn run(&mut self) {
        self.client.handle_connected(Time::ZERO);
        for _ in 0..10 {
            let (request, news) = drain(&mut self.client);
            self.client_news.extend(news);
            request.chunks(3).for_each(|chunk| self.server.handle_bytes(Time::ZERO, chunk));
            let (answer, news) = drain(&mut self.server);
            self.server_news.extend(news);
            answer.chunks(3).for_each(|chunk| self.client.handle_bytes(Time::ZERO, chunk));
            if self.server.is_over() {
                self.client.handle_eof(Time::ZERO);
            }
        }
        assert!(self.client.is_over() && self.server.is_over());
    }
}

/// Polls all that an exchange has, and answers its push/pull.
fn drain(exchange: &mut Exchange) -> (Vec<u8>, Vec<String>) {
    let (mut bytes, mut news) = (vec![], vec![]);
    for _ in 0..3 {
        while let Some(one) = exchange.poll_news() {
            if let ExchangeNews::RemoteState(_) = one {
                exchange.handle_answer(Time::ZERO, state(&["s"], b"from the server"));
            }
            news.push(told(one));
        }
        while let Some(piece) = exchange.poll_write() {
            bytes.extend_from_slice(&piece);
        }
        exchange.handle_written(Time::ZERO);
    }
    (bytes, news)
}

fn told(news: ExchangeNews) -> String {
    match news {
        ExchangeNews::PushPullBegun => "begun".into(),
        ExchangeNews::NextBegun => "next begun".into(),
        ExchangeNews::RemoteState(state) => {
            let names: Vec<_> =
                state.nodes().map(|node| String::from_utf8_lossy(&node.name).into_owned()).collect();
            let text = String::from_utf8_lossy(&state.user_state).into_owned();
            format!("join {}: [{}] '{text}'", state.join, names.join(" "))
        }
        ExchangeNews::User { payload, .. } => format!("user '{}'", String::from_utf8_lossy(&payload)),
        ExchangeNews::Connected => "connected".into(),
        ExchangeNews::Verdict(verdict) => format!("verdict {verdict:?}"),
        ExchangeNews::StepAsked { .. } => "step asked".into(),
        ExchangeNews::StepAnswered(_) => "step answered".into(),
        ExchangeNews::MapAsked(_) | ExchangeNews::MapAnswered(_) => "map".into(),
        ExchangeNews::RowsAsked(_) | ExchangeNews::RowsAnswered { .. } => "rows".into(),
        ExchangeNews::WatchAsked(_) | ExchangeNews::WatchAnswered(_) | ExchangeNews::HungUp => "watch".into(),
        ExchangeNews::Link(_) => "link".into(),
        ExchangeNews::Acked => "acked".into(),
        ExchangeNews::Padding(news) => format!("{news:?}"),
        ExchangeNews::Refusal(news) => format!("{news:?}"),
        ExchangeNews::Finished => "finished".into(),
        ExchangeNews::Failed(error) => failed(&error),
    }
}

fn failed(error: &ExchangeError) -> String {
    format!("failed: {error}")
}

fn outbound(wire: Wire, opening: Opening) -> Exchange {
    let deadline = Time::ZERO + Duration::from_secs(5);
    Exchange::outbound(Time::ZERO, wire.into(), Nonces::seeded(1), opening, deadline, TIMEOUT)
}

fn inbound(wire: Wire) -> Exchange {
    Exchange::inbound(Time::ZERO, wire.into(), Nonces::seeded(2), "server".into(), TIMEOUT)
}

fn ping(node: &str) -> Opening {
    Opening::Ping { seq: 42, node: node.into() }
}

fn state(names: &[&str], user_state: &'static [u8]) -> OwnState {
    let known = names.iter().map(|&name| Known {
        node: Arc::new(Node {
            name: name.into(),
            addr: NodeAddr::from(SocketAddr::from(([10, 0, 0, 1], 7946))),
            meta: Meta::default(),
            versions: Versions::default(),
        }),
        incarnation: 1,
        state: State::Alive,
        features: 0,
        boot_id: 0,
        topics: None,
    });
    OwnState { known: known.collect(), user_state: user_state.into(), ..OwnState::default() }
}

fn ring(byte: u8) -> Keyring {
    Keyring::new([], Some(Key::new(&[byte; 16]).unwrap())).unwrap()
}

/// A pool without layers, one with all of them, and two between.
fn layer_sets() -> [Wire; 4] {
    let all =
        Wire { label: Bytes::from_static(b"dc1"), keyring: ring(1), compression: true, ..Wire::plain() };
    let padded = Wire { encryption_version: 0, compression: false, ..all.clone() };
    [Wire::plain(), Wire { compression: true, ..Wire::plain() }, padded, all]
}
