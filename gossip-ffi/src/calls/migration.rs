//! Migrates all members to another key, to encryption or to another label.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use bytes::Bytes;
use gossip_core::{Key, Migration, MigrationOptions, MigrationProgress, Step};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, c_text, gossip_error_t};
use crate::boundary::pointers::{bytes, write_handle};
use crate::boundary::status::Status::GOSSIP_ERR_INVALID_ARG;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::migration::gossip_migration_t;

/// The kinds of migration.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_migration_kind_t {
    /// Changes the key of an encrypted pool. The new key, of 16, 24 or 32 bytes, is sent encrypted
    /// to the members that don't have it.
    GOSSIP_MIGRATION_KEY = 1,
    /// Turns encryption on. Every member must already have the key, with `gossip_verify_incoming`
    /// and `gossip_verify_outgoing` off.
    GOSSIP_MIGRATION_ENCRYPTION = 2,
    /// Changes or removes the label, which has at most 255 bytes.
    GOSSIP_MIGRATION_LABEL = 3,
}

/// The steps of a migration. All members complete a step before the next begins.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_step_t {
    /// Members accept the new key or label as well as the old one.
    GOSSIP_STEP_ACCEPT = 1,
    /// Members send with the new key or label, and still accept the old one.
    GOSSIP_STEP_SPEAK = 2,
    /// Members no longer accept the old key or label.
    GOSSIP_STEP_REQUIRE = 3,
}

/// The options of a migration. Combine them with `|`.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_migration_flag_t {
    /// Skip members that don't accept migration requests, such as Go nodes. An operator must
    /// migrate them by hand.
    GOSSIP_MIGRATION_BY_HAND = 1,
    /// Skip lost members, although they may return with the old key or label.
    GOSSIP_MIGRATION_WITHOUT_LOST = 2,
    /// Never send the new key. Use it with GOSSIP_MIGRATION_KEY if the old key may have leaked. If
    /// members lack the new key, nothing changes and the error lists them. With
    /// GOSSIP_MIGRATION_BY_HAND they are skipped instead, which locks them out.
    GOSSIP_MIGRATION_NEVER_SEND = 4,
    /// Skip only the lost members whose crash was proved. Those that may be behind a network
    /// partition still block the migration. It can't be used with GOSSIP_MIGRATION_LABEL.
    GOSSIP_MIGRATION_WITHOUT_CRASHED = 8,
}

/// Called when a member completes or blocks a `gossip_step_t`. `trouble` is NULL, or says why the
/// member blocks it. `done` of `total` members have completed the step.
pub type gossip_progress_cb_t = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        step: i32,
        member: *const c_char,
        trouble: *const c_char,
        done: usize,
        total: usize,
    ),
>;

/// Replaces the key on all members without losing messages. All members install the new key, then
/// use it, then remove all other keys. This is short for `gossip_pool_migrate` with
/// GOSSIP_MIGRATION_KEY, all steps and no flags.
///
/// The new key is sent encrypted with the old one. If the old key may have leaked, use
/// `gossip_pool_migrate` with GOSSIP_MIGRATION_NEVER_SEND instead.
///
/// Memory: copies the key. Threads: any. Blocks: up to `timeout_ms`, which should be a minute or
/// more in a pool with hundreds of members.
/// Status: NULL_ARG, INVALID_STATE before the start or after a leave, CLOSED, FORKED, CANCELLED;
/// INVALID_ARG for other lengths, and in a pool that is not encrypted; NOT_MIGRATED; AGAIN while
/// another migration is running.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_rotate_key(
    pool: Option<&gossip_pool_t>,
    key: *const c_void,
    len: usize,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        let key = Key::new(unsafe { bytes(key, len, "key") }?)?;
        pool.rotate_key(key, Timeout(timeout_ms).duration())?;
        Ok(())
    })
}

