//! The settings that each table and option accepts.

use gossip_core::config_keys::{ConfigKey, Kind};
use gossip_core::{CONFIG_KEYS, POOL_KEYS};

use super::hints::meant_by;
use crate::base::failure::Failure;
use crate::base::text::quoted;

/// The only setting of `[node]` that the core doesn't have.
pub(super) const LEAVE_TIMEOUT: &str = "leave_timeout";

pub(super) const OF_AGENT: [&str; 9] = [
    "http",
    "http_port",
    "token_file",
    "read_token_file",
    "control",
    "json",
    "log_level",
    "message_text",
    "ready_timeout",
];

#[derive(Clone, Copy)]
pub(super) struct Setting {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) unit: &'static str,
}

fn settings<C>(keys: &'static [ConfigKey<C>]) -> impl Iterator<Item = Setting> {
    keys.iter().map(|key| Setting { name: key.name, kind: key.kind, unit: key.unit })
}

/// The agent has a `log_level` of its own, which covers its node.
pub(super) fn of_node() -> impl Iterator<Item = Setting> {
    let leave_timeout = Setting { name: LEAVE_TIMEOUT, kind: Kind::Duration, unit: "" };
    settings(CONFIG_KEYS).filter(|setting| setting.name != "log_level").chain([leave_timeout])
}

pub(super) fn of_pool() -> impl Iterator<Item = Setting> {
    settings(POOL_KEYS)
}

pub(super) fn node_names() -> Vec<&'static str> {
    of_node().map(|setting| setting.name).collect()
}

/// The core's settings of a pool, and `more`.
pub(super) fn pool_names(more: &[&'static str]) -> Vec<&'static str> {
    of_pool().map(|setting| setting.name).chain(more.iter().copied()).collect()
}

/// A table or an option, and the settings that belong there.
pub(super) type Place = (&'static str, Vec<&'static str>);

pub(super) fn tables() -> [Place; 3] {
    [("[node]", node_names()), ("[agent]", OF_AGENT.to_vec()), ("[[pool]]", pool_names(&["id", "preset"]))]
}

/// The error for an unknown setting of `source`.
pub(super) fn unknown(name: &str, known: &[&str], source: &str, elsewhere: &[Place]) -> Failure {
    let places: Vec<_> =
        elsewhere.iter().filter(|(_, names)| names.contains(&name)).map(|(place, _)| *place).collect();
    let hint = if !places.is_empty() {
        format!("; move it to {}", places.join(" or "))
    } else if let Some(meant) = meant_by(name, known) {
        format!("; did you mean '{meant}'?")
    } else {
        let in_place =
            |(place, names): &Place| Some(format!("; did you mean '{}' in {place}?", meant_by(name, names)?));
        elsewhere.iter().find_map(in_place).unwrap_or_default()
    };
    Failure::usage(format!("{source} has no setting {}{hint}", quoted(name)))
}
