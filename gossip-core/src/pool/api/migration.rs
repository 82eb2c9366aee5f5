//! Migrations of a whole cluster: to another key, to encryption, or to another label.
//!
//! A migration has three steps: *accept* the new key or label as well as the old one, *speak* (send with) the new one,
//! and *require* it. Every member takes a step before any takes the next. Members that are one step apart can
//! communicate, so a migration may stop at any moment, and any member can resume it.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::base::compact;
use crate::base::name::NodeName;
use crate::base::named_enum::named;
use crate::pool::exchange::ExchangeError;
use crate::wire::keyring::Key;
pub use crate::wire::step::{MigrationKind, Step, StepRefusal};

/// The most members that the text of a report names.
const NAMED_MAX: usize = 5;

/// A change of the key, the encryption or the label of a whole pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Migration {
    /// Replaces the keys of an encrypted pool with this one. Members that lack it receive it encrypted with the
    /// old key, unless it is [`never_sent`](Key::never_sent).
    Key(Key),
    /// Turns encryption on. The key is never sent, so every member must already have it, with
    /// `gossip_verify_incoming` and `gossip_verify_outgoing` off.
    Encryption(Key),
    /// Changes the label. An empty label removes it.
    Label(Bytes),
}

impl Migration {
    /// What the migration changes.
    pub const fn kind(&self) -> MigrationKind {
        match self {
            Self::Key(_) => MigrationKind::Key,
            Self::Encryption(_) => MigrationKind::Encryption,
            Self::Label(_) => MigrationKind::Label,
        }
    }

    /// The new key, unless this changes the label.
    pub(in crate::pool) const fn key(&self) -> Option<&Key> {
        match self {
            Self::Key(key) | Self::Encryption(key) => Some(key),
            Self::Label(_) => None,
        }
    }

    /// Whether the key is sent to members that don't have it.
    pub(in crate::pool) const fn sends_key(&self) -> bool {
        matches!(self, Self::Key(key) if !key.is_never_sent())
    }
}

/// The options of a migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MigrationOptions {
    /// The last step to be taken. Default: [`Step::Require`].
    pub until: Step,
    /// Skips members that don't support remote migration, such as Go nodes, and lists them in the report. Use
    /// `until` to stop after each step, and take it there by hand. Without this option, such a member blocks
    /// the migration before anything changes. If the key is [`never_sent`](Key::never_sent), members that lack
    /// it are skipped too, and are locked out unless you install it.
    pub by_hand: bool,
    /// Skips lost members. If they return with their old settings, they can't rejoin. Without this option a
    /// lost member blocks the migration, because it may be restarting or behind a network partition. To skip
    /// only those whose crash was proved, pass the key [`without_crashed`](Key::without_crashed) instead.
    pub without_lost: bool,
}

impl Default for MigrationOptions {
    fn default() -> Self {
        Self { until: Step::Require, by_hand: false, without_lost: false }
    }
}

/// The progress of a migration, reported on the node that runs it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MigrationProgress {
    /// The step that is running.
    pub step: Step,
    /// The member that this report is about.
    pub member: NodeName,
    /// Why the member has not taken the step yet, or `None` if it has.
    pub trouble: Option<Trouble>,
    /// How many members have taken the step, this node included.
    pub done: usize,
    /// The number of members, without those that are skipped.
    pub total: usize,
}

/// The result of a migration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MigrationReport {
    /// What the migration changes.
    pub kind: MigrationKind,
    /// The last step that every member has taken; `None` if not even the first.
    pub reached: Option<Step>,
    /// The last step that was requested.
    pub until: Step,
    /// The members that have taken that step, including this node.
    pub members: Vec<NodeName>,
    /// Members that were skipped because they don't support remote migration.
    pub by_hand: Vec<NodeName>,
    /// Lost members that were skipped. They can't rejoin with their old settings.
    pub lost: Vec<NodeName>,
    /// The members that have not taken the next step, and why. Empty if the migration is complete.
    pub missing: Vec<Missing>,
}

impl MigrationReport {
    /// Whether every member that was not skipped has taken all requested steps.
    pub fn is_complete(&self) -> bool {
        self.missing.is_empty() && self.reached == Some(self.until)
    }

