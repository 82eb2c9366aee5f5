//! The result of `send_reliable` says how far the message got.

use gossip_core::{ExchangeError, Time, UserMessage};

use crate::manual::secs;
use crate::process::Pid;
use crate::run::{Returned, Run, TIMEOUT};
use crate::table::Promise;

pub struct Reliable {
    sender: Pid,
    receiver: Pid,
    sent: Time,
    returned: Option<Time>,
    delivered_to: Option<Pid>,
    /// The call has returned an error which says that the message won't be delivered.
    is_refused: bool,
}

/// Returns the number of the message.
pub fn begin(run: &mut Run, sender: Pid, receiver: Pid) -> usize {
    let number = run.reliable.len();
    run.step(|run| format!("{} sends r{number} to {}", run.processes[sender], run.processes[receiver]));
    run.reliable.push(Reliable {
        sender,
        receiver,
        sent: run.now(),
        returned: None,
        delivered_to: None,
        is_refused: false,
    });
    number
}

/// Until when a message that `sender` began by `time` was held up by a cut, or by a receiver that had ended.
pub fn held_up_until(run: &Run, sender: Pid, time: Time) -> Time {
    let earlier = run.reliable.iter().filter(|message| message.sender == sender && message.sent <= time);
    let held_up = earlier.filter(|message| {
        !run.processes[message.receiver].is_running() || run.is_cut(&[sender, message.receiver], message.sent)
    });
    held_up.map(|message| message.returned.unwrap_or_else(|| run.now())).fold(time, Time::max)
}

pub fn on_message(run: &mut Run, pid: Pid, number: usize, message: &UserMessage) {
    let earlier = run.reliable[number].delivered_to.replace(pid);
    run.check(Promise::ReliableArrivesOnce, earlier.is_none(), |run| {
        format!("r{number} reached {} and {}", run.processes[earlier.unwrap()], run.processes[pid])
    });
    if run.reliable[number].is_refused {
        run.breach(Promise::RefusedNeverArrives, |_| {
            format!("r{number} arrives after its call has said that it won't")
        });
    }
    let sender = &run.processes[run.reliable[number].sender];
    let is_right = message.reliable
        && message.encrypted == run.mix.is_encrypted
        && message.origin.is_none()
        && message.from.ip() == sender.addr.ip()
        && message.sender.as_ref().is_none_or(|name| *name == sender.name);
    run.check(Promise::MessageFieldsAreTrue, is_right, |_| format!("{message:?}"));
}

pub fn on_return(run: &mut Run, number: usize, returned: &Returned) {
    let Reliable { sender, receiver, sent, delivered_to, .. } = run.reliable[number];
    run.reliable[number].returned = Some(run.now());
    let pair = [sender, receiver];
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
    // memberlist/messages.md: after a broken connection or a timeout, the message may have arrived, or the receiver has restarted
    // exemptions.md#messages: keep connections open for 10 seconds
    let process = &run.processes[receiver];
    let may_have_connection = run.reliable[..number].iter().any(|earlier| {
        let old = &run.processes[earlier.receiver];
        earlier.sender == sender
            && earlier.receiver != receiver
            && old.addr == process.addr
            && earlier.sent + TIMEOUT + secs(10) > sent
    });
    if process.is_running() && !may_have_connection && !run.is_cut(&pair, sent) {
        run.check(Promise::ReliableSucceeds, matches!(returned, Returned::Acknowledged), |_| {
            format!("r{number} returns {returned:?}")
        });
    }
}
