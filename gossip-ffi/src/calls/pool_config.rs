//! The configuration of a pool.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::sync::OnceLock;

use gossip_core::{
    ConfigError, EventKinds, Framing, Key, POOL_KEYS as KEYS, PoolConfig, config_keys as keys,
};

use crate::boundary::entry::{cancellable, or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{DATAGRAM_MAX, bytes, bytes_up_to, fill_text, required, text, write_handle};
use crate::boundary::status::Status::GOSSIP_ERR_INVALID_ARG;
use crate::boundary::status::gossip_status_t;
use crate::calls::config::{KeyText, describe, set, write_key};
use crate::calls::queue::{Attachment, gossip_queue_t};
use crate::values::addr::gossip_size_t::GOSSIP_LABEL_MAX;
use crate::values::event_type::{DEFAULT_TYPES, kinds_of};

/// The configuration of a pool. It isn't thread-safe. `gossip_register_pool` copies it.
pub struct gossip_pool_config_t {
    pub(crate) config: PoolConfig,
    pub(crate) warnings: keys::Warnings,
    /// The queue that receives the events instead of a delegate.
    pub(crate) queue: Option<Attachment>,
    /// The events that the queue receives.
    pub(crate) wants: EventKinds,
}

impl From<PoolConfig> for gossip_pool_config_t {
    fn from(config: PoolConfig) -> Self {
        Self { config, warnings: keys::Warnings::default(), queue: None, wants: kinds_of(DEFAULT_TYPES) }
    }
}

/// memberlist's presets.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_preset_t {
    /// The same as LAN.
    GOSSIP_PRESET_DEFAULT = 0,
    /// A local network.
    GOSSIP_PRESET_LAN = 1,
    /// A wide-area network: longer intervals and timeouts.
    GOSSIP_PRESET_WAN = 2,
    /// A single machine: short intervals and timeouts.
    GOSSIP_PRESET_LOCAL = 3,
}

/// Creates a pool configuration from an `id` between 0 and 255 and a `gossip_preset_t`.
///
/// Memory: free `config` with gossip_pool_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for an invalid id or preset.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_config_new(
    id: i32,
    preset: i32,
    config: Option<&mut MaybeUninit<*mut gossip_pool_config_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let id = pool_id(id)?;
        let preset = [PoolConfig::lan, PoolConfig::lan, PoolConfig::wan, PoolConfig::local]
            .get(usize::try_from(preset).unwrap_or(usize::MAX))
            .ok_or_else(|| {
                let rule = format!("is {preset}, must be one of gossip_preset_t");
                Failure::argument(GOSSIP_ERR_INVALID_ARG, "preset", rule)
            })?;
        write_handle(config, "config", || Ok(preset(id).into()))
    })
}

/// Creates the configuration of the pool `id` on the same nodes, with the seeds, keys and other
/// settings of `first`. Its label is `LABEL/ID`. It has the default framing, no queue, and neither a
/// `map_file` nor `min_hosts` or `min_members`. On a worker, it also starts beside processes that lack it.
///
/// Memory: free `config` with gossip_pool_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for an invalid id.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_config_further_pool(
    first: Option<&gossip_pool_config_t>,
    id: i32,
    config: Option<&mut MaybeUninit<*mut gossip_pool_config_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let first = required(first, "first")?;
        let further = first.config.further_pool(pool_id(id)?);
        write_handle(config, "config", || Ok(gossip_pool_config_t::from(further)))
    })
}

/// Changes the setting named `key`:
/// `gossip_pool_config_set(config, "probe_interval_ms", "500", &err)`.
/// docs/reference/settings.md, its page of advanced settings and `gossip_pool_config_key_at` list the
/// settings. On failure nothing changes. Values are written as for `gossip_config_set`. An empty `key_file` is an error, so that an
/// unset variable can't turn encryption off. `(none)` means no file.
///
/// Memory: copies both strings. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for an unknown key or an invalid value.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_config_set(
    config: Option<&mut gossip_pool_config_t>,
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

/// Reads a setting as a string, in the format of `gossip_pool_config_set`. Encryption keys can't
/// be read. Durations are as for `gossip_config_get`. Without a key file, `key_file` is `(none)`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, BUFFER_TOO_SMALL; CONFIG for an unknown key.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_config_get(
    config: Option<&gossip_pool_config_t>,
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

/// Adds an AES key of 16, 24 or 32 bytes. The first key encrypts, and all keys decrypt. A pool
/// without keys isn't encrypted. On failure nothing changes.
///
/// Memory: copies the key, and wipes the copy when it is freed. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for other lengths.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_config_add_key(
    config: Option<&mut gossip_pool_config_t>,
    key: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let keyring = &mut required(config, "config")?.config.keyring;
        // SAFETY: the header's rule for bytes.
        keyring.add(Key::new(unsafe { bytes(key, len, "key") }?)?);
        Ok(())
    })
}

/// Makes pools with this configuration send their events to `queue` instead of a delegate. NULL
/// removes the queue. Each event carries `tag`, a number of your choice. `asks` selects the
/// questions that you will answer: see `gossip_ask_t`.
///
/// Memory: `queue` must still be open when you register the pool. Threads: one at a time.
/// Blocks: no.
/// Status: NULL_ARG, FORKED; INVALID_ARG for unknown `asks`.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_config_set_queue(
    config: Option<&mut gossip_pool_config_t>,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    asks: u32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let config = required(config, "config")?;
        config.queue = queue.map(|queue| Attachment::new(queue, tag, asks)).transpose()?;
        Ok(())
    })
}

