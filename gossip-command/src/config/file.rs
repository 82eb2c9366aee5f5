//! The tables of the configuration file.

use std::path::{Path, PathBuf};
use std::time::Duration;

use gossip_core::config_keys::{Kind, parse_amount, trim};
use toml::{Table, Value};

use super::files::{beside, path_as_text, read_text, resolve_path, with_home};
use super::names::{self, OF_AGENT, Setting, tables, unknown};
use super::pools::{KeySource, PoolValues, Pools, split_seeds};
use super::syntax::parse_toml;
use super::values::{Values, blank, core_text, duration, port};
use crate::base::failure::{Failure, Result};
use crate::base::text::{listed, quoted};

#[derive(Default)]
pub(crate) struct ConfigFile {
    pub(super) node: Values,
    pub(super) pools: Pools,
    pub(super) agent: AgentTable,
}

#[derive(Default)]
pub(super) struct AgentTable {
    /// `http`, `control`, `log_level` and `message_text`.
    pub(super) texts: Values,
    pub(super) http_port: Option<u16>,
    pub(super) token_file: Option<PathBuf>,
    pub(super) read_token_file: Option<PathBuf>,
    pub(super) json: bool,
    pub(super) ready_timeout: Option<Duration>,
}

impl ConfigFile {
    pub(super) fn read(path: &Path) -> Result<Self> {
        Self::parse(&read_text(path)?, path)
    }

    pub(crate) fn parse(text: &str, path: &Path) -> Result<Self> {
        let mut file = Self::default();
        for (name, value) in &parse_toml(text, path)? {
            match name.as_str() {
                "node" => file.node = node_table(value, &format!("[node] of {}", path.display()))?,
                "pool" => file.pools = pool_tables(value, path)?,
                "agent" => file.agent = agent_table(value, path)?,
                _ => {
                    let source = format!("configuration file {}", path.display());
                    return Err(unknown(name, &["node", "pool", "agent"], &source, &tables()));
                }
            }
        }
        Ok(file)
    }

    /// For the fuzzer. It reads no key file.
    pub(crate) fn has_valid_pools(self) -> bool {
        self.pools.into_iter().all(|(id, pool)| PoolValues { keys: None, ..pool }.to_config(id).is_ok())
    }
}

fn table_of<'a>(value: &'a Value, source: &str) -> Result<&'a Table> {
    let kind = if value.is_integer() { "int" } else { value.type_str() };
    value.as_table().ok_or_else(|| Failure::usage(format!("{source} is {kind}, must be a table")))
}

fn node_table(value: &Value, source: &str) -> Result<Values> {
    let mut values = Values::new();
    for (name, value) in table_of(value, source)? {
        let setting = names::of_node().find(|setting| setting.name == name);
        let setting = setting.ok_or_else(|| unknown(name, &names::node_names(), source, &tables()))?;
        values.insert(setting.name, text_of(setting, value, source)?);
    }
    Ok(values)
}

fn pool_tables(value: &Value, path: &Path) -> Result<Pools> {
    let Some(items) = value.as_array() else {
        let text = format!("pool of {} is a single table; write [[pool]] before each pool", path.display());
        return Err(Failure::usage(text));
    };
    let mut pools = Pools::new();
    for (index, item) in items.iter().enumerate() {
        let source = format!("[[pool]] {} of {}", index + 1, path.display());
        let table = table_of(item, &source)?;
        if table.contains_key("keys") || table.contains_key("key") {
            let text = format!("{source} contains keys; put them in a separate file and set key_file");
            return Err(Failure::usage(text));
        }
        let known = names::pool_names(&["id", "preset"]);
        if let Some(name) = table.keys().find(|name| !known.contains(&name.as_str())) {
            return Err(unknown(name, &known, &source, &tables()));
        }
        let id = match table.get("id") {
            Some(Value::Integer(id)) => u64::try_from(*id).ok(),
            Some(Value::String(id)) => parse_amount(id, "", 0, u64::MAX).ok(),
            _ => None,
        };
        let id = id.ok_or_else(|| Failure::usage(format!("{source} needs an id from 0 to 255")))?;
        if pools.insert(id, pool_table(id, table, &source, path)?).is_some() {
            return Err(Failure::usage(format!("{source} has id {id}, which is already in use")));
        }
    }
    Ok(pools)
}

