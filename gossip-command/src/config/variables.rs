//! The agent's environment variables, and warnings about those that seem meant for it but have no effect.

use std::collections::BTreeMap;
use std::env;

use gossip_core::config_keys::trim;
use gossip_core::internal::runtime::worker::connect::spellings::check_path;
use gossip_core::internal::runtime::worker::connect::{
    belongs_to_kubernetes, belongs_to_tests, name_before_value,
};

use super::hints::meant_by;
use super::names::{node_names, pool_names};
use crate::base::failure::{Failure, Result};
use crate::base::text::Text;

const PREFIX: &str = "GOSSIP_";

/// Each variable with its meaning.
pub(crate) const VARIABLES: [(&str, &str); 21] = [
    ("GOSSIP_CONFIG", "the configuration file"),
    ("GOSSIP_NAME", "the node's name"),
    ("GOSSIP_BIND", "the address to listen on"),
    ("GOSSIP_ADVERTISE", "the address at which other members reach this node"),
    ("GOSSIP_SEEDS", "seeds of all pools, separated by commas or line breaks"),
    ("GOSSIP_META", "metadata in all pools"),
    ("GOSSIP_KEY", "keys of all pools in base64, separated by commas, the primary key first"),
    ("GOSSIP_KEY_FILE", "a file with these keys"),
    ("GOSSIP_ALLOW_UNENCRYPTED", "true lets pools without a key talk to other hosts"),
    ("GOSSIP_HTTP", "who may read over HTTP on the gossip port"),
    ("GOSSIP_TOKEN", "token that allows reading and commands over HTTP"),
    ("GOSSIP_TOKEN_FILE", "a file with this token"),
    ("GOSSIP_READ_TOKEN", "token that allows only reading over HTTP (default: a random one)"),
    ("GOSSIP_READ_TOKEN_FILE", "a file with this token"),
    ("GOSSIP_CONTROL", "the control socket"),
    ("GOSSIP_LOG_LEVEL", "the lowest log level to print"),
    ("GOSSIP_MESSAGE_TEXT", "when to print the start of each message"),
    ("GOSSIP_READY_TIMEOUT", "how long an agent that finds no other node waits until it is ready"),
    ("GOSSIP_WORKER_PORTS", "with --app: the ports of a host's workers"),
    ("GOSSIP_MAP_FILE", "with --app: the file in which they save the map"),
    ("GOSSIP_MIN_HOSTS", "with --app: the number of hosts whose maps a worker needs"),
];

/// These variables need `--app`. Each is listed with its setting.
pub(super) const OF_WORKERS: [(&str, &str); 3] = [
    ("GOSSIP_WORKER_PORTS", "worker_ports"),
    ("GOSSIP_MAP_FILE", "map_file"),
    ("GOSSIP_MIN_HOSTS", "min_hosts"),
];

/// What people may try in place of a variable's name, after its prefix.
const OTHER_NAMES: [(&str, &str); 7] = [
    ("key", "keys secret secret_key encrypt encrypt_key encryption_key keyring"),
    ("key_file", "key_path keyring_file"),
    ("bind", "bind_addr bind_address bind_port port addr address host listen"),
    ("advertise", "advertise_addr advertise_address advertise_port"),
    ("config", "config_file config_path"),
    ("control", "control_socket socket"),
    ("log_level", "log"),
];

/// A value, and the option or variable that has given it.
pub(crate) struct Given {
    pub(crate) value: Text,
    pub(crate) source: String,
}

impl Given {
    /// A blank value is an error, because it usually comes from a variable of a script that wasn't set.
    pub(crate) fn new(value: &Text, source: &str) -> Result<Self> {
        let value = value.trimmed();
        if value.is_empty() {
            return Err(Failure::usage(format!("{source} is blank; give it a value, or leave it out")));
        }
        Ok(Self { value, source: source.to_owned() })
    }

    pub(crate) fn text(&self) -> String {
        self.value.to_string()
    }
}

