//! The result of `send_reliable` says how far the message got.

use gossip_core::{ExchangeError, Time, UserMessage};

use crate::checks::RECOVERY;
use crate::process::Pid;
use crate::run::{Returned, Run};
use crate::table::Promise;

pub struct Reliable {
    sender: Pid,
    receiver: Pid,
    sent: Time,
    delivered_to: Option<Pid>,
    /// The call has returned an error which says that the message won't be delivered.
    is_refused: bool,
}

/// Returns the number of the message.
pub fn begin(run: &mut Run, sender: Pid, receiver: Pid) -> usize {
    let number = run.reliable.len();
    run.step(|run| format!("{} sends r{number} to {}", run.processes[sender], run.processes[receiver]));
    run.reliable.push(Reliable { sender, receiver, sent: run.now(), delivered_to: None, is_refused: false });
    number
}

pub fn on_message(run: &mut Run, pid: Pid, number: usize, message: &UserMessage) {
    let earlier = run.reliable[number].delivered_to.replace(pid);
    run.check(Promise::ReliableArrivesOnce, earlier.is_none(), |run| {
        format!("r{number} reached {} and {}", run.processes[earlier.unwrap()], run.processes[pid])
    });
    run.check(Promise::RefusedNeverArrives, !run.reliable[number].is_refused, |_| {
        format!("r{number} arrives after its call has said that it won't")
    });
    let sender = &run.processes[run.reliable[number].sender];
    let is_right = message.reliable
        && message.encrypted == run.mix.is_encrypted
        && message.origin.is_none()
        && message.from.ip() == sender.addr.ip()
        && message.sender.as_ref().is_none_or(|name| *name == sender.name);
    run.check(Promise::MessageFieldsAreTrue, is_right, |_| format!("{message:?}"));
}

pub fn on_return(run: &mut Run, number: usize, returned: &Returned) {
    let Reliable { receiver, sent, delivered_to, .. } = run.reliable[number];
    match returned {
        Returned::Acknowledged => {
            run.check(Promise::AcknowledgedHasArrived, delivered_to.is_some(), |_| {
                format!("r{number} hasn't")
            });
        }
        Returned::Failed(
            ExchangeError::NotTaken(_) | ExchangeError::Connect(_) | ExchangeError::ConnectTimeout,
        ) => {
            run.reliable[number].is_refused = true;
            run.check(Promise::RefusedNeverArrives, delivered_to.is_none(), |_| {
                format!("r{number} has arrived, but the call returns {returned:?}")
            });
        }
        _ => {}
    }
    // A connection to an earlier process at the address may still be open, and then the outcome is unknown.
    let process = &run.processes[receiver];
    let is_first = !run.processes[..receiver].iter().any(|old| old.addr == process.addr);
    let is_steady = process.is_running() && (is_first || process.started < sent - RECOVERY);
    if is_steady && run.network.is_perfect_since(sent - RECOVERY) {
        run.check(Promise::ReliableSucceeds, matches!(returned, Returned::Acknowledged), |_| {
            format!("r{number} returns {returned:?}")
        });
    }
}
