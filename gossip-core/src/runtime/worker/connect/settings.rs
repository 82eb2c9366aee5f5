//! The settings of `connect`: its defaults, then the environment, then the program's arguments.

use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use super::environment::Environment;
use super::spellings::parse_key_list;
use super::stop::StopRule;
use crate::base::config_error::ConfigError;
use crate::base::seed::Seed;
use crate::base::settings::{self, Warnings, set_quietly, trim};
use crate::pool::api::config::PoolConfig;
use crate::pool::api::settings::KEYS as POOL_KEYS;
use crate::runtime::config::{Config, KEYS as NODE_KEYS};
use crate::runtime::error::Error;
use crate::runtime::handles::gossip::Gossip;
use crate::wire::keyring::Keyring;

/// The settings of `connect` that are no keys of the two configurations.
pub const OWN_KEYS: [&str; 2] = ["keys", "preset"];

const MAP_SIZE: usize = 64 << 20;
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// So many ports follow `bind_port`: 7947 to 7999 by default.
const WORKER_PORTS: u16 = 53;

/// The configurations that [`connect`](crate::connect) would use. A node that you build from them is a worker too.
///
/// ```no_run
/// # fn main() -> Result<(), gossip_core::Error> {
/// let settings = gossip_core::ConnectSettings::read("shop", &[], std::env::vars_os())?;
/// let node = settings.new_node()?;
/// let shop = node.register_pool(settings.pool.clone(), None)?; // or with a delegate
/// let cache = node.register_pool(settings.pool.further_pool(2), None)?;
/// node.start()?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct ConnectSettings {
    /// It has `worker_ports`.
    pub node: Config,
    /// Its label is the application's name.
    pub pool: PoolConfig,
    /// For the node's log.
    pub warnings: Warnings,
    has_bind_addr: bool,
    /// The user has given seeds. Workers on any free port get one by default.
    has_seeds: bool,
}

