//! The core's tables of configuration keys. The Python dataclasses use them for conversion and validation.

use gossip_core::{
    CONFIG_KEYS, Config, ConfigError, Key as AesKey, Keyring, KeyringError, POOL_KEYS, PoolConfig, Problem,
    config_keys as keys,
};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;

use crate::errors;
use crate::payload::{Limit, Payload};

/// A key's name, kind, range, meaning, default in text form, and unit.
type Row = (&'static str, &'static str, String, &'static str, String, &'static str);

/// Names and values in text form.
pub(crate) type Values = Vec<(String, String)>;

/// The keys of `gossip.Config`.
#[pyfunction]
pub(crate) fn config_keys() -> Vec<Row> {
    rows(CONFIG_KEYS, &Config::default())
}

/// The keys of `gossip.PoolConfig`, with the defaults of a preset: lan, wan or local.
#[pyfunction]
pub(crate) fn pool_keys(preset: &str) -> PyResult<Vec<Row>> {
    let config = match preset {
        "lan" => PoolConfig::lan(0),
        "wan" => PoolConfig::wan(0),
        "local" => PoolConfig::local(0),
        _ => return Err(PyValueError::new_err(format!("{preset:?} must be lan, wan or local"))),
    };
    Ok(rows(POOL_KEYS, &config))
}

/// Raises `ConfigError` unless a node can have these values.
#[pyfunction]
pub(crate) fn check_config(values: Values) -> PyResult<()> {
    config(values).map(drop)
}

/// Raises `ConfigError` unless a pool can have these values.
#[pyfunction]
pub(crate) fn check_pool(id: u8, values: Values, meta: Payload<'_>, keys: Vec<Payload<'_>>) -> PyResult<()> {
    pool(id, values, meta, keys).map(drop)
}

/// A node's configuration from its text form.
pub(crate) fn config(values: Values) -> PyResult<Config> {
    let mut config = Config::default();
    let unset = keys::set_all(CONFIG_KEYS, &mut config, &values).err();
    refuse(unset, config.check().err(), None)?;
    Ok(config)
}

/// A pool's configuration from its text form; metadata and keys are bytes, not text.
pub(crate) fn pool(
    id: u8,
    values: Values,
    meta: Payload<'_>,
    keys: Vec<Payload<'_>>,
) -> PyResult<(PoolConfig, keys::Warnings)> {
    let mut warnings = keys::Warnings::default();
    let mut config = PoolConfig::lan(id);
    let unset = keys::set_quietly(POOL_KEYS, &mut config, &values, &mut warnings).err();
    config.meta = meta.copy(Limit::META)?.into();
    let keys: Vec<_> = keys.into_iter().map(|key| key.copy(Limit::KEY)).collect::<PyResult<_>>()?;
    let keyring = keyring(&keys);
    if let Ok(keyring) = &keyring {
        config.keyring = keyring.clone();
    }
    refuse(unset, config.clone().check().err(), keyring.as_ref().err())?;
    keyring.map_err(|error| errors::keyring(&error))?;
    Ok((config, warnings))
}

/// Raises one error for all invalid values, conflicting values and invalid keys.
fn refuse(
    unset: Option<ConfigError>,
    unfit: Option<ConfigError>,
    keys: Option<&KeyringError>,
) -> PyResult<()> {
    let unset: Vec<_> = unset.iter().flat_map(ConfigError::problems).collect();
    // An invalid value was replaced by its default, so conflicts with it would only confuse.
    let is_consequence = |problem: &Problem| unset.iter().any(|one| problem.rule.contains(one.field));
    let unfit = unfit.iter().flat_map(ConfigError::problems).filter(|problem| !is_consequence(problem));
    let mut problems = unset.iter().copied().chain(unfit).peekable();
    if problems.peek().is_none() {
        return Ok(());
    }
    let keys = keys.map(|error| Problem { field: "keys", value: String::new(), rule: error.to_string() });
    Err(errors::refused(problems.chain(keys.as_ref())))
}

/// One AES key.
pub(crate) fn aes_key(key: Payload<'_>) -> PyResult<AesKey> {
    let size = key.len();
    let bytes = key.copy(Limit::KEY).map_err(|_| errors::keyring(&KeyringError::KeySize(size)))?;
    AesKey::new(&bytes).map_err(|error| errors::keyring(&error))
}

/// A keyring whose first key is the primary one.
fn keyring(keys: &[Vec<u8>]) -> Result<Keyring, KeyringError> {
    let keys: Vec<AesKey> = keys.iter().map(|key| AesKey::new(key)).collect::<Result<_, _>>()?;
    let primary = keys.first().cloned();
    Keyring::new(keys, primary)
}

fn rows<C>(keys: &[keys::ConfigKey<C>], config: &C) -> Vec<Row> {
    let row = |key: &keys::ConfigKey<C>| {
        (key.name, key.kind.name(), key.range.to_string(), key.about, (key.get)(config), key.unit)
    };
    keys.iter().map(row).collect()
}
