//! Known failures of membership.

use super::KnownFailure;
use crate::scenarios;
use crate::table::Promise;

pub const FAILURES: &[KnownFailure] = &[KnownFailure {
    // On the wire it is a leave message, and a member can't tell it from that of an earlier leave.
    cause: "a member ignores `forget` from a node that knows only an older incarnation",
    scenario: scenarios::members::a_member_forgets_an_outdated_incarnation,
    promises: &[Promise::ForgetEndsAttempts],
    explains: |run, concerned| {
        let [member, forgotten, caller] = [0, 1, 2].map(|place| &run.processes[concerned[place]]);
        member.host != caller.host && member.lost.contains(&forgotten.host) && forgotten.deaths.len() > 1
    },
}];
