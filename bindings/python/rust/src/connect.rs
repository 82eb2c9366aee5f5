//! The settings of `gossip.connect`, which the core completes with its defaults and the environment.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use gossip_core::config_keys::ConfigKey;
use gossip_core::internal::runtime::worker::connect::ConnectSettings;
use gossip_core::{CONFIG_KEYS, Config, POOL_KEYS, PoolConfig};
use pyo3::prelude::*;

use crate::errors;
use crate::tables::Values;

/// The values of the node and of the pool that aren't defaults, the encryption keys, and the warnings.
type Completed = (Values, Values, Vec<Vec<u8>>, Vec<String>);

/// Raises `ConfigError` unless a worker can have these settings.
#[pyfunction]
pub(crate) fn connect_settings(
    name: &str,
    values: Values,
    environ: Vec<(Vec<u8>, Vec<u8>)>,
) -> PyResult<Completed> {
    let arguments: Vec<_> = values.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    let variables =
        environ.into_iter().map(|(name, value)| (OsString::from_vec(name), OsString::from_vec(value)));
    let settings = ConnectSettings::read(name, &arguments, variables)
        .map_err(|error| errors::refused(error.problems()))?;
    let mut of_node = changes(CONFIG_KEYS, &settings.node, &Config::default());
    if settings.node.bind_addr_is_explicit {
        of_node.push(("bind_addr".into(), "0.0.0.0,::".into()));
    }
    let of_pool = changes(POOL_KEYS, &settings.pool, &PoolConfig::lan(1));
    let keys = settings.pool.keyring.keys().iter().map(|key| key.as_bytes().to_vec()).collect();
    Ok((of_node, of_pool, keys, settings.warnings.about_variables()))
}

fn changes<C>(keys: &[ConfigKey<C>], config: &C, defaults: &C) -> Values {
    let changed = keys.iter().filter(|key| (key.get)(config) != (key.get)(defaults));
    changed.map(|key| (key.name.to_owned(), (key.get)(config))).collect()
}