fn pool_table(id: u64, table: &Table, source: &str, path: &Path) -> Result<PoolValues> {
    let mut pool = PoolValues::default();
    for (name, value) in table {
        let text = || value.as_str().ok_or_else(|| wrong_type(name, source, value, "text"));
        let filled = || {
            text().and_then(|text| if text.trim().is_empty() { Err(blank(name, source)) } else { Ok(text) })
        };
        match name.as_str() {
            // The value may be a list of keys.
            "key_file" if value.is_array() => {
                return Err(Failure::usage(format!("{name} of {source} is a list, must be text")));
            }
            "preset" => pool.preset = Some(text()?.to_owned()),
            "seeds" => pool.seeds = Some(seeds_of(id, value)?),
            "meta" => pool.meta = Some(text()?.into()),
            "key_file" => pool.keys = Some(KeySource::File(resolve_path(filled()?, path)?)),
            "map_file" if filled()?.contains('\0') => {
                let value = described(value);
                return Err(Failure::usage(format!(
                    "map_file of {source} is {value}, must not contain a NUL character"
                )));
            }
            "map_file" => {
                // Never from the working directory: a backup of that name would be restored and overwritten.
                let file = beside(path, &with_home(filled()?.trim()));
                pool.values.insert("map_file", path_as_text(&file.as_path().into(), name)?);
            }
            "dns_config_path" if !text()?.is_empty() => {
                let file = resolve_path(text()?, path)?;
                pool.values.insert("dns_config_path", path_as_text(&file.as_path().into(), name)?);
            }
            _ => {
                if let Some(setting) = names::of_pool().find(|setting| setting.name == name) {
                    pool.values.insert(setting.name, text_of(setting, value, source)?);
                }
            }
        }
    }
    Ok(pool)
}

fn texts_in(value: &Value) -> Option<Vec<&str>> {
    value.as_array()?.iter().map(Value::as_str).collect()
}

fn seeds_of(id: u64, value: &Value) -> Result<Vec<String>> {
    match texts_in(value) {
        Some(seeds) if seeds.iter().all(|seed| !seed.trim().is_empty()) => Ok(split_seeds(&seeds.join(","))),
        _ => Err(Failure::usage(format!(
            "seeds of pool {id} are {}, must be a list such as ['10.0.0.1:7946']",
            described(value)
        ))),
    }
}

/// The value of a setting in the text form of the core.
fn text_of(setting: Setting, value: &Value, source: &str) -> Result<String> {
    let is_blank = |item: &&str| item.split(',').all(|part| trim(part).is_empty());
    match (setting.kind, value) {
        (_, Value::String(text)) => core_text(setting, text, source),
        (Kind::Flag, Value::Boolean(_))
        | (Kind::Count, Value::Integer(_))
        | (Kind::Duration, Value::Integer(_) | Value::Float(_)) => {
            core_text(setting, &described(value), source)
        }
        (Kind::List, _) => match texts_in(value) {
            Some(items) if items.iter().any(is_blank) => {
                Err(blank(&format!("an item in {}", setting.name), source))
            }
            Some(items) => Ok(items.join(",")),
            None => Err(wrong_type(setting.name, source, value, "a list of texts")),
        },
        (Kind::Flag, _) => Err(wrong_type(setting.name, source, value, "true or false")),
        (Kind::Count, _) => Err(wrong_type(setting.name, source, value, "a whole number")),
        (Kind::Duration, _) => {
            Err(wrong_type(setting.name, source, value, "seconds, or a duration in quotes"))
        }
        (Kind::Text, _) => Err(wrong_type(setting.name, source, value, "text")),
    }
}

fn agent_table(value: &Value, path: &Path) -> Result<AgentTable> {
    let source = format!("[agent] of {}", path.display());
    let mut agent = AgentTable::default();
    for (name, value) in table_of(value, &source)? {
        let Some(name) = OF_AGENT.into_iter().find(|known| known == name) else {
            return Err(unknown(name, &OF_AGENT, &source, &tables()));
        };
        let what = format!("{name} in {source}");
        let wrong = |expected| Failure::usage(format!("{what} is {}, must be {expected}", described(value)));
        let plain = value.as_str().map_or_else(|| described(value), str::to_owned);
        match (name, value.as_str()) {
            ("ready_timeout", _) => agent.ready_timeout = Some(duration(&plain, &what)?),
            ("http_port", _) => agent.http_port = Some(port(&plain, &what)?),
            ("json", _) => {
                agent.json = value.as_bool().ok_or_else(|| wrong("true or false, without quotes"))?
            }
            (_, None) => return Err(wrong("text in quotes")),
            (_, Some(text)) if text.trim().is_empty() => return Err(blank(name, &source)),
            ("token_file", Some(file)) => agent.token_file = Some(resolve_path(file, path)?),
            ("read_token_file", Some(file)) => agent.read_token_file = Some(resolve_path(file, path)?),
            ("control", Some(text)) if text.contains('\0') => {
                return Err(Failure::usage(format!("{what} contains a NUL character")));
            }
            (_, Some(_)) => drop(agent.texts.insert(name, plain)),
        }
    }
    Ok(agent)
}

fn wrong_type(name: &str, source: &str, value: &Value, expected: &str) -> Failure {
    Failure::usage(format!("{name} of {source} is {}, must be {expected}", described(value)))
}

fn described(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => format!("{number:?}"),
        Value::Boolean(flag) => flag.to_string(),
        Value::Datetime(time) => time.to_string(),
        Value::Array(items) => format!("[{}]", listed(items.iter().map(described))),
        Value::Table(_) => "a table".to_owned(),
    }
}
