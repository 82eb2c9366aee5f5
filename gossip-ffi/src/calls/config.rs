//! The configuration of a node, and the key tables that it shares with pools.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;
use std::sync::OnceLock;

use gossip_core::{CONFIG_KEYS as KEYS, Config, config_keys as keys};

use crate::boundary::entry::{cancellable, or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text, gossip_error_t};
use crate::boundary::pointers::{fill_text, required, text, write_handle, write_optional};
use crate::boundary::status::Status::GOSSIP_ERR_NULL_ARG;
use crate::boundary::status::gossip_status_t;

/// The configuration of a node: name, address, port and limits. It isn't thread-safe. `gossip_new`
/// copies it.
#[derive(Clone, Default)]
pub struct gossip_config_t {
    pub(crate) config: Config,
    pub(crate) warnings: keys::Warnings,
}

/// The type of a setting, as `gossip_config_key_at` returns it.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_key_kind_t {
    /// `true` or `false`.
    GOSSIP_KEY_FLAG = 0,
    /// A whole number. Bytes may have a unit, as in `64MiB`.
    GOSSIP_KEY_COUNT = 1,
    /// A whole number of milliseconds, or a duration such as `5s`; the name ends in `_ms`.
    GOSSIP_KEY_DURATION = 2,
    /// A string.
    GOSSIP_KEY_TEXT = 3,
    /// Several values separated by commas.
    GOSSIP_KEY_LIST = 4,
}

/// Creates a node configuration with the default values.
///
/// Memory: free `config` with gossip_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_config_new(
    config: Option<&mut MaybeUninit<*mut gossip_config_t>>,
) -> gossip_status_t {
    uncancellable(None, || write_handle(config, "config", || Ok(gossip_config_t::default())))
}

/// Changes the setting named `key`: `gossip_config_set(config, "bind_port", "7946", &err)`.
/// docs/reference/settings.md, its page of advanced settings and `gossip_config_key_at` list the settings.
/// On failure nothing changes.
///
/// Durations and sizes have units: `200ms`, `2min`, `1m30s`, `1h`, `512KiB`, `64MiB`. A plain size is
/// bytes. A plain duration is milliseconds if `key` ends in `_ms`; otherwise only 0 needs no unit.
///
/// Memory: copies both strings. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for an unknown key or an invalid value.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_config_set(
    config: Option<&mut gossip_config_t>,
    key: *const c_char,
    value: *const c_char,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let config = required(config, "config")?;
        // SAFETY: the header's rule for texts.
        unsafe { set(KEYS, &mut config.config, key, value, &mut config.warnings) }
    })
}

/// Changes a setting of a node or of a pool.
///
/// # Safety
/// `key` and `value` are C strings, or NULL.
pub(crate) unsafe fn set<C: Clone>(
    table: &'static [keys::ConfigKey<C>],
    config: &mut C,
    key: *const c_char,
    value: *const c_char,
    warnings: &mut keys::Warnings,
) -> Result<(), Failure> {
    // SAFETY: this function's contract.
    let key = unsafe { text(key, "key") }?;
    if value.is_null() {
        let rule = format!("of {key:?} must not be NULL; check for an unset variable");
        return Err(Failure::argument(GOSSIP_ERR_NULL_ARG, "value", rule));
    }
    // SAFETY: this function's contract.
    let value = unsafe { text(value, "value") }?;
    Ok(keys::set_quietly(table, config, &[(key, value)], warnings)?)
}

/// Reads a setting as a string, in the format of `gossip_config_set`. A duration is in milliseconds:
/// `3000` if `key` ends in `_ms`, and otherwise `3000ms`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, BUFFER_TOO_SMALL; CONFIG for an unknown key.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_config_get(
    config: Option<&gossip_config_t>,
    key: *const c_char,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let config = required(config, "config")?;
        // SAFETY: the header's rule for texts.
        let key = unsafe { text(key, "key") }?;
        let value = keys::get(KEYS, &config.config, key)?;
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(value.as_bytes(), buf, cap, len) }
    })
}

/// Frees a configuration. Nodes that were created from it keep their copy.
///
/// Memory: frees `config`. Threads: one at a time. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_config_free(config: Option<Box<gossip_config_t>>) {
    or_on_panic((), || drop(config));
}

/// Returns the number of settings in a node configuration.
///
/// Memory: none. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_config_key_count() -> usize {
    or_on_panic(0, || KEYS.len())
}

/// Describes the setting at `index`: its name, its `gossip_key_kind_t`, its range and its meaning.
/// Each out-parameter may be NULL.
///
/// Memory: the strings are static. Threads: any. Blocks: no.
/// Status: NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_config_key_at(
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
    kind: Option<&mut MaybeUninit<i32>>,
    range: Option<&mut MaybeUninit<*const c_char>>,
    about: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    static TABLE: OnceLock<Vec<KeyText>> = OnceLock::new();
    uncancellable(None, || write_key(TABLE.get_or_init(|| describe(KEYS)), index, kind, [name, range, about]))
}

/// A row of the key table as C reads it.
pub(crate) struct KeyText {
    name: CString,
    kind: gossip_key_kind_t,
    range: CString,
    about: CString,
}

pub(crate) fn describe<C>(keys: &[keys::ConfigKey<C>]) -> Vec<KeyText> {
    let describe = |key: &keys::ConfigKey<C>| KeyText {
        name: c_text(key.text_name()),
        kind: match key.kind {
            keys::Kind::Flag => gossip_key_kind_t::GOSSIP_KEY_FLAG,
            keys::Kind::Count => gossip_key_kind_t::GOSSIP_KEY_COUNT,
            keys::Kind::Duration => gossip_key_kind_t::GOSSIP_KEY_DURATION,
            keys::Kind::Text => gossip_key_kind_t::GOSSIP_KEY_TEXT,
            keys::Kind::List => gossip_key_kind_t::GOSSIP_KEY_LIST,
        },
        range: c_text(key.range.to_string()),
        about: c_text(key.about),
    };
    keys.iter().map(describe).collect()
}

/// Writes the description of the key at `index` to optional out-parameters.
pub(crate) fn write_key(
    table: &[KeyText],
    index: usize,
    kind: Option<&mut MaybeUninit<i32>>,
    [name, range, about]: [Option<&mut MaybeUninit<*const c_char>>; 3],
) -> Result<(), Failure> {
    let key = table.get(index).ok_or_else(|| Failure::out_of_range(index, table.len()))?;
    write_optional(name, key.name.as_ptr());
    write_optional(kind, key.kind as i32);
    write_optional(range, key.range.as_ptr());
    write_optional(about, key.about.as_ptr());
    Ok(())
}
