//! Starts a node with one pool from a list of settings.

use std::ffi::c_char;
use std::mem::MaybeUninit;
use std::time::Duration;

use gossip_core::config_keys::{self as keys, Kind, Warnings, trim};
use gossip_core::internal::runtime::worker::connect::clean;
use gossip_core::{
    CONFIG_KEYS, CommandError, Config, ConfigError, Error, EventKind, Gossip, POOL_KEYS, Pool, PoolConfig,
};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{c_bytes, required, text};
use crate::boundary::signals::{SignalsBlocked, remember_mask};
use crate::boundary::status::Status::{GOSSIP_ERR_ADDR_IN_USE, GOSSIP_ERR_ADDR_INVALID, GOSSIP_ERR_CONFIG};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::FOREVER;
use crate::calls::node::gossip_t;
use crate::calls::pool::gossip_pool_t;
use crate::calls::queue::{Attachment, gossip_queue_t};
use crate::values::event_type::{DEFAULT_TYPES, kinds_of};

const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// The keys that only `gossip_open` has.
const OWN_KEYS: [&str; 2] = ["id", "preset"];

/// The settings of `gossip_open` or `gossip_connect`.
pub(super) struct Settings<'a>(Vec<Setting<'a>>);

struct Setting<'a> {
    /// The name in the key tables.
    name: &'static str,
    /// The name as the program has written it, perhaps with `_ms`.
    key: String,
    value: &'a str,
}

impl<'a> Settings<'a> {
    /// # Safety
    /// `list` is NULL, or holds C strings that live for `'a`, followed by NULL.
    pub(super) unsafe fn read(
        mut list: *const *const c_char,
        own_keys: &[&'static str],
    ) -> Result<Self, Failure> {
        let mut settings = Self(Vec::new());
        if list.is_null() {
            return Ok(settings);
        }
        loop {
            // SAFETY: no NULL has been read yet, so the list goes on.
            let key = unsafe { list.read() };
            if key.is_null() {
                return Ok(settings);
            }
            // SAFETY: the header's rule for texts.
            let key = String::from_utf8_lossy(unsafe { c_bytes(key, "settings") }?);
            let name = known_key(trim(&key), own_keys).ok_or_else(|| settings.unknown(trim(&key)))?;
            if settings.get(name).is_some() {
                return Err(Failure::argument(GOSSIP_ERR_CONFIG, name, "is given twice; remove one"));
            }
            // SAFETY: the key wasn't NULL, so the list goes on.
            let value = unsafe { list.add(1).read() };
            if value.is_null() {
                let rule = "must have a value; check for an unset variable or a missing string";
                return Err(ConfigError::new(name, "NULL", rule).into());
            }
            // SAFETY: the header's rule for texts.
            let value = unsafe { text(value, name) }?;
            settings.0.push(Setting { name, key: trim(&key).to_owned(), value: clean(name, value) });
            // SAFETY: the value wasn't NULL either.
            list = unsafe { list.add(2) };
        }
    }

    fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|setting| setting.name == name).map(|setting| setting.value)
    }

    /// If a string is missing, values stand where keys should. So the error doesn't repeat what may be a secret: a
    /// text as long as an encryption key, without the underscore that all long names have.
    fn unknown(&self, key: &str) -> Failure {
        let may_be_secret = key.len() >= 16 && !key.contains('_');
        let shown = if may_be_secret { format!("({} bytes long)", key.len()) } else { format!("{key:?}") };
        let place = self.0.last().map(|before| format!("; it follows the value of {}", before.name));
        ConfigError::unknown_setting(shown, &place.unwrap_or_default()).into()
    }

    /// Applies the settings that are in `table`.
    fn apply<C: Clone>(
        &self,
        table: &'static [keys::ConfigKey<C>],
        mut config: C,
    ) -> Result<(C, Warnings), ConfigError> {
        let mut warnings = Warnings::default();
        for Setting { name, key, value } in &self.0 {
            if table.iter().any(|row| row.name == *name) {
                keys::set_quietly(table, &mut config, &[(key.as_str(), *value)], &mut warnings)?;
            }
        }
        Ok((config, warnings))
    }

    fn node(&self) -> Result<(Config, Warnings), ConfigError> {
        self.apply(CONFIG_KEYS, Config::default())
    }

    fn pool(&self) -> Result<(PoolConfig, Warnings), ConfigError> {
        let id = self.get("id").unwrap_or("1");
        let id =
            keys::parse_count(id, 0, 255).map_err(|rule| ConfigError::new("id", format!("{id:?}"), rule))?;
        let mut config = PoolConfig::preset(self.get("preset").unwrap_or("lan"), id)?;
        config.ready_timeout = READY_TIMEOUT;
        self.apply(POOL_KEYS, config)
    }

    pub(super) fn pairs(&self) -> Vec<(&str, &str)> {
        self.0.iter().map(|setting| (setting.key.as_str(), setting.value)).collect()
    }
}

