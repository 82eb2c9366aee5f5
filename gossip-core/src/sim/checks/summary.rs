//! Summarises a node's live members in three numbers, so that member lists are cheap to compare.

use crate::sim::random::Fingerprint;
use crate::swim::node::Member;

/// The number of live members, and hashes of them that don't depend on their order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    live: usize,
    names: u64,
    /// The hash of their complete records.
    records: u64,
}

impl Summary {
    pub(crate) fn of(members: impl Iterator<Item = Member>) -> Self {
        let mut summary = Self::default();
        for member in members.filter(|member| member.state.is_live()) {
            summary.add(&member);
        }
        summary
    }

    pub(crate) fn add(&mut self, member: &Member) {
        let mut print = Fingerprint::default();
        print.bytes(member.name().as_bytes());
        self.live += 1;
        self.names ^= print.value();
        print.bytes(member.node.addr.ip.as_bytes());
        print.bytes(member.meta());
        print.bytes(&member.node.versions.to_bytes());
        print.word(u64::from(member.node.addr.port) << 32 | u64::from(member.incarnation));
        print.word(member.state as u64);
        self.records ^= print.value();
    }

    /// Whether both summaries have the same names.
    pub(crate) fn names_as(&self, other: &Self) -> bool {
        (self.live, self.names) == (other.live, other.names)
    }
}
