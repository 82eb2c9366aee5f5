//! The body of the fuzz target `machine`, which ordinary tests run too.

mod host;
mod peers;
mod program;
mod steps;

use gossip_core::internal::pool::api::stats::Stats;

use host::Host;

/// A machine to which everything happens that its network, its application and time can do. A byte of
/// settings begins the input; then each step has three bytes, which say what happens, how, and how many
/// bytes come with it. Returns the counters after the last step.
pub(crate) fn machine(input: &[u8]) -> Option<Stats> {
    let (settings, mut input) = input.split_first()?;
    let mut host = Host::new(*settings);
    while let [what, length, how, rest @ ..] = input {
        // Five bits for the one, eleven for the other.
        let length = usize::from(what >> 5) << 8 | usize::from(*length);
        let (bytes, rest) = rest.split_at(length.min(rest.len()));
        input = rest;
        host.step(what & 31, *how, bytes);
    }
    Some(host.end())
}