/// Selects the events that the queue receives. For each `gossip_event_type_t` that you want, set
/// the bit `UINT64_C(1) << type` in `types`. The default is all types except SUSPECT and SERVERS.
/// Leave out PING_COMPLETE to avoid a wake-up for every probe. If you leave out MESSAGE, the pool
/// refuses reliable messages. The mask has no effect on OVERFLOW, SHUTDOWN, RESULT, LOG, REQUEST,
/// questions and the events of subscriptions.
///
/// To receive all types, including those of later versions, pass `UINT64_MAX`.
///
/// Memory: none. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_config_set_queue_events(
    config: Option<&mut gossip_pool_config_t>,
    types: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        required(config, "config")?.wants = kinds_of(types);
        Ok(())
    })
}

/// Sets the node's initial metadata, at most `GOSSIP_META_MAX` bytes. For a string you can also use
/// the setting `meta`.
///
/// Memory: copies the bytes. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE. The exact limit is checked by gossip_register_pool.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_config_set_meta(
    config: Option<&mut gossip_pool_config_t>,
    meta: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let config = required(config, "config")?;
        // SAFETY: the header's rule for bytes.
        config.config.meta = unsafe { bytes_up_to(DATAGRAM_MAX, meta, len, "meta") }?.to_vec().into();
        Ok(())
    })
}

/// Sets a label of up to 255 arbitrary bytes; `gossip_pool_config_set` accepts only strings. `key`
/// is `label` for the label of a prefix pool, or `framing` to make it a label pool. During a
/// migration, `next_label` or `former_label` sets the second label, which may be empty. On failure
/// nothing changes.
///
/// Memory: copies both. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for another key or an invalid length.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_config_set_label(
    config: Option<&mut gossip_pool_config_t>,
    key: *const c_char,
    label: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let config = &mut required(config, "config")?.config;
        // SAFETY: the header's rule for texts.
        let key = unsafe { text(key, "key") }?;
        let field = KEYS.iter().find(|row| row.name == key).map_or("key", |row| row.name);
        // SAFETY: the header's rule for bytes.
        let label = unsafe { label_of(field, label, len) }?;
        let mut changed = config.clone();
        match key {
            "label" => changed.label = label.to_vec().into(),
            "framing" => changed.framing = Framing::Label(label.to_vec().into()),
            "next_label" => changed.next_label = Some(label.to_vec().into()),
            "former_label" => changed.former_label = Some(label.to_vec().into()),
            _ => {
                let rule = "must be label, framing, next_label or former_label";
                return Err(ConfigError::new("key", format!("{key:?}"), rule).into());
            }
        }
        if let Some(row) = KEYS.iter().find(|row| row.name == key) {
            let value = format!("{} bytes", label.len());
            (row.check)(&changed).map_err(|rule| ConfigError::new(row.name, value, rule))?;
        }
        *config = changed;
        Ok(())
    })
}

/// Frees a pool configuration. Pools that were created from it keep their copy.
///
/// Memory: frees `config`. Threads: one at a time. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_pool_config_free(config: Option<Box<gossip_pool_config_t>>) {
    or_on_panic((), || drop(config));
}

/// Returns the number of settings in a pool configuration.
///
/// Memory: none. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_pool_config_key_count() -> usize {
    or_on_panic(0, || KEYS.len())
}

/// Describes the setting at `index`: its name, its `gossip_key_kind_t`, its range and its meaning.
/// Each out-parameter may be NULL.
///
/// Memory: the strings are static. Threads: any. Blocks: no.
/// Status: NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_config_key_at(
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
    kind: Option<&mut MaybeUninit<i32>>,
    range: Option<&mut MaybeUninit<*const c_char>>,
    about: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    static TABLE: OnceLock<Vec<KeyText>> = OnceLock::new();
    uncancellable(None, || write_key(TABLE.get_or_init(|| describe(KEYS)), index, kind, [name, range, about]))
}

/// Checks a pool id. Go truncates it instead, so that 1 and 257 collide.
pub(crate) fn pool_id(id: i32) -> Result<u8, Failure> {
    u8::try_from(id).map_err(|_| {
        Failure::argument(GOSSIP_ERR_INVALID_ARG, "id", format!("is {id}, must be from 0 to 255"))
    })
}

/// Reads the label for `field`. A label that is too long is refused.
///
/// # Safety
/// As for `bytes`.
pub(crate) unsafe fn label_of<'a>(
    field: &'static str,
    label: *const c_void,
    len: usize,
) -> Result<&'a [u8], Failure> {
    // SAFETY: this function's contract is the same.
    let label = unsafe { bytes_up_to(DATAGRAM_MAX, label, len, "label") }?;
    if label.len() > GOSSIP_LABEL_MAX as usize {
        let rule = format!("must be at most {} bytes", GOSSIP_LABEL_MAX as usize);
        return Err(ConfigError::new(field, format!("{len} bytes"), rule).into());
    }
    Ok(label)
}