impl ConnectSettings {
    /// Combines and checks the settings. It neither resolves a name nor opens a file.
    pub fn read(
        name: &str,
        arguments: &[(&str, &str)],
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Self, ConfigError> {
        let preset = arguments.iter().rfind(|(key, _)| trim(key) == "preset").map_or("lan", |(_, name)| name);
        let mut settings = Self::of_application(trim(name), PoolConfig::preset(preset, 1)?)?;
        let environment = Environment::read(variables, &mut settings.warnings);
        let is_argument = |key: &str| arguments.iter().any(|(given, _)| trim(given) == key);
        for (variable, key, value) in environment.settings(&is_argument)? {
            settings.set(key, &value).map_err(|error| from_variable(&error, variable))?;
        }
        for (key, value) in arguments {
            settings.set(trim(key), value)?;
        }
        settings.has_seeds = !settings.pool.seeds.is_empty();
        settings.choose_ports()?;
        settings.choose_network()?;
        settings.node.check()?;
        settings.pool.clone().check()?;
        Ok(settings)
    }

    /// Creates the node, which logs the `warnings` when you start it.
    pub fn new_node(&self) -> Result<Gossip, Error> {
        let node = Gossip::new(self.node.clone())?;
        node.warn_about_settings(None, self.warnings.clone());
        Ok(node)
    }

    /// For bindings: how the worker's stop treats the loss of its writes.
    #[doc(hidden)]
    pub fn stop_rule(&self) -> StopRule {
        if self.has_seeds || !self.pool.map_file.is_empty() { StopRule::Fail } else { StopRule::Warn }
    }

    fn of_application(name: &str, preset: PoolConfig) -> Result<Self, ConfigError> {
        if !(1..=255).contains(&name.len()) {
            let rule = "must have 1 to 255 bytes; pass the name of your application to connect";
            return Err(ConfigError::new("label", format!("{} bytes long", name.len()), rule));
        }
        let mut settings = Self {
            node: Config::default(),
            pool: PoolConfig { map_size: MAP_SIZE, ready_timeout: READY_TIMEOUT, ..preset },
            warnings: Warnings::default(),
            has_bind_addr: false,
            has_seeds: false,
        };
        settings.set("label", name)?;
        Ok(settings)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), ConfigError> {
        let value = clean(key, value);
        match key {
            "keys" => self.pool.keyring = keyring(value)?,
            // It comes first, wherever it stands, so that the other settings override it.
            "preset" => {}
            _ if settings::get(NODE_KEYS, &self.node, key).is_ok() => {
                self.has_bind_addr |= key == "bind_addr";
                set_quietly(NODE_KEYS, &mut self.node, &[(key, value)], &mut self.warnings)?;
            }
            _ => set_quietly(POOL_KEYS, &mut self.pool, &[(key, value)], &mut self.warnings)?,
        }
        Ok(())
    }

    fn choose_ports(&mut self) -> Result<(), ConfigError> {
        if self.node.worker_ports.is_some() {
            return Ok(());
        }
        self.node.worker_ports = Some(match self.node.bind_port {
            0 => 0..=0,
            u16::MAX => {
                return Err(ConfigError::new(
                    "bind_port",
                    u16::MAX,
                    "must be lower, unless worker_ports is set",
                ));
            }
            port => port + 1..=port.saturating_add(WORKER_PORTS),
        });
        Ok(())
    }

    fn demand_key(&self, what: &str) -> Result<(), ConfigError> {
        if !self.pool.keyring.is_empty() || !self.pool.key_file.is_empty() || self.pool.allow_unencrypted {
            return Ok(());
        }
        let rule = format!(
            "but {what} is on the network, where any host could join; give all hosts the same GOSSIP_KEY, which `openssl rand -base64 32` creates, or set key_file or allow_unencrypted"
        );
        Err(ConfigError::new("keys", "not set", rule))
    }

    /// Without seeds on other hosts, the network gets no access. With them, it needs a key.
    fn choose_network(&mut self) -> Result<(), ConfigError> {
        if let Some(seed) = self.pool.seeds.iter().find(|seed| loopback_of(seed).is_none()) {
            return self.demand_key(&format!("the seed {seed:?}"));
        }
        if !self.has_bind_addr {
            let seed = self.pool.seeds.iter().find_map(|seed| loopback_of(seed));
            self.node.bind_addr = vec![seed.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST))];
        }
        let is_on_network = |ip: &IpAddr| !ip.to_canonical().is_loopback();
        if let Some(ip) = self.node.bind_addr.iter().copied().find(is_on_network) {
            self.demand_key(&format!("bind_addr {ip}"))?;
        } else if let Some(ip) = self.node.advertise_addr.filter(is_on_network) {
            let rule = "but the worker listens only on loopback; also set seeds, or leave it out";
            return Err(ConfigError::new("advertise_addr", ip, rule));
        }
        // Workers on any free port can't look for their neighbours, so they meet at the seed port.
        if self.node.worker_ports == Some(0..=0) && self.node.bind_port != 0 && self.pool.seeds.is_empty() {
            let host = self.node.bind_addr.iter().copied().find(|ip| !ip.is_unspecified());
            let host = host.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
            self.pool.seeds.push(SocketAddr::new(host, self.node.bind_port).to_string());
        }
        Ok(())
    }
}

/// Removes the white space around the value of the setting `key`, unless it matters there.
pub fn clean<'a>(key: &str, value: &'a str) -> &'a str {
    match key {
        // Other programs compare these byte for byte.
        "meta" | "label" | "framing" | "next_label" | "former_label" => value,
        // A blank path is refused. An empty one would turn saving off.
        "map_file" if trim(value).is_empty() => value,
        _ => trim(value),
    }
}

/// The address of a seed that is known to be on loopback without a lookup.
fn loopback_of(seed: &str) -> Option<IpAddr> {
    let endpoint = Seed::read(seed, 1).ok()?.endpoint;
    if endpoint.host.trim_end_matches('.').eq_ignore_ascii_case("localhost") {
        return Some(Ipv4Addr::LOCALHOST.into());
    }
    Some(endpoint.literal()?.ip().to_canonical()).filter(IpAddr::is_loopback)
}

fn keyring(text: &str) -> Result<Keyring, ConfigError> {
    if text.is_empty() {
        return Ok(Keyring::default());
    }
    parse_key_list(text)
        .map_err(|(number, flaw)| ConfigError::new("keys", "invalid", format!("in key {number}: {flaw}")))
}

fn from_variable(error: &ConfigError, variable: &str) -> ConfigError {
    let problem = error.first();
    ConfigError::new(problem.field, format!("{} (from {variable})", problem.value), problem.rule.clone())
}
