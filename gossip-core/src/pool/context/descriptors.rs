//! The file descriptors of the links, or those of the tunnels, in one direction.

/// The driver sets the limit, because it divides a budget between the pools of its process.
#[derive(Debug)]
pub(crate) struct Descriptors {
    allowed: usize,
    used: usize,
}

impl Descriptors {
    pub(crate) fn new(allowed: usize) -> Self {
        Self { allowed, used: 0 }
    }

    /// How many connections the pool may have now.
    pub(crate) fn allowed(&self) -> usize {
        self.allowed
    }

    pub(crate) fn allow(&mut self, connections: usize) {
        self.allowed = connections;
    }

    pub(crate) fn used(&self) -> usize {
        self.used
    }

    /// Notes for the driver how many connections the pool has.
    pub(crate) fn report(&mut self, connections: usize) {
        self.used = connections;
    }
}
