//! The command `gossip`.

#![forbid(unsafe_code)]

use std::env;
use std::process::ExitCode;

fn main() -> ExitCode {
    let mut words = env::args_os();
    let program = words.next().unwrap_or_default();
    let relaunch = env::current_exe().map_or(program, Into::into);
    gossip_command::run(words.collect(), vec![relaunch]).into()
}
