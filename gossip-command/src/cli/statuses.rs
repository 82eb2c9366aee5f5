//! The exit statuses, as the help and the manual page explain them.

use std::collections::BTreeMap;

use crate::base::failure::{
    DONE, FAILED, HANDLER_FAILED, IN_DOUBT, INTERRUPTED, NOT_TAKEN, REFUSED, UNREACHABLE, USAGE,
};

type Statuses = [(u8, &'static str)];

const INVALID: (u8, &str) = (USAGE, "invalid option, file or environment variable");
const NO_AGENT: (u8, &str) =
    (UNREACHABLE, "no agent responded, or it has stopped; with --app, the workers cannot be joined");
const DENIED: (u8, &str) = (REFUSED, "the agent denied access");

/// Those of all commands.
pub(super) const ALL: &Statuses = &[
    (DONE, "success; agent: it left gracefully"),
    (FAILED, "the command failed; doctor: it found a problem"),
    INVALID,
    NO_AGENT,
    DENIED,
    (HANDLER_FAILED, "request, call: the handler failed"),
    (NOT_TAKEN, "request, call: not taken, so it is safe to repeat"),
    (IN_DOUBT, "request, call: in doubt; the handler may have run"),
    (INTERRUPTED, "Ctrl-C"),
];

const LOCAL: &Statuses =
    &[(DONE, "success"), (FAILED, "the command failed"), (USAGE, "invalid option"), (INTERRUPTED, "Ctrl-C")];
const CLIENT: &Statuses = &[INVALID, NO_AGENT, DENIED];
const NODE: &Statuses = &[
    (DONE, "the node left gracefully"),
    (FAILED, "the node could not start, or has failed"),
    INVALID,
    (INTERRUPTED, "a second Ctrl-C ended it without waiting"),
    (143, "a second SIGTERM ended it without waiting"),
];
const REQUEST: &Statuses = &[
    (DONE, "the handler has replied"),
    (HANDLER_FAILED, "the handler failed"),
    (NOT_TAKEN, "not taken, so it is safe to repeat"),
    (IN_DOUBT, "in doubt; the handler may have run"),
];

/// The end of a command's help.
pub(super) fn of_command(name: &str) -> String {
    // A later list overrides an earlier one.
    let lists: &[&Statuses] = match name {
        "generate" | "completion" | "man" => &[],
        "agent" => &[NODE],
        "demo" => &[
            NODE,
            &[
                (DONE, "the demo has ended"),
                (FAILED, "the demo could not start, or has failed"),
                (USAGE, "invalid option"),
            ],
        ],
        "members" => &[CLIENT, &[(FAILED, "no member matches, or the command failed")]],
        "request" => &[CLIENT, REQUEST],
        "call" => &[
            CLIENT,
            REQUEST,
            &[(FAILED, "the command failed; with --all, also if only some servers took the request")],
        ],
        "subscribe" => &[CLIENT, &[(DONE, "the reader has closed the pipe")]],
        "doctor" => {
            &[CLIENT, &[(DONE, "it found no problem"), (FAILED, "it found a problem, or the command failed")]]
        }
        "rotate" => &[CLIENT, &[(FAILED, "a member blocks the rotation, or the command failed")]],
        _ => &[CLIENT],
    };
    let statuses: BTreeMap<_, _> = LOCAL.iter().chain(lists.iter().copied().flatten()).copied().collect();
    let lines: String = statuses.iter().map(|(status, about)| format!("\n  {status:<5}{about}")).collect();
    format!("exit statuses:{lines}")
}
