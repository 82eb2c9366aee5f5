//! The checks. Each runs when a call returns, when an event is delivered, or when a promised time has passed.
//!
//! They compare what programs can see with the truth that the run keeps, and use no internal state of a pool.

pub mod broadcasts;
pub mod ending;
pub mod failures;
pub mod joins;
pub mod leaves;
pub mod loading;
pub mod losses;
pub mod map;
mod members;
pub mod metadata;
pub mod reliable;
pub mod replacement;
pub mod reunions;
pub mod servers;
pub mod succession;
mod visitors;
pub mod writes;

use gossip_core::{MapChange, Notice, UserMessage};

use crate::process::Pid;
use crate::run::Run;

pub fn on_event(run: &mut Run, pid: Pid, notice: &Notice) {
    match notice {
        Notice::Joined(member) => members::on_joined(run, pid, member),
        Notice::Left(member) => members::on_left(run, pid, member),
        Notice::Restarted(member) => members::on_restarted(run, pid, member),
        Notice::Conflict { existing, .. } => members::on_conflict(run, pid, existing),
        Notice::DeclaredDead => members::on_declared_dead(run, pid),
        Notice::Isolated => members::on_isolated(run, pid),
        Notice::Healed { .. } => members::on_healed(run, pid),
        Notice::Message(message) if message.bytes.starts_with(b"r") => {
            reliable::on_message(run, pid, number_of(message), message);
        }
        Notice::Message(message) => broadcasts::on_message(run, pid, number_of(message), message),
        Notice::Servers => servers::on_event(run, pid),
        Notice::BroadcastsLost => losses::on_event(run, pid),
        Notice::BroadcastRoom => broadcasts::on_room(run, pid),
        Notice::Entry(MapChange::Reload) => loading::on_first_event(run, pid),
        Notice::Entry(MapChange::Written(entry)) => map::on_written(run, pid, entry),
        Notice::Entry(MapChange::Removed(entry)) => map::on_removed(run, pid, entry),
        _ => {}
    }
}

/// A message is a letter, its number, and perhaps spaces.
fn number_of(message: &UserMessage) -> usize {
    leading_number(&message.bytes[1..])
}

fn leading_number(bytes: &[u8]) -> usize {
    let digits = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
    str::from_utf8(&bytes[..digits]).unwrap().parse().unwrap()
}
