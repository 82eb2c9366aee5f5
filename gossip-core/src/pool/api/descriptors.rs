//! How many of a process's file descriptors its links and tunnels may use.

/// Numbers of connections: outbound links, inbound links, outbound tunnels and inbound tunnels.
pub type ConnectionCounts = [usize; 4];

/// The usual limit on the file descriptors of a process.
pub const USUAL_DESCRIPTORS: usize = 1024;

/// In each direction, the tunnels of a process use at most this part of its file descriptors, and at most this many.
const TUNNELS_DIVISOR: usize = 16;
const TUNNELS_MAX: usize = 256;

/// The limits for all pools of a process that may open so many file `descriptors`.
pub fn connection_budgets(descriptors: usize) -> ConnectionCounts {
    let tunnels = (descriptors / TUNNELS_DIVISOR).min(TUNNELS_MAX);
    [descriptors / 2, descriptors / 4, tunnels, tunnels].map(|budget| budget.max(1))
}
