//! Snapshots of counters.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;

use gossip_core::QueueStats;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{required, text, write_optional, write_out};
use crate::boundary::status::Status::GOSSIP_ERR_NOT_FOUND;
use crate::boundary::status::gossip_status_t;

/// A snapshot of named counters. It is immutable.
pub struct gossip_stats_t {
    rows: Vec<(CString, u64)>,
}

impl gossip_stats_t {
    pub(crate) fn new(rows: impl IntoIterator<Item = (impl Into<Vec<u8>>, u64)>) -> Self {
        Self { rows: rows.into_iter().map(|(name, value)| (c_text(name), value)).collect() }
    }
}

/// Returns the number of counters, or 0 for NULL.
///
/// Memory: borrows `stats`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_stats_len(stats: Option<&gossip_stats_t>) -> usize {
    or_on_panic(0, || stats.map_or(0, |stats| stats.rows.len()))
}

/// Returns the name and value of the counter at `index`. Each out-parameter may be NULL.
///
/// Memory: `name` lives as long as `stats`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_stats_at(
    stats: Option<&gossip_stats_t>,
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
    value: Option<&mut MaybeUninit<u64>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let rows = &required(stats, "stats")?.rows;
        let (text, number) = rows.get(index).ok_or_else(|| Failure::out_of_range(index, rows.len()))?;
        write_optional(name, text.as_ptr());
        write_optional(value, *number);
        Ok(())
    })
}

/// Returns the value of the counter with this name.
///
/// Memory: borrows `name`; `value` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; NOT_FOUND if there is none.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_stats_find(
    stats: Option<&gossip_stats_t>,
    name: *const c_char,
    value: Option<&mut MaybeUninit<u64>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let stats = required(stats, "stats")?;
        // SAFETY: the header's rule for texts.
        let name = unsafe { text(name, "name") }?;
        let row = stats.rows.iter().find(|(row, _)| row.as_bytes() == name.as_bytes());
        let (_, number) =
            row.ok_or_else(|| Failure::new(GOSSIP_ERR_NOT_FOUND, format!("no counter is named {name:?}")))?;
        write_out(value, "value", *number)
    })
}

/// Frees counters.
///
/// Memory: frees `stats` and the names. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_stats_free(stats: Option<Box<gossip_stats_t>>) {
    or_on_panic((), || drop(stats));
}

/// Writes the numbers of a queue, in the order of its fields.
pub(crate) fn write_queue_stats(stats: &QueueStats, outs: [Option<&mut MaybeUninit<u64>>; 4]) {
    let number = |count| u64::try_from(count).unwrap_or(u64::MAX);
    let numbers = [stats.accepted, stats.dropped, number(stats.pending), number(stats.limit)];
    outs.into_iter().zip(numbers).for_each(|(out, number)| write_optional(out, number));
}
