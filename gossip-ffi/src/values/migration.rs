//! The report of a migration.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;

use gossip_core::{MigrationReport, NodeName};

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{required, write_optional};
use crate::boundary::status::gossip_status_t;

/// The lists of members in a migration report.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_migration_part_t {
    /// Members that completed the last step, including this node.
    GOSSIP_MIGRATION_MEMBERS = 1,
    /// Members that were skipped because they don't accept migration requests.
    GOSSIP_MIGRATION_MANUAL = 2,
    /// Lost members that were skipped. They can't rejoin with their old configuration.
    GOSSIP_MIGRATION_LOST = 3,
}

/// The report of a successful migration. It is immutable.
pub struct gossip_migration_t {
    text: CString,
    members: Vec<CString>,
    by_hand: Vec<CString>,
    lost: Vec<CString>,
}

impl From<MigrationReport> for gossip_migration_t {
    fn from(report: MigrationReport) -> Self {
        let texts = |names: &[NodeName]| names.iter().map(|name| c_text(name.as_bytes())).collect();
        Self {
            text: c_text(report.to_string()),
            members: texts(&report.members),
            by_hand: texts(&report.by_hand),
            lost: texts(&report.lost),
        }
    }
}

impl gossip_migration_t {
    fn part(&self, part: i32) -> &[CString] {
        match part {
            1 => &self.members,
            2 => &self.by_hand,
            3 => &self.lost,
            _ => &[],
        }
    }
}

/// Returns a readable summary. Empty for NULL.
///
/// Memory: the string lives as long as `report`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_migration_text(report: Option<&gossip_migration_t>) -> *const c_char {
    or_on_panic(c"".as_ptr(), || report.map_or(c"".as_ptr(), |report| report.text.as_ptr()))
}

/// Returns the number of members in a `gossip_migration_part_t`, or 0 for unknown parts and for
/// NULL.
///
/// Memory: borrows `report`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_migration_count(report: Option<&gossip_migration_t>, part: i32) -> usize {
    or_on_panic(0, || report.map_or(0, |report| report.part(part).len()))
}

/// Returns the name of the member at `index` in a `gossip_migration_part_t`.
///
/// Memory: the name lives as long as `report`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_migration_at(
    report: Option<&gossip_migration_t>,
    part: i32,
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let part = required(report, "report")?.part(part);
        let member = part.get(index).ok_or_else(|| Failure::out_of_range(index, part.len()))?;
        write_optional(name, member.as_ptr());
        Ok(())
    })
}

/// Frees a report.
///
/// Memory: frees `report` and its strings. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_migration_free(report: Option<Box<gossip_migration_t>>) {
    or_on_panic((), || drop(report));
}
