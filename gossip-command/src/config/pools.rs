//! The settings of pools, from the option `--pool` and the environment, on their way to a `PoolConfig`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gossip_core::config_keys::{Kind, Warnings, parse_amount, set_quietly, word};
use gossip_core::{Keyring, POOL_KEYS, PoolConfig};

use super::files::{path_as_text, with_home};
use super::keys::{keys_of_variable, read_keys};
use super::names::{self, unknown};
use super::values::{Values, blank, core_text, none_of};
use super::variables::{Given, filled_variable, given, variable};
use crate::base::failure::{Failure, Result};
use crate::base::text::{Text, quoted};

const PRESETS: [&str; 3] = ["lan", "wan", "local"];

/// The key is the pool's id. It is a `u64`, because its range is checked later.
pub(super) type Pools = BTreeMap<u64, PoolValues>;

#[derive(Clone)]
pub(super) enum KeySource {
    Given(Keyring),
    File(PathBuf),
}

/// What one source, or several of them, say about a pool.
#[derive(Clone, Default)]
pub(super) struct PoolValues {
    pub(super) preset: Option<String>,
    pub(super) seeds: Option<Vec<String>>,
    pub(super) keys: Option<KeySource>,
    /// It keeps the shell's bytes, even if they aren't UTF-8.
    pub(super) meta: Option<Text>,
    pub(super) values: Values,
}

impl PoolValues {
    /// Parses `ID,KEY=VALUE,...`. `seed` and the other lists can be repeated.
    pub(super) fn of_option(text: &Text, flag: &str) -> Result<(u64, Self)> {
        let mut parts = text.split(b',');
        let id =
            parse_amount(&parts.next().unwrap_or_default().to_string(), "", 0, u64::MAX).map_err(|_| {
                Failure::usage(format!("{flag} is {}, must begin with an id from 0 to 255", quoted(text)))
            })?;
        let (source, mut pool) = (format!("{flag} {}", quoted(without_keys(text))), Self::default());
        for part in parts {
            let Some((name, value)) = part.split_once(b'=') else {
                return Err(Failure::usage(format!("{source} has {}, must be KEY=VALUE", quoted(part))));
            };
            pool.set(&name.to_string(), value, flag, &source)?;
        }
        Ok((id, pool))
    }

    fn set(&mut self, name: &str, value: Text, flag: &str, source: &str) -> Result<()> {
        let filled =
            || Some(value.trimmed()).filter(|text| !text.is_empty()).ok_or_else(|| blank(name, source));
        match name {
            "seed" | "seeds" => {
                self.seeds.get_or_insert_default().extend(split_seeds(&filled()?.to_string()))
            }
            "preset" => self.preset = Some(filled()?.to_string()),
            "key_file" => self.keys = Some(KeySource::File(filled()?.as_path().into())),
            "map_file" => {
                let file = with_home(&path_as_text(&filled()?, name)?);
                self.values.insert("map_file", path_as_text(&file.as_path().into(), name)?);
            }
            "meta" => self.meta = Some(value),
            _ => {
                let Some(setting) = names::of_pool().find(|setting| setting.name == name) else {
                    let elsewhere =
                        Vec::from_iter((flag == "--pool").then(|| ("--set", names::node_names())));
                    return Err(unknown(name, &names::pool_names(&["seed", "preset"]), source, &elsewhere));
                };
                let mut text = core_text(setting, &utf8_text(setting.kind, name, &value, source)?, source)?;
                if let Some(earlier) = self.values.get(name).filter(|_| setting.kind == Kind::List) {
                    text = format!("{earlier},{text}");
                }
                self.values.insert(setting.name, text);
            }
        }
        Ok(())
    }

    /// What the variables say about encryption.
    fn of_key_variables(with_keys: bool) -> Result<Self> {
        let mut pool = Self::default();
        if with_keys {
            pool.keys = match (given(None, "GOSSIP_KEY")?, given(None, "GOSSIP_KEY_FILE")?) {
                (Some(_), Some(_)) => {
                    return Err(Failure::usage(
                        "GOSSIP_KEY and GOSSIP_KEY_FILE are both set; unset one of them",
                    ));
                }
                (Some(keys), None) => Some(KeySource::Given(keys_of_variable(&keys.text(), &keys.source)?)),
                (None, file) => file.map(|file| KeySource::File(file.value.as_path().into())),
            };
        }
        let name = "GOSSIP_ALLOW_UNENCRYPTED";
        if let Some(text) = filled_variable(name) {
            pool.set("allow_unencrypted", text.as_str().into(), name, name)?;
        }
        Ok(pool)
    }

