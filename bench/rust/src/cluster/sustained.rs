//! Many broadcasts in a row.

use std::io::stdin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use gossip_core::{Delegate, UserMessage};

use super::Cluster;
use crate::listener::{message, number_of};
use crate::measure::{Since, tell};
use crate::number;

/// The most messages of one process.
const MANY: usize = 1 << 20;
/// The seconds within which a series of broadcasts must arrive after its last one was sent.
const GRACE: f64 = 1.0;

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
            let copies: u64 = heard.0[series.clone()].iter().map(|count| count.load(Relaxed)).sum();
            copies as f64 / (total * (count - 1)) as f64
        };
        while delivered() < 1.0 && begun.wall() < end {
            thread::sleep(Duration::from_millis(5));
        }
        tell("sustained", &[("delivered", delivered()), ("cpu_us", begun.cpu() * 1e6 / total as f64)]);
    }
    cluster.end();
}