/// Migrates all members to the key or label in `to`. `kind` is a `gossip_migration_kind_t`, `until`
/// is the last `gossip_step_t` to run, and `flags` combines `gossip_migration_flag_t`. Members that
/// join meanwhile are included. Each member's `remote_migration` decides whether it accepts the
/// request.
///
/// `progress` may be NULL. It runs in the calling thread and must not unwind. Its arguments are
/// valid until it returns.
///
/// If a member blocks the migration or time runs out, the call returns NOT_MIGRATED, and
/// `gossip_error_problem_at` lists the members and reasons. All members can still communicate. Call
/// it again, on any node, to continue.
///
/// Each member's program receives `notify_migrated` or GOSSIP_EVENT_MIGRATED. A pool with a
/// `key_file` has already saved its keys. The program must save any other change for its next start.
///
/// Memory: copies the bytes. `report` may be NULL; otherwise free it with gossip_migration_free.
/// Threads: any. Blocks: up to `timeout_ms`, which should be a minute or more in a pool with
/// hundreds of members.
/// Status: NULL_ARG, INVALID_STATE before the start or after a leave, CLOSED, FORKED, CANCELLED;
/// INVALID_ARG for invalid arguments, or a migration that this pool can't make; TOO_LARGE for a
/// label; NOT_MIGRATED; AGAIN while another migration is running.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_migrate(
    pool: Option<&gossip_pool_t>,
    kind: i32,
    to: *const c_void,
    len: usize,
    until: i32,
    flags: u32,
    timeout_ms: i32,
    progress: gossip_progress_cb_t,
    user_data: *mut c_void,
    report: Option<&mut MaybeUninit<*mut gossip_migration_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        let to = unsafe { bytes(to, len, "to") }?;
        let (to, options) = migration_of(kind, to, until, flags)?;
        let on_progress = |update: &MigrationProgress| {
            let Some(progress) = progress else { return };
            let member = c_text(update.member.as_bytes());
            let trouble = update.trouble.as_ref().map(|trouble| c_text(trouble.to_string()));
            let why = trouble.as_ref().map_or(std::ptr::null(), |trouble| trouble.as_ptr());
            // SAFETY: the program's own function, with its own data; both texts outlive the call.
            unsafe {
                progress(user_data, update.step as i32, member.as_ptr(), why, update.done, update.total)
            };
        };
        let done = pool.migrate(to, options, Timeout(timeout_ms).duration(), on_progress)?;
        if report.is_some() { write_handle(report, "report", || Ok(done.into())) } else { Ok(()) }
    })
}

/// Checks the arguments of a migration.
pub(crate) fn migration_of(
    kind: i32,
    to: &[u8],
    until: i32,
    flags: u32,
) -> Result<(Migration, MigrationOptions), Failure> {
    let to = match kind {
        1 => Migration::Key(Key::new(to)?),
        2 => Migration::Encryption(Key::new(to)?),
        3 => Migration::Label(Bytes::copy_from_slice(to)),
        other => return Err(unknown("kind", other, "one of gossip_migration_kind_t")),
    };
    let step = Step::ALL.into_iter().find(|step| *step as i32 == until);
    let until = step.ok_or_else(|| unknown("until", until, "one of gossip_step_t"))?;
    if flags & !15 != 0 {
        return Err(unknown("flags", flags, "a combination of gossip_migration_flag_t"));
    }
    let to = match to {
        Migration::Key(key) if flags & 4 != 0 => Migration::Key(key.never_sent()),
        _ if flags & 4 != 0 => {
            return Err(unknown("flags", flags, "without GOSSIP_MIGRATION_NEVER_SEND for this kind"));
        }
        to => to,
    };
    let to = match to {
        to if flags & 8 == 0 => to,
        Migration::Key(key) => Migration::Key(key.without_crashed()),
        Migration::Encryption(key) => Migration::Encryption(key.without_crashed()),
        Migration::Label(_) => {
            return Err(unknown("flags", flags, "without GOSSIP_MIGRATION_WITHOUT_CRASHED for this kind"));
        }
    };
    Ok((to, MigrationOptions { until, by_hand: flags & 1 != 0, without_lost: flags & 2 != 0 }))
}

fn unknown(field: &'static str, value: impl std::fmt::Display, rule: &str) -> Failure {
    Failure::argument(GOSSIP_ERR_INVALID_ARG, field, format!("is {value}, must be {rule}"))
}
