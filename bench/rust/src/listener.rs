//! One node that sends and receives broadcasts. `cases/broadcast.py` describes the dialogue.

use std::io::stdin;
use std::sync::Arc;
use std::time::Duration;

use gossip_core::{Delegate, PoolConfig, UserMessage};
use parking_lot::Mutex;

use crate::measure::{tell, time_of_day};
use crate::{node, number};

/// Bytes of a message; it begins with its number.
const SIZE: usize = 100;
const PATIENCE: Duration = Duration::from_secs(5);

fn message(number: usize) -> [u8; SIZE] {
    let mut message = [0; SIZE];
    message[..8].copy_from_slice(&(number as u64).to_be_bytes());
    message
}

fn number_of(message: &UserMessage) -> Option<usize> {
    Some(u64::from_be_bytes(*message.bytes.first_chunk()?) as usize)
}

/// The number of each message, and when it arrived.
#[derive(Default)]
struct Heard(Mutex<Vec<(usize, f64)>>);

impl Delegate for Heard {
    fn notify_msg(&self, message: &UserMessage) {
        self.0.lock().extend(number_of(message).map(|number| (number, time_of_day())));
    }
}

/// Runs until its input ends.
pub(crate) fn run(name: &str) {
    let (node, heard) = (node::new(name), Arc::new(Heard::default()));
    let config = PoolConfig { allow_unencrypted: true, ..PoolConfig::lan(1) };
    let pool = node.register_pool(config, Some(Arc::clone(&heard) as _)).expect("a pool");
    node.start().expect("a start");
    println!("{{\"addr\": \"{}\"}}", node.local_addr());
    for line in stdin().lines().map_while(Result::ok) {
        if let Some(wanted) = line.strip_prefix("send ") {
            let at = time_of_day();
            pool.broadcast(&message(number(wanted)), Duration::ZERO).expect("there is room");
            tell("sent", &[("at", at)]);
        } else if line == "heard" {
            let times: Vec<_> =
                heard.0.lock().iter().map(|(number, at)| format!("\"{number}\": {at}")).collect();
            println!("{{{}}}", times.join(", "));
        } else {
            if !line.is_empty() {
                // The harness sees a failure in the number of members, and asks again.
                let _ = pool.join(&[line], PATIENCE);
            }
            let queued = pool.stats().expect("it runs").machine.broadcasts_queued;
            tell("state", &[("members", pool.num_members() as f64), ("queued", queued as f64)]);
        }
    }
}
