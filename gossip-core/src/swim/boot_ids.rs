//! Which process a boot id belongs to: rule 1 of `MEMBERSHIP.md`. On the wire, 0 stands for no id.

/// What a boot id means for a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Process {
    Same,
    /// The process that the last restart replaced, or one that is only reported and may be as old.
    Former,
    /// Boot ids have no order, so it may be an earlier process or a later one.
    Other,
    /// One of the two ids is missing, which is no evidence of a restart.
    Unknown,
}

impl Process {
    pub(super) fn differs(self) -> bool {
        matches!(self, Self::Former | Self::Other)
    }
}

/// The processes that are known under one name.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BootIds {
    last: u64,
    former: u64,
}

impl BootIds {
    pub(super) fn of(boot_id: u64) -> Self {
        Self { last: boot_id, former: 0 }
    }

    pub(super) fn last(self) -> u64 {
        self.last
    }

    pub(super) fn without_last(self) -> Self {
        Self { last: 0, ..self }
    }

    pub(super) fn with_former(self, former: u64) -> Self {
        Self { former, ..self }
    }

    pub(super) fn compare(self, boot_id: u64) -> Process {
        match boot_id {
            0 => Process::Unknown,
            _ if boot_id == self.last => Process::Same,
            _ if boot_id == self.former => Process::Former,
            _ if self.last == 0 => Process::Unknown,
            _ => Process::Other,
        }
    }

    /// The ids after an announcement with this one has been accepted.
    pub(super) fn followed_by(self, boot_id: u64) -> Self {
        match self.compare(boot_id) {
            Process::Former | Process::Other => Self { last: boot_id, former: self.last },
            Process::Same | Process::Unknown => Self { last: self.last.max(boot_id), ..self },
        }
    }
}
