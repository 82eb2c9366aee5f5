//! The command `gossip`: an agent that runs a node, its dashboard, and the commands that control it.
//!
//! This crate is a program. It has a library only so that the Python package can run it without a second copy of the core.
//! Each folder uses only those below it:
//!
//! | folder | contents |
//! | --- | --- |
//! | `cli` | the command line, the client, and the commands |
//! | `daemon` | the running agent: its start, signals, reloads and stop |
//! | `routes` | the function from a request to a response |
//! | `http` | the limits around hyper, and the access rules |
//! | `state` | the members, topics and events that the agent shows |
//! | `api` | the JSON and the limits on which the agent and the commands agree |
//! | `config` | settings, key and token files, and the location of the control socket |
//! | `output` | lines and tables for terminals and logs, and files |
//! | `base` | failures, JSON, signals and threads |

#![forbid(unsafe_code)]

mod api;
mod base;
mod cli;
mod config;
mod daemon;
#[doc(hidden)]
pub mod fuzzing;
mod http;
mod output;
mod routes;
mod state;

use std::ffi::OsString;

use crate::output::stdout::Stdout;
use crate::output::terminal::{complain, open_closed_streams};

/// Runs the command with the arguments `words`, and returns its exit status. `relaunch` starts this command again, which
/// `gossip demo` needs for its members.
///
/// It takes over the signals. So call it before any other thread starts, and end the process when it returns.
pub fn run(words: Vec<OsString>, relaunch: Vec<OsString>) -> u8 {
    open_closed_streams();
    let mut out = Stdout::new();
    let result = cli::run(&words, &relaunch, &mut out);
    base::signals::yield_to_signal();
    let flushed = out.flush();
    result.and_then(|status| flushed.map(|()| status)).unwrap_or_else(|failure| {
        complain(&failure);
        failure.status
    })
}