pub(crate) fn variable(name: &str) -> Option<Text> {
    env::var_os(name).map(Text::from)
}

/// A variable that counts as unset if it is blank.
pub(crate) fn filled_variable(name: &str) -> Option<String> {
    Some(variable(name)?.trimmed().to_string()).filter(|text| !text.is_empty())
}

/// A setting from the command line, or else from the variable with the same name.
pub(crate) fn given(option: Option<&Text>, name: &str) -> Result<Option<Given>> {
    if let Some(value) = option {
        let flag = name.trim_start_matches(PREFIX).to_ascii_lowercase().replace('_', "-");
        return Given::new(value, &format!("--{flag}")).map(Some);
    }
    let Some(value) = variable(name) else { return Ok(None) };
    let found = Given::new(&value, name)?;
    if name.ends_with("_FILE") || name.ends_with("_CONFIG") {
        check_path(&found.text()).map_err(|flaw| Failure::usage(format!("{name} {flaw}")))?;
    }
    Ok(Some(found))
}

/// A warning for each variable without an effect. It never contains the value, which may be a key.
pub(super) fn ignored_variables(has_app: bool) -> Vec<String> {
    let unused = OF_WORKERS.iter().filter(|(name, _)| !has_app && variable(name).is_some());
    let mut warnings: Vec<_> = unused
        .map(|(name, _)| {
            format!("the variable {name} is ignored without --app; {}", option_for(&word_of(name)))
        })
        .collect();
    let all: BTreeMap<_, _> = env::vars_os().collect();
    for (name, value) in all {
        if let Some((shown, advice)) = advice_for(&name.to_string_lossy(), value.as_encoded_bytes()) {
            warnings.push(format!("the variable {} is ignored; {advice}", shown.escape_debug()));
        }
    }
    warnings
}

/// The part of the name that may be shown, and what to do. `None` if the variable is right, or belongs to something else.
fn advice_for<'a>(name: &'a str, value: &[u8]) -> Option<(&'a str, String)> {
    let is_ours = trim(name).get(..PREFIX.len()).is_some_and(|start| start.eq_ignore_ascii_case(PREFIX));
    let is_known = name == "GOSSIP_AGENT" || VARIABLES.iter().any(|(known, _)| *known == name);
    if !is_ours || is_known || belongs_to_tests(name) || belongs_to_kubernetes(name, value) {
        return None;
    }
    if let Some(before) = name_before_value(name) {
        return Some((before, "remove the value from its name, and write NAME=VALUE".to_owned()));
    }
    let plain = trim(name).split(|it: char| !it.is_alphanumeric() && !"_.-".contains(it)).next()?;
    if plain != name {
        let advice = "remove the spaces or other characters around its name, and write NAME=VALUE";
        return Some((plain, advice.to_owned()));
    }
    Some((name, hint_for(&word_of(name))))
}

fn word_of(name: &str) -> String {
    name[PREFIX.len()..].to_lowercase()
}

fn hint_for(word: &str) -> String {
    let own: Vec<_> = VARIABLES.iter().map(|(name, _)| word_of(name)).collect();
    let others = OTHER_NAMES.iter().flat_map(|(_, others)| others.split(' '));
    let known: Vec<_> = own.iter().map(String::as_str).chain(others).collect();
    let Some(meant) = meant_by(word, &known) else { return option_for(word) };
    let real = OTHER_NAMES.iter().find(|(_, others)| others.split(' ').any(|other| other == meant));
    format!("did you mean {PREFIX}{}?", real.map_or(meant, |(name, _)| name).to_uppercase())
}

fn option_for(word: &str) -> String {
    if let Some(meant) = meant_by(word, &node_names()) {
        format!("use --set {meant}=VALUE")
    } else if let Some(meant) = meant_by(word, &pool_names(&["preset"])) {
        format!("use --pool ID,{meant}=VALUE")
    } else {
        "see gossip agent --help for the variables and options".to_owned()
    }
}
