//! All settings of an agent.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use gossip_core::config_keys::ConfigKey;
use gossip_core::{CONFIG_KEYS, Config, LogLevel, POOL_KEYS, PoolConfig, PoolId};
use indexmap::IndexSet;

use super::files::{access_warning, group_warning};
use super::keys::shared_keys;
use super::tokens::token_warning;
use crate::output::events::MessageText;

/// Who may read over HTTP on the gossip port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ReadAccess {
    Token,
    Local,
    Open,
    Off,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ControlSocket {
    /// In the runtime directory.
    Usual,
    At(PathBuf),
    Off,
}

#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) node: Config,
    pub(crate) leave_timeout: Duration,
    /// Sorted by id. Each has its keys, but no `key_file`.
    pub(crate) pools: Vec<PoolConfig>,
    pub(crate) key_files: BTreeMap<PoolId, PathBuf>,
    pub(crate) http: ReadAccess,
    /// A further port for HTTP alone. A worker's gossip port changes with each start.
    pub(crate) http_port: Option<u16>,
    pub(crate) token: Option<String>,
    pub(crate) read_token: Option<String>,
    pub(crate) token_files: Vec<PathBuf>,
    pub(crate) control: ControlSocket,
    pub(crate) json: bool,
    pub(crate) log_level: LogLevel,
    pub(crate) message_text: MessageText,
    pub(crate) ready_timeout: Duration,
    /// Warnings about settings that have no effect.
    pub(crate) ignored: Vec<String>,
}

impl Settings {
    /// The defaults of the agent for this node.
    pub(crate) fn new(node: Config, pools: Vec<PoolConfig>) -> Self {
        Self {
            node,
            leave_timeout: Duration::from_secs(5),
            pools,
            key_files: BTreeMap::new(),
            http: ReadAccess::Token,
            http_port: None,
            token: None,
            read_token: None,
            token_files: Vec::new(),
            control: ControlSocket::Usual,
            json: false,
            log_level: LogLevel::Warn,
            message_text: MessageText::Auto,
            ready_timeout: Duration::from_secs(30),
            ignored: Vec::new(),
        }
    }

    pub(crate) fn distinct_key_files(&self) -> IndexSet<&PathBuf> {
        self.key_files.values().collect()
    }

    /// Warnings about settings that are valid, but probably unintended. It looks at files.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut found = self.ignored.clone();
        found.extend(shared_keys(self.pools.iter().map(|pool| (pool, pool.keyring.keys()))));
        found.extend(
            self.distinct_key_files().into_iter().filter_map(|path| access_warning(path, "key file")),
        );
        for path in &self.token_files {
            found.extend(access_warning(path, "token file"));
            found.extend(group_warning(path, "token file"));
        }
        for (name, token) in [("token", &self.token), ("read token", &self.read_token)] {
            found.extend(token.as_ref().and_then(|token| token_warning(token, name)));
        }
        found
    }

    /// The names of the settings that differ, and that a reload cannot apply.
    pub(crate) fn needs_restart_for(&self, new: &Self) -> Vec<String> {
        let of_agent = [
            ("http", self.http != new.http),
            ("http_port", self.http_port != new.http_port),
            ("token", self.token != new.token),
            ("read_token", self.read_token != new.read_token),
            ("control", self.control != new.control),
            ("json", self.json != new.json),
            ("log_level", self.log_level != new.log_level),
            ("message_text", self.message_text != new.message_text),
            ("ready_timeout", self.ready_timeout != new.ready_timeout),
        ];
        let names = of_agent.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name);
        let names = names.chain(changed(CONFIG_KEYS, &self.node, &new.node));
        let names = names.chain((self.leave_timeout != new.leave_timeout).then_some("leave_timeout"));
        let mut found: Vec<_> = names.map(str::to_owned).collect();

        let [before, after] =
            [self, new].map(|it| it.pools.iter().map(|pool| pool.id).collect::<BTreeSet<_>>());
        found.extend(before.symmetric_difference(&after).map(|id| format!("pool {id}")));
        for pool in &self.pools {
            let Some(other) = new.pools.iter().find(|other| other.id == pool.id) else { continue };
            let fixed = changed(POOL_KEYS, pool, other).filter(|name| !["meta", "seeds"].contains(name));
            found.extend(fixed.map(|name| format!("{name} of pool {}", pool.id)));
        }
        found
    }
}

fn changed<C>(keys: &'static [ConfigKey<C>], before: &C, after: &C) -> impl Iterator<Item = &'static str> {
    keys.iter().filter(|key| (key.get)(before) != (key.get)(after)).map(|key| key.name)
}
