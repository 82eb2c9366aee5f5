//! Log records and levels.

use std::ffi::{CString, c_char};
use std::time::SystemTime;

use gossip_core::{LogLevel, PoolId, Record};

use crate::boundary::entry::or_on_panic;
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::status::Status::GOSSIP_ERR_INVALID_ARG;

/// The log levels. Each includes those before it.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_log_level_t {
    /// Nothing.
    GOSSIP_LOG_OFF = 0,
    /// A callback, a pool or the node has failed.
    GOSSIP_LOG_ERROR = 1,
    /// An operator should act, and the field `hint` says how. Each warning is logged at most once a
    /// minute.
    GOSSIP_LOG_WARN = 2,
    /// The life cycle of the node and its pools.
    GOSSIP_LOG_INFO = 3,
    /// Each event: a member joined, a message was refused.
    GOSSIP_LOG_DEBUG = 4,
    /// Each packet.
    GOSSIP_LOG_TRACE = 5,
}

/// A log record. It is valid until the log callback returns or, if it comes from an event, until
/// the event is freed.
pub struct gossip_record_t {
    level: LogLevel,
    pool: Option<PoolId>,
    time: SystemTime,
    target: CString,
    message: CString,
    fields: CString,
}

impl From<&Record> for gossip_record_t {
    fn from(record: &Record) -> Self {
        Self {
            level: record.level,
            pool: record.pool,
            time: record.time,
            target: c_text(record.target),
            message: c_text(record.message.as_str()),
            fields: c_text(record.fields.as_str()),
        }
    }
}

pub(crate) fn level_of(level: i32) -> Result<LogLevel, Failure> {
    known_level(level).ok_or_else(|| {
        let rule = format!("is {level}, must be one of gossip_log_level_t");
        Failure::argument(GOSSIP_ERR_INVALID_ARG, "level", rule)
    })
}

fn known_level(level: i32) -> Option<LogLevel> {
    LogLevel::ALL.get(usize::try_from(level).ok()?).copied()
}

/// Returns `off`, `error`, `warn`, `info`, `debug`, `trace` or `unknown`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_log_level_name(level: i32) -> *const c_char {
    let name = || match known_level(level) {
        Some(LogLevel::Off) => c"off",
        Some(LogLevel::Error) => c"error",
        Some(LogLevel::Warn) => c"warn",
        Some(LogLevel::Info) => c"info",
        Some(LogLevel::Debug) => c"debug",
        Some(LogLevel::Trace) => c"trace",
        None => c"unknown",
    };
    or_on_panic(c"unknown", name).as_ptr()
}

/// Returns the `gossip_log_level_t` of a record, or GOSSIP_LOG_OFF for NULL.
///
/// Memory: borrows `record`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_record_level(record: Option<&gossip_record_t>) -> i32 {
    or_on_panic(LogLevel::Off as i32, || record.map_or(LogLevel::Off, |record| record.level) as i32)
}

/// Returns the module that logged the record, such as `gossip_core::pool`. Empty for NULL.
///
/// Memory: lives as long as `record`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_record_target(record: Option<&gossip_record_t>) -> *const c_char {
    or_on_panic(c"", || record.map_or(c"", |record| &record.target)).as_ptr()
}

/// Returns a short, fixed text that says what happened. Empty for NULL.
///
/// Memory: lives as long as `record`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_record_message(record: Option<&gossip_record_t>) -> *const c_char {
    or_on_panic(c"", || record.map_or(c"", |record| &record.message)).as_ptr()
}

/// Returns the details as `key=value` pairs, separated by spaces. Values with spaces, quotes or
/// control characters are quoted and escaped, so a record is always one line. Empty for NULL.
///
/// Memory: lives as long as `record`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_record_fields(record: Option<&gossip_record_t>) -> *const c_char {
    or_on_panic(c"", || record.map_or(c"", |record| &record.fields)).as_ptr()
}

/// Returns the id of the pool that a record is about, or -1.
///
/// Memory: borrows `record`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_record_pool(record: Option<&gossip_record_t>) -> i32 {
    or_on_panic(-1, || record.and_then(|record| record.pool).map_or(-1, |pool| pool.0.into()))
}

/// Returns when the record was logged, in nanoseconds since 1970 (UTC), or 0 for NULL.
///
/// Memory: borrows `record`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_record_time_ns(record: Option<&gossip_record_t>) -> i64 {
    or_on_panic(0, || {
        let since = record.and_then(|record| record.time.duration_since(SystemTime::UNIX_EPOCH).ok());
        since.map_or(0, |since| i64::try_from(since.as_nanos()).unwrap_or(i64::MAX))
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::CStr;

    use super::*;

    #[test]
    fn levels_have_the_numbers_and_names_of_the_core() {
        for (number, level) in (0..).zip(LogLevel::ALL) {
            // SAFETY: names are static C strings.
            let name = unsafe { CStr::from_ptr(gossip_log_level_name(number)) };
            assert_eq!(name.to_str().unwrap(), level.name());
            assert_eq!(level as i32, number);
        }
        assert_eq!(gossip_log_level_t::GOSSIP_LOG_TRACE as i32, LogLevel::Trace as i32);
        assert!(level_of(6).is_err() && level_of(-1).is_err());
    }
}