/// The name of `key` in the tables, where durations have no `_ms`.
fn known_key(key: &str, own_keys: &[&'static str]) -> Option<&'static str> {
    fn find<C>(table: &'static [keys::ConfigKey<C>], key: &str) -> Option<&'static str> {
        let is_meant = |row: &&keys::ConfigKey<C>| {
            row.name == key || row.kind == Kind::Duration && row.text_name() == key
        };
        table.iter().find(is_meant).map(|row| row.name)
    }
    let own = own_keys.iter().copied().find(|own| *own == key);
    own.or_else(|| find(CONFIG_KEYS, key)).or_else(|| find(POOL_KEYS, key))
}

/// Names the setting that a failure to bind the port is about.
pub(super) fn name_bind_setting(failure: Failure, settings: &Settings<'_>) -> Failure {
    match failure.status {
        GOSSIP_ERR_ADDR_IN_USE if settings.get("worker_ports").is_some_and(|ports| !ports.is_empty()) => {
            failure.in_setting("worker_ports")
        }
        GOSSIP_ERR_ADDR_IN_USE => failure.in_setting("bind_port"),
        GOSSIP_ERR_ADDR_INVALID if failure.is_from_system() || settings.get("advertise_addr").is_none() => {
            failure.in_setting("bind_addr")
        }
        GOSSIP_ERR_ADDR_INVALID => failure.in_setting("advertise_addr"),
        _ => failure,
    }
}

/// Names the setting that has made the pool refuse its own node.
fn name_pool_setting(error: Error) -> Failure {
    match error {
        Error::Command(CommandError::OwnAddressNotAllowed(_)) => {
            Failure::from(error).in_setting("cidrs_allowed")
        }
        _ => error.into(),
    }
}

pub(super) fn start(node: &Gossip, config: PoolConfig, queue: Option<Attachment>) -> Result<Pool, Failure> {
    let wants = kinds_of(DEFAULT_TYPES).without(EventKind::Pinged).with(EventKind::Servers);
    let delegate = queue.map(|queue| queue.delegate(wants)).transpose()?;
    let pool = node.register_pool(config, delegate).map_err(name_pool_setting)?;
    node.start().map_err(name_pool_setting)?;
    Ok(pool)
}

/// Creates a node with one pool and starts it. It doesn't wait until the node has joined.
///
/// `settings` alternates keys and values, and ends with NULL:
/// `const char *settings[] = {"seeds", "10.0.0.2", "key_file", "pool.key", NULL};`. For other hosts, the
/// pool needs a key or `allow_unencrypted`.
///
/// The function accepts the keys of `gossip_config_set` and `gossip_pool_config_set`, each once, and
/// two more: `id` (1 by default), and `preset` (`lan`, `wan` or `local`). Here
/// `ready_timeout_ms` is 30000 by default. White space around keys and values is ignored, except in
/// metadata and labels. A NULL value and an empty `key_file` are errors, so an unset variable can't
/// turn encryption off.
///
/// `queue` may be NULL. Otherwise it receives the pool's events with the tag 0: SERVERS, and the
/// default types except PING_COMPLETE.
///
/// After a failure nothing is open, and `gossip_error_field` names the setting that caused it.
///
/// Memory: copies `settings`; free `node` with gossip_free, and `pool` with gossip_pool_free.
/// Threads: any. Blocks: as gossip_new and gossip_register_pool.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for an unknown or repeated key, or for a missing or invalid
/// value; those of gossip_new, gossip_register_pool and gossip_start.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_open(
    settings: *const *const c_char,
    queue: Option<&gossip_queue_t>,
    node: Option<&mut MaybeUninit<*mut gossip_t>>,
    pool: Option<&mut MaybeUninit<*mut gossip_pool_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        if settings.is_null() {
            return Err(Failure::null("settings"));
        }
        let (node_out, pool_out) = (required(node, "node")?, required(pool, "pool")?);
        // SAFETY: the header requires a list that ends with NULL.
        let settings = unsafe { Settings::read(settings, &OWN_KEYS) }?;
        let (node_config, node_warnings) = settings.node()?;
        let (pool_config, pool_warnings) = settings.pool()?;
        let queue = queue.map(|queue| Attachment::new(queue, 0, 0)).transpose()?;

        remember_mask();
        let _blocked = SignalsBlocked::new();
        let node = Gossip::new(node_config).map_err(|error| name_bind_setting(error.into(), &settings))?;
        node.warn_about_settings(None, node_warnings);
        node.warn_about_settings(Some(pool_config.id), pool_warnings);
        // The shutdown can't fail: the node has no callbacks, and no time limit.
        let pool = start(&node, pool_config, queue).inspect_err(|_| drop(node.shutdown(FOREVER)))?;

        let gossip = Shared::new(node);
        pool_out.write(Box::into_raw(Box::new(gossip_pool_t::new(gossip.sibling(pool)))));
        node_out.write(Box::into_raw(Box::new(gossip_t { gossip })));
        Ok(())
    })
}
