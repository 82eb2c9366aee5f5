//! What an announcement means for the member list: the table of rule 2 in `MEMBERSHIP.md`.

use crate::base::addr::NodeAddr;
use crate::base::time::Time;
use crate::swim::arrivals::takeover::Claim;
use crate::swim::boot_ids::Process;
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::wire::message::{Alive, feature};

/// The letters are the rows of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::swim) enum Meaning {
    /// a: No working node sends it.
    Invalid,
    /// a: The node runs a build that this one has no rules for.
    TooOld(NodeAddr),
    /// a: The address is outside `cidrs_allowed`.
    NotAllowed(NodeAddr),
    /// a: The table has `max_members` records.
    NoRoom(NodeAddr),
    /// b, c, g: It is accepted, with this address.
    Update(NodeAddr),
    /// d: A node at another address has the name.
    Contested,
    /// e: It is about this node.
    Own,
    /// f: It would undo a restart.
    Late,
    /// h, i, k: It may be of a new process, but doesn't outrank the record.
    Disputed,
    /// i: A process without a boot id has replaced the member.
    Downgrade,
    /// j: It has parts that were stripped from the record.
    Completion,
    /// l: It is known or outdated, as most are.
    Nothing,
}

impl Swim {
    /// `is_direct`: the announcement came in a datagram from the address that it announces.
    pub(in crate::swim) fn classify(&self, now: Time, alive: &Alive<'_>, is_direct: bool) -> Meaning {
        let is_own = *alive.node == *self.name.as_bytes();
        let Some(addr) = self.announced_addr(alive).filter(|_| self.is_possible(alive)) else {
            return Meaning::Invalid;
        };
        // An earlier process may have had a higher incarnation. Unless the leave covers it, members keep listing this node.
        let outranks_leave = is_own
            && addr == self.addr
            && alive.incarnation > self.incarnation()
            && self.tuning.guards.verify_reports;
        match self.roster.get(&alive.node).map(|record| (record, self.claim(now, record, addr))) {
            _ if is_own && self.has_announced_leave() && !outranks_leave => Meaning::Nothing,
            Some((_, Claim::Same)) if is_own => Meaning::Own,
            _ if feature::are_too_old(alive.features) => Meaning::TooOld(addr),
            Some((record, Claim::Same)) => record.classify(alive, addr, is_direct),
            _ if !self.allows(addr.ip) => Meaning::NotAllowed(addr),
            Some((_, Claim::Takeover)) if !is_own => Meaning::Update(addr),
            Some(_) => Meaning::Contested,
            None if !self.has_room() => Meaning::NoRoom(addr),
            // Incarnations begin at 1.
            None if alive.incarnation == 0 => Meaning::Nothing,
            None => Meaning::Update(addr),
        }
    }
}

impl Record {
    /// Rows f to l: another node is announced at its known address.
    fn classify(&self, alive: &Alive<'_>, addr: NodeAddr, is_direct: bool) -> Meaning {
        let is_live = self.state.is_live();
        let is_higher = alive.incarnation > self.incarnation;
        let is_equal = alive.incarnation == self.incarnation;
        let completes = is_equal && self.is_completed_by(alive);
        match self.boot_ids().compare(alive.boot_id) {
            Process::Former if is_live && (is_higher || completes) => Meaning::Late,
            _ if is_higher => Meaning::Update(addr),
            _ if !is_live && self.is_replaced_by(alive) => Meaning::Disputed,
            Process::Unknown if is_live && is_equal && is_direct && self.last_boot_id() != 0 => {
                if self.is_stripped() { Meaning::Downgrade } else { Meaning::Disputed }
            }
            _ if completes => Meaning::Completion,
            Process::Former | Process::Other if is_equal || is_direct => Meaning::Disputed,
            _ => Meaning::Nothing,
        }
    }

    /// Whether the announcement counts as that of another process. If a member is gone and its id was never known, any
    /// id may be that of a successor.
    pub(in crate::swim) fn is_replaced_by(&self, alive: &Alive<'_>) -> bool {
        match self.boot_ids().compare(alive.boot_id) {
            Process::Unknown => alive.boot_id != 0 && !self.state.is_live(),
            process => process.differs(),
        }
    }

    /// Whether a copy of this record's announcement has a part that other nodes have stripped from the record.
    fn is_completed_by(&self, alive: &Alive<'_>) -> bool {
        if self.boot_id == 0 {
            alive.boot_id != 0 || alive.features > self.features
        } else {
            alive.boot_id == self.boot_id && alive.topics.is_some() && self.current_topics().is_none()
        }
    }
}