    /// The first step that some members have not taken.
    pub fn step(&self) -> Step {
        Step::after(self.reached).unwrap_or(Step::Require)
    }

    /// The first few missing members. Each kind of trouble is shown once before any is repeated.
    fn missing_to_name(&self) -> impl Iterator<Item = &Missing> {
        let mut seen = BTreeMap::<_, usize>::new();
        let mut ranked = Vec::new();
        for missing in &self.missing {
            let count = seen.entry(missing.trouble.name()).or_default();
            *count += 1;
            ranked.push(((missing.trouble == Trouble::Waiting, *count), missing));
        }
        compact::sort_by_key(&mut ranked, |(rank, _)| *rank);
        ranked.into_iter().take(NAMED_MAX).map(|(_, missing)| missing)
    }
}

/// Says how far the migration came, how many members block it, and why the first few do.
impl std::fmt::Display for MigrationReport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kind = self.kind.name();
        if self.is_complete() {
            return write!(
                f,
                "{kind}: all {} members have completed the step {}",
                self.members.len(),
                self.until
            );
        }
        write!(f, "{kind}: not all members completed the step {}", self.step())?;
        let count = self.missing.len();
        if count > 1 {
            write!(f, "; {count} members are missing")?;
        }
        for (place, missing) in self.missing_to_name().enumerate() {
            let separator = if place == 0 { ": " } else { "; " };
            write!(f, "{separator}{} {}", missing.member, missing.trouble)?;
        }
        if count > NAMED_MAX {
            write!(f, "; and {} more", count - NAMED_MAX)?;
        }
        Ok(())
    }
}

/// A member that has not taken a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    /// The member's name.
    pub member: NodeName,
    /// Why it has not taken the step.
    pub trouble: Trouble,
}

/// Why a member has not taken a step of a migration.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Trouble {
    /// It has not been asked, because other members are still behind.
    #[error("was not asked yet")]
    Waiting,
    /// The request failed, or got no response.
    #[error("does not answer: {0}")]
    Unanswered(ExchangeError),
    /// It has taken the step, but connections that it opened earlier are still in use.
    #[error("still has connections that were opened before the step")]
    Draining,
    /// Its member list differs from this node's: updates are still spreading, or the network is partitioned.
    #[error("has a different member list, so a member might be missed")]
    Disagrees,
    /// It died without leaving, and may come back.
    #[error(
        "is dead and may come back; wait for it, or pass without_lost, or without_crashed if its crash was proved"
    )]
    Lost,
    /// It doesn't support remote migration, for example because it runs memberlist.
    #[error("does not support remote migration (memberlist, for example); do the steps there by hand")]
    Manual,
    /// It has refused the step.
    #[error("refuses: {0}")]
    Refused(StepRefusal),
}

impl Trouble {
    /// A stable name for the kind of trouble.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Unanswered(_) => "unanswered",
            Self::Draining => "draining",
            Self::Disagrees => "disagrees",
            Self::Lost => "lost",
            Self::Manual => "manual",
            Self::Refused(_) => "refused",
        }
    }

    /// Whether asking again would not help.
    pub(in crate::pool) fn is_final(&self) -> bool {
        match self {
            Self::Waiting | Self::Unanswered(_) | Self::Draining | Self::Disagrees => false,
            Self::Refused(StepRefusal::Busy | StepRefusal::Order) => false,
            Self::Lost | Self::Manual | Self::Refused(_) => true,
        }
    }
}

/// This node has taken a step of a migration. Save the change in your configuration, or the node can't rejoin
/// after a restart. A pool with a `key_file` has already saved its keys.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Migrated {
    /// What the migration changes.
    pub kind: MigrationKind,
    /// The step that this node has taken.
    pub step: Step,
    /// The member that runs the migration; this node's own name if it does so itself.
    pub by: NodeName,
}

named! {
    /// Which migration requests of other members a node follows.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub enum RemoteMigration {
        /// This node refuses all requests.
        Never => "never",
        /// Requests that prove that the sender has a key of the pool.
        #[default]
        Encrypted => "encrypted",
        /// Also unencrypted requests to change the label. In a pool without keys, any host that reaches the
        /// port can send them.
        Always => "always",
    }
}
