//! The environment variables of `connect`.

use std::ffi::OsString;

use super::misspelt::advice_for;
use super::secrets::name_before_value;
use super::spellings::{check_path, split_port};
use crate::base::config_error::ConfigError;
use crate::base::settings::{Warnings, trim};

/// Each variable and its setting.
const VARIABLES: [(&str, &str); 11] = [
    ("GOSSIP_SEEDS", "seeds"),
    ("GOSSIP_KEY", "keys"),
    ("GOSSIP_KEY_FILE", "key_file"),
    ("GOSSIP_ALLOW_UNENCRYPTED", "allow_unencrypted"),
    ("GOSSIP_NAME", "name"),
    ("GOSSIP_BIND", "bind_addr"),
    ("GOSSIP_ADVERTISE", "advertise_addr"),
    ("GOSSIP_WORKER_PORTS", "worker_ports"),
    ("GOSSIP_MAP_FILE", "map_file"),
    ("GOSSIP_MIN_HOSTS", "min_hosts"),
    ("GOSSIP_LOG_LEVEL", "log_level"),
];

/// The variable, the setting and the value.
type Assignment<T> = (&'static str, &'static str, T);

pub(super) struct Environment(Vec<Assignment<OsString>>);

impl Environment {
    pub(super) fn read(
        variables: impl IntoIterator<Item = (OsString, OsString)>,
        warnings: &mut Warnings,
    ) -> Self {
        let mut found = Vec::new();
        let known = VARIABLES.map(|(variable, _)| variable);
        for (name, value) in variables {
            let name = name.to_string_lossy();
            if let Some(&(variable, key)) = VARIABLES.iter().find(|(variable, _)| *variable == name) {
                found.push((variable, key, value));
            } else if let Some(name) = name_before_value(&name) {
                if name.to_ascii_uppercase().starts_with("GOSSIP")
                    || advice_for(name, &value, &known).is_some()
                {
                    warnings.ignore_variable(
                        name,
                        "remove the value from its name, and write NAME=VALUE".to_owned(),
                    );
                }
            } else if let Some(advice) = advice_for(&name, &value, &known) {
                warnings.ignore_variable(&name, advice);
            }
        }
        Self(found)
    }

    /// The settings for which the program has no argument.
    pub(super) fn settings(
        &self,
        is_argument: &dyn Fn(&str) -> bool,
    ) -> Result<Vec<Assignment<String>>, ConfigError> {
        // A key file would override the keys of an argument.
        let is_overridden = |key| match key {
            "keys" | "key_file" => is_argument("keys") || is_argument("key_file"),
            _ => is_argument(key),
        };
        let mut settings = Vec::new();
        for &(variable, key, ref value) in &self.0 {
            let refused = |rule| ConfigError::new(key, format!("invalid (from {variable})"), rule);
            let value = trim(value.to_str().ok_or_else(|| refused("must be valid UTF-8"))?);
            if matches!(key, "map_file" | "key_file") && !is_overridden(key) {
                check_path(value).map_err(refused)?;
            }
            if key == "bind_addr" {
                let (hosts, port) = split_port(value).map_err(refused)?;
                settings.extend([(variable, key, hosts), (variable, "bind_port", port.to_owned())]);
            } else {
                let value = if key == "advertise_addr" { value.trim_matches(['[', ']']) } else { value };
                settings.push((variable, key, value.to_owned()));
            }
        }
        // An empty variable counts as unset. Only for the map's file, nothing else would reveal that, so it warns.
        settings.retain(|(_, key, value)| !is_overridden(*key) && (!value.is_empty() || *key == "map_file"));
        if settings.iter().filter(|(_, key, _)| matches!(*key, "keys" | "key_file")).count() > 1 {
            return Err(ConfigError::new(
                "keys",
                "set twice",
                "by GOSSIP_KEY and GOSSIP_KEY_FILE; unset one of them",
            ));
        }
        Ok(settings)
    }
}
