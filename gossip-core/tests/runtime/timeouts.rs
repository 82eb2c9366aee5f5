//! A timeout is the time for the whole call, and zero means that nothing happens.
#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

use std::io::Read;
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use gossip_core::{Error, ExchangeError, Interrupt, dial};

use super::support::*;

const SHORT: Duration = Duration::from_millis(200);

/// Far more than `SHORT`, and less than any deadline inside of the library.
const SOON: Duration = Duration::from_secs(5);

#[test]
fn with_no_time_at_all_nothing_happens() {
    let ((a, at_a, told_a), (_b, at_b, _)) = (started("a"), started("b"));
    let seed = a.local_addr().to_string();

    let joined = at_b.join(&[&seed], Duration::ZERO);
    assert!(matches!(joined, Err(Error::Timeout(Duration::ZERO))), "{joined:?}");
    let examined = at_b.doctor(&seed, Duration::ZERO);
    assert!(matches!(examined, Err(Error::Timeout(Duration::ZERO))), "{examined:?}");
    // So that there is a connection on which a message could be sent at once.
    at_b.send_reliable(a.local_addr(), b"first", PATIENCE).unwrap();
    let sent = at_b.send_reliable(a.local_addr(), b"never", Duration::ZERO);
    assert!(matches!(sent, Err(Error::Timeout(Duration::ZERO))), "{sent:?}");
    at_b.send_reliable(a.local_addr(), b"last", PATIENCE).unwrap();

    told_a.expect("stream last");
    assert_eq!(told_a.count("stream never"), 0);
    assert_eq!((names(&at_a), names(&at_b)), (vec!["a".to_owned()], vec!["b".to_owned()]));
}

#[test]
fn a_join_that_ran_out_of_time_does_not_happen_later() {
    let (_a, at_a, _) = started("a");
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = silent.local_addr().unwrap();
    silent.set_nonblocking(true).unwrap();
    let (mut begun, mut accepted) = (Instant::now(), None);

    // On a busy machine, the time can run out before the node connects.
    eventually("a join has connected", || {
        begun = Instant::now();
        let joined = at_a.join(&[addr.to_string()], SHORT);

        assert!(begun.elapsed() < SOON);
        accepted = silent.accept().ok();
        let Err(Error::Join(failed)) = joined else { panic!("{joined:?}") };
        assert_eq!(failed[0].exchange, Some(ExchangeError::Timeout));
        accepted.is_some()
    });

    let (mut connection, _) = accepted.unwrap();
    connection.set_nonblocking(false).unwrap();
    connection.set_read_timeout(Some(SOON)).unwrap();
    // It has said what a join says, and then hangs up.
    let mut said = Vec::new();
    let ended = connection.read_to_end(&mut said);
    assert!(ended.is_ok() || begun.elapsed() < SOON, "the conversation goes on: {ended:?}");
    eventually("nothing is left of it", || at_a.stats().unwrap().machine.exchanges_outbound == 0);
}

/// A listener whose queue is full takes no further connection, and does not refuse it either.
fn full_listener() -> (String, impl Sized) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    rustix::net::listen(&listener, 0).unwrap();
    let connect = || TcpStream::connect_timeout(&addr, Duration::from_millis(100));
    let waiting: Vec<_> = std::iter::from_fn(|| connect().ok()).take(16).collect();
    (addr.to_string(), (listener, waiting))
}

#[test]
fn dial_has_one_timeout_for_everything() {
    let (addr, _listener) = full_listener();
    let begun = Instant::now();

    let dialled = dial(&addr, None, SHORT);

    assert!(dialled.is_err(), "{dialled:?}");
    // The system counts whole milliseconds.
    assert!((SHORT / 2..SOON).contains(&begun.elapsed()), "{:?}", begun.elapsed());
}

#[test]
fn a_pools_dial_ends_with_an_interrupt_or_a_shutdown() {
    let ((addr, _listener), (node, pool, _)) = (full_listener(), started("a"));
    let interrupt = Interrupt::new();
    let dial = || pool.dial(&addr, Some(1), 20 * SOON);

    std::thread::scope(|scope| {
        let (interrupted, ended) = (scope.spawn(|| interrupt.during(dial)), scope.spawn(dial));
        assert!(matches!(pool.dial(&addr, Some(1), SHORT), Err(Error::Net(_))));

        interrupt.raise();
        eventually("the first dial has ended", || interrupted.is_finished());
        node.shutdown(20 * SOON).unwrap();
        eventually("the second dial has ended", || ended.is_finished());

        assert!(matches!(interrupted.join().unwrap(), Err(Error::Cancelled)));
        assert!(matches!(ended.join().unwrap(), Err(Error::Closed)));
    });
}