    /// What the variables say about all pools. Seeds and metadata may be blank, which counts as not set.
    pub(super) fn of_variables(with_keys: bool) -> Result<Self> {
        let mut meta = variable("GOSSIP_META").unwrap_or_default();
        while meta.0.pop_if(|byte| matches!(byte, b'\r' | b'\n')).is_some() {}
        let seeds = split_seeds(&filled_variable("GOSSIP_SEEDS").unwrap_or_default());
        Ok(Self {
            seeds: Some(seeds).filter(|seeds| !seeds.is_empty()),
            meta: Some(meta).filter(|meta| !meta.is_empty()),
            ..Self::of_key_variables(with_keys)?
        })
    }

    pub(super) fn of_key_file(option: Option<&Text>) -> Result<Self> {
        let file = option.map(|file| Given::new(file, "--key-file")).transpose()?;
        Ok(Self { keys: file.map(|file| KeySource::File(file.value.as_path().into())), ..Self::default() })
    }

    /// Applies a source that has a higher priority.
    pub(super) fn override_with(&mut self, more: &Self) {
        let Self { preset, seeds, keys, meta, values } = more.clone();
        self.preset = preset.or_else(|| self.preset.take());
        self.seeds = seeds.or_else(|| self.seeds.take());
        self.keys = keys.or_else(|| self.keys.take());
        self.meta = meta.or_else(|| self.meta.take());
        self.values.extend(values);
    }

    pub(super) fn preset(&self, id: u64) -> Result<&'static str> {
        let given = self.preset.as_deref().unwrap_or(PRESETS[0]);
        let found = PRESETS.into_iter().find(|preset| *preset == word(given));
        found.ok_or_else(|| none_of(&format!("preset of pool {id}"), given, PRESETS))
    }

    pub(super) fn key_file(&self) -> Option<&PathBuf> {
        if let Some(KeySource::File(path)) = &self.keys { Some(path) } else { None }
    }

    /// It reads the key file.
    pub(super) fn keyring(&self) -> Result<Keyring> {
        match &self.keys {
            Some(KeySource::Given(keys)) => Ok(keys.clone()),
            Some(KeySource::File(path)) => read_keys(path),
            None => Ok(Keyring::default()),
        }
    }

    /// The settings in the text form of the core, except for the keys and the metadata.
    pub(super) fn texts(&self) -> Values {
        let mut texts = self.values.clone();
        texts.extend(self.seeds.as_ref().map(|seeds| ("seeds", seeds.join(","))));
        texts
    }

    pub(super) fn to_config(&self, id: u64) -> Result<PoolConfig> {
        let invalid = |error: &dyn std::fmt::Display| Failure::usage(format!("pool {id}: {error}"));
        let (preset, keyring) = (self.preset(id)?, self.keyring()?);
        let short_id =
            u8::try_from(id).map_err(|_| invalid(&format!("id is {id}, must be from 0 to 255")))?;
        let mut config = PoolConfig::preset(preset, short_id).map_err(|error| invalid(&error))?;
        config.keyring = keyring;
        config.meta = self.meta.clone().unwrap_or_default().0.into();
        let texts = self.texts();
        let pairs: Vec<_> = texts.iter().map(|(name, text)| (*name, text.as_str())).collect();
        set_quietly(POOL_KEYS, &mut config, &pairs, &mut Warnings::default())
            .map_err(|error| invalid(&error))?;
        config.clone().check().map_err(|error| invalid(&error))?;
        Ok(config)
    }
}

/// No setting takes a key, but users try it, and a key can be any text of the right length.
fn without_keys(option: &Text) -> String {
    let hide = |part: &str| match part.split_once('=') {
        Some((name, _)) if name.ends_with("key") || name.ends_with("keys") => format!("{name}=..."),
        _ => part.to_owned(),
    };
    option.to_string().split(',').map(hide).collect::<Vec<_>>().join(",")
}

/// Other bytes would become escapes in a text, and so another name or label than the one that was given.
pub(crate) fn utf8_text(kind: Kind, name: &str, value: &Text, source: &str) -> Result<String> {
    if value.as_str().is_none() && matches!(kind, Kind::Text | Kind::List) {
        return Err(Failure::usage(format!("{name} of {source} is {}, must be valid UTF-8", quoted(value))));
    }
    Ok(value.to_string())
}

/// A pool without seeds, from the option `--as` and the agent's usual sources of keys.
pub(crate) fn single_pool(option: &Text, key_file: Option<&Text>) -> Result<PoolConfig> {
    let (id, given) = PoolValues::of_option(option, "--as")?;
    let mut pool = PoolValues::of_key_variables(key_file.is_none())?;
    pool.override_with(&given);
    pool.override_with(&PoolValues::of_key_file(key_file)?);
    Ok(PoolConfig { seeds: Vec::new(), map_file: String::new(), ..pool.to_config(id)? })
}

/// Seeds that are separated by commas, or by line breaks as in `GOSSIP_SEEDS=$(cat seeds)`.
pub(super) fn split_seeds(text: &str) -> Vec<String> {
    let parts = text.trim_start_matches('\u{feff}').split([',', '\r', '\n']).map(str::trim);
    parts.filter(|seed| !seed.is_empty()).map(str::to_owned).collect()
}
