<<<<<<< Updated upstream
//! Broadcasts: one to all, and many in a row.
=======
//! Many broadcasts in a row.
>>>>>>> Stashed changes

use std::io::stdin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use gossip_core::{Delegate, UserMessage};

use super::Cluster;
<<<<<<< Updated upstream
use crate::measure::{Since, tell};
use crate::number;

/// Bytes of a message; it begins with its number.
const SIZE: usize = 100;
=======
use crate::listener::{message, number_of};
use crate::measure::{Since, tell};
use crate::number;

>>>>>>> Stashed changes
/// The most messages of one process.
const MANY: usize = 1 << 20;
/// The seconds within which a series of broadcasts must arrive after its last one was sent.
const GRACE: f64 = 1.0;
<<<<<<< Updated upstream
/// How long a single broadcast is waited for.
const SINGLE_PATIENCE: f64 = 5.0;

/// Who has heard what: for each message how many, and when the last did, in microseconds.
struct Heard {
    since: Since,
    count: Vec<AtomicU64>,
    last: Vec<AtomicU64>,
}

struct Listener(Arc<Heard>);

impl Delegate for Listener {
    fn notify_msg(&self, message: &UserMessage) {
        let Some(number) = message.bytes.first_chunk() else { return };
        let number = u64::from_be_bytes(*number) as usize;
        self.0.last[number].fetch_max((self.0.since.wall() * 1e6) as u64, Relaxed);
        self.0.count[number].fetch_add(1, Relaxed);
    }
}

fn listening(count: usize) -> (Cluster, Arc<Heard>) {
    let counters = || (0..MANY).map(|_| AtomicU64::new(0)).collect();
    let heard = Arc::new(Heard { since: Since::now(), count: counters(), last: counters() });
    let cluster = Cluster::settled(count, |_| Some(Arc::new(Listener(Arc::clone(&heard)))));
    (cluster, heard)
}

fn message(number: usize) -> [u8; SIZE] {
    let mut message = [0; SIZE];
    message[..8].copy_from_slice(&(number as u64).to_be_bytes());
    message
}

/// `times` a broadcast of one node, and until all of `count` have it.
pub(crate) fn single(count: usize, times: usize) {
    let (cluster, heard) = listening(count);
    for number in 0..times {
        let at = heard.since.wall();
        cluster.pools[(number * 37) % count]
            .broadcast(&message(number), Duration::ZERO)
            .expect("there is room");
        let others = count as u64 - 1;
        while heard.count[number].load(Relaxed) < others && heard.since.wall() < at + SINGLE_PATIENCE {
            thread::sleep(Duration::from_millis(5));
        }
        let complete = heard.count[number].load(Relaxed) >= others;
        let last = heard.last[number].load(Relaxed) as f64 / 1e6;
        let seconds = if complete { last - at } else { SINGLE_PATIENCE };
        tell("broadcast", &[("seconds", seconds), ("complete", f64::from(u8::from(complete)))]);
    }
    cluster.end();
}

/// Sends a series of broadcasts for each line of the input, `RATE SECONDS`. The members take turns.
pub(crate) fn sustained(count: usize) {
    let (cluster, heard) = listening(count);
=======

/// For each message, how many members have received it.
struct Heard(Vec<AtomicU64>);

impl Delegate for Heard {
    fn notify_msg(&self, message: &UserMessage) {
        if let Some(number) = number_of(message) {
            self.0[number].fetch_add(1, Relaxed);
        }
    }
}

/// Sends a series of broadcasts for each line of the input, `RATE SECONDS`. The members take turns.
pub(crate) fn run(count: usize) {
    let heard = Arc::new(Heard((0..MANY).map(|_| AtomicU64::new(0)).collect()));
    let cluster = Cluster::settled(count, |_| Some(Arc::clone(&heard) as _));
>>>>>>> Stashed changes
    println!("{{\"addr\": \"{}\"}}", cluster.nodes[0].local_addr());
    let mut first = 0;
    for line in stdin().lines().map_while(Result::ok) {
        let (rate, seconds) = line.split_once(' ').expect("a rate and a time");
        let rate: f64 = number(rate);
        let total = (rate * number::<f64>(seconds)) as usize;
        let series = first..first + total;
        first = series.end;

        let begun = Since::now();
        let end = total as f64 / rate + GRACE;
        for (sent, number) in series.clone().enumerate() {
            while begun.wall() < sent as f64 / rate {
                thread::sleep(Duration::from_millis(1));
            }
            if begun.wall() > end {
                break;
            }
            // A message that is refused shows in the share that was delivered.
            let _ = cluster.pools[(number * 37) % count].broadcast(&message(number), Duration::ZERO);
        }
        let delivered = || {
<<<<<<< Updated upstream
            let copies: u64 = heard.count[series.clone()].iter().map(|count| count.load(Relaxed)).sum();
=======
            let copies: u64 = heard.0[series.clone()].iter().map(|count| count.load(Relaxed)).sum();
>>>>>>> Stashed changes
            copies as f64 / (total * (count - 1)) as f64
        };
        while delivered() < 1.0 && begun.wall() < end {
            thread::sleep(Duration::from_millis(5));
        }
        tell("sustained", &[("delivered", delivered()), ("cpu_us", begun.cpu() * 1e6 / total as f64)]);
    }
    cluster.end();
}
