//! Merges the sources of the agent's settings. In order of priority: command line, environment, configuration file.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use gossip_core::config_keys::{Kind, Warnings, parse_amount, set_quietly, word};
use gossip_core::internal::runtime::worker::connect::spellings::{ADDRESS_RULE, split_port};
use gossip_core::{CONFIG_KEYS, Config, PoolConfig, PoolId};
use indexmap::IndexSet;

use super::application::{WORKER_LEAVE_TIMEOUT, worker_settings};
use super::file::{AgentTable, ConfigFile};
use super::names::{self, LEAVE_TIMEOUT, unknown};
use super::options::AgentOptions;
use super::pools::{PoolValues, Pools, split_seeds, utf8_text};
use super::settings::{ControlSocket, ReadAccess, Settings};
use super::tokens::{TOKEN_LENGTH, bare_token, parse_token, read_token};
use super::values::{Values, choice, core_text, duration, log_level, port, seconds_in};
use super::variables::{Given, OF_WORKERS, filled_variable, given, ignored_variables};
use super::volumes::real_path;
use crate::base::failure::{Failure, Result};
use crate::base::text::{Text, quoted, to_base64};

/// The longest wait of a pool.
const READY_LONGEST: Duration = Duration::from_hours(24);
/// The agent has no packet receiver, and its pools ask it no questions.
const UNUSED: [&str; 2] = ["packet_queue", "query_timeout"];

/// A failure names the invalid setting and its source.
pub(crate) fn load(options: &AgentOptions) -> Result<Settings> {
    let path = given(options.config.as_ref(), "GOSSIP_CONFIG")?;
    let file = path.map(|path| ConfigFile::read(path.value.as_path())).transpose()?;
    let ConfigFile { mut node, mut pools, agent } = file.unwrap_or_default();
    let app = options.app.as_ref().map(|app| Given::new(app, "--app")).transpose()?;
    let app = app.map(|app| utf8_text(Kind::Text, "the name", &app.value, "--app")).transpose()?;
    if app.is_some() {
        drop_overridden(&mut node, &mut pools);
    }
    apply_to_node(&mut node, options)?;
    let flags =
        options.pool.iter().map(|text| PoolValues::of_option(text, "--pool")).collect::<Result<Vec<_>>>()?;
    apply_to_pools(&mut pools, &flags, options)?;

    let mut settings = Settings::new(Config::default(), Vec::new());
    let is_set =
        |name: &&str| node.contains_key(name) || pools.values().any(|pool| pool.values.contains_key(name));
    let unused = UNUSED.into_iter().filter(is_set);
    settings.ignored.extend(unused.map(|name| format!("{name} has no effect in the agent; leave it out")));
    settings.ignored.extend(ignored_variables(app.is_some()));
    apply_to_agent(&mut settings, &agent, options)?;

    let timeout = ready_timeout(&mut pools, &flags, options, &mut settings.ignored)?.or(agent.ready_timeout);
    if let Some(timeout) = timeout {
        let is_worker = app.is_some() || node.get("worker_ports").is_some_and(|ports| !ports.is_empty());
        apply_ready_timeout(&mut settings, &mut pools, timeout, is_worker);
    }
    let default = if app.is_some() { WORKER_LEAVE_TIMEOUT } else { settings.leave_timeout };
    settings.leave_timeout =
        node.shift_remove(LEAVE_TIMEOUT).map_or(Ok(default), |text| leave_timeout(&text))?;
    (settings.node, settings.pools) = match app {
        Some(app) => worker_configs(&app, &node, &pools)?,
        None => plain_configs(&node, &pools)?,
    };
    refuse_shared_map_file(&settings.pools)?;
    for (config, values) in settings.pools.iter().zip(pools.values()) {
        settings.key_files.extend(values.key_file().map(|path| (config.id, path.clone())));
    }
    Ok(settings)
}

/// `connect` prefers its arguments to its variables, but the agent prefers variables to its file.
fn drop_overridden(node: &mut Values, pools: &mut Pools) {
    for (_, setting) in OF_WORKERS.iter().filter(|(variable, _)| filled_variable(variable).is_some()) {
        node.shift_remove(setting);
        for pool in pools.values_mut() {
            pool.values.shift_remove(setting);
        }
    }
}

fn apply_to_node(node: &mut Values, options: &AgentOptions) -> Result<()> {
    if let Some(name) = given(options.name.as_ref(), "GOSSIP_NAME")? {
        node.insert("name", utf8_text(Kind::Text, "name", &name.value, &name.source)?);
    }
    if let Some(bind) = given(options.bind.as_ref(), "GOSSIP_BIND")? {
        let (hosts, port) = hosts_and_port(&bind)?;
        node.shift_remove("bind_addr");
        node.extend((!hosts.is_empty()).then_some(("bind_addr", hosts)));
        node.insert("bind_port", port.unwrap_or_else(|| Config::default().bind_port).to_string());
    }
    if let Some(advertise) = given(options.advertise.as_ref(), "GOSSIP_ADVERTISE")? {
        let (host, port) = hosts_and_port(&advertise)?;
        node.extend([("advertise_addr", host), ("advertise_port", port.unwrap_or(0).to_string())]);
    }
    for text in &options.set {
        let Some((name, value)) = text.split_once(b'=') else {
            return Err(Failure::usage(format!("--set is {}, must be KEY=VALUE", quoted(text))));
        };
        let name = name.to_string();
        let Some(setting) = names::of_node().find(|setting| setting.name == name) else {
            let elsewhere = [("--pool", names::pool_names(&["preset"]))];
            return Err(unknown(&name, &names::node_names(), "--set", &elsewhere));
        };
        let text = utf8_text(setting.kind, &name, &value, "--set")?;
        node.insert(setting.name, core_text(setting, &text, "--set")?);
    }
    Ok(())
}

fn hosts_and_port(given: &Given) -> Result<(String, Option<u16>)> {
    let text = given.text();
    let wrong = |rule: &str| Failure::usage(format!("{} is {}, {rule}", given.source, quoted(&text)));
    let (hosts, port) = split_port(&text).map_err(wrong)?;
    let port = (!port.is_empty()).then(|| parse_amount(port, "", 0, u16::MAX.into())).transpose();
    match port {
        Ok(port) if !hosts.contains(['[', ']']) => Ok((hosts, port)),
        _ => Err(wrong(&format!("{ADDRESS_RULE} with a port from 0 to 65535"))),
    }
}

/// Overrides the pools of the file with the environment, and then with the command line.
fn apply_to_pools(pools: &mut Pools, flags: &[(u64, PoolValues)], options: &AgentOptions) -> Result<()> {
    for (id, _) in flags {
        pools.entry(*id).or_default();
    }
    if pools.is_empty() {
        pools.insert(1, PoolValues::default());
    }
    let of_variables = PoolValues::of_variables(options.key_file.is_none())?;
    let mut of_options =
        PoolValues { meta: options.meta.clone(), ..PoolValues::of_key_file(options.key_file.as_ref())? };
    of_options.values.extend(options.allow_unencrypted.then(|| ("allow_unencrypted", true.to_string())));
    let mut common_seeds = Vec::new();
    for seed in &options.seed {
        common_seeds.extend(split_seeds(&Given::new(seed, "--seed")?.text()));
    }
    for (id, pool) in pools {
        let mut own = PoolValues::default();
        for (_, values) in flags.iter().filter(|(flagged, _)| flagged == id) {
            own.override_with(values);
        }
        if !common_seeds.is_empty() {
            let seeds: IndexSet<_> = own.seeds.into_iter().flatten().chain(common_seeds.clone()).collect();
            own.seeds = Some(Vec::from_iter(seeds));
        }
        for source in [&of_variables, &own, &of_options] {
            pool.override_with(source);
        }
    }
    Ok(())
}

fn apply_to_agent(settings: &mut Settings, file: &AgentTable, options: &AgentOptions) -> Result<()> {
    let text_of = |name: &str, option: &Option<Text>| -> Result<Option<Text>> {
        let found = given(option.as_ref(), &format!("GOSSIP_{}", name.to_uppercase()))?;
        Ok(found.map(|found| found.value).or_else(|| Some(file.texts.get(name)?.as_str().into())))
    };
    if let Some(text) = text_of("http", &options.http)? {
        settings.http = choice("http", &text.to_string())?;
    }
    if let Some(path) = text_of("control", &options.control)? {
        let is_off = word(&path.to_string()) == "off";
        settings.control = if is_off { ControlSocket::Off } else { ControlSocket::At(path.as_path().into()) };
    }
    if let Some(text) = text_of("log_level", &options.log_level)? {
        settings.log_level = log_level(&text.to_string())?;
    }
    if let Some(text) = text_of("message_text", &options.message_text)? {
        settings.message_text = choice("message_text", &text.to_string())?;
    }
    let http_port =
        options.http_port.as_ref().map(|text| port(&text.to_string(), "--http-port")).transpose()?;
    settings.http_port = http_port.or(file.http_port);
    if settings.http == ReadAccess::Off && settings.http_port.is_some() {
        return Err(Failure::usage("http is off, but http_port is set; leave out one of them"));
    }
    settings.json = options.json || file.json;

    let files = &mut settings.token_files;
    settings.token = token("token", options.token_file.as_ref(), file.token_file.as_ref(), files)?;
    settings.read_token =
        token("read_token", options.read_token_file.as_ref(), file.read_token_file.as_ref(), files)?;
    if let (Some(token), Some(read_token)) = (&settings.token, &settings.read_token)
        && bare_token(token) == bare_token(read_token)
    {
        let text = "the read token is the same as the token, which allows commands; use different tokens";
        return Err(Failure::usage(text));
    }
    Ok(())
}

/// It adds the file from which the token has come to `files`.
fn token(
    name: &str,
    option: Option<&Text>,
    of_file: Option<&PathBuf>,
    files: &mut Vec<PathBuf>,
) -> Result<Option<String>> {
    let variable = format!("GOSSIP_{}", name.to_uppercase());
    let token = if let Some(path) = given(option, &format!("{variable}_FILE"))? {
        files.push(path.value.as_path().into());
        read_token(path.value.as_path(), &path.source)?
    } else if let Some(text) = given(None, &variable)? {
        parse_token(&String::from_utf8_lossy(&text.value.0), &variable)?
    } else if let Some(path) = of_file {
        files.push(path.clone());
        read_token(path, &format!("{name}_file in the configuration file"))?
    } else {
        return Ok(None);
    };
    if token.len() < TOKEN_LENGTH {
        return Err(Failure::usage(format!(
            "the {} has {} characters, must be {TOKEN_LENGTH} or more; create one with: gossip keys generate",
            name.replace('_', " "),
            token.len()
        )));
    }
    Ok(Some(token))
}

/// The agent's `ready_timeout` from its option or its variable, which overrides that of the pools.
fn ready_timeout(
    pools: &mut Pools,
    flags: &[(u64, PoolValues)],
    options: &AgentOptions,
    ignored: &mut Vec<String>,
) -> Result<Option<Duration>> {
    let Some(found) = given(options.ready_timeout.as_ref(), "GOSSIP_READY_TIMEOUT")? else { return Ok(None) };
    for (id, pool) in pools {
        // Like every option, --pool overrides the environment.
        let has_option =
            flags.iter().any(|(flagged, it)| flagged == id && it.values.contains_key("ready_timeout"));
        if has_option && options.ready_timeout.is_none() {
            continue;
        }
        if pool.values.shift_remove("ready_timeout").is_some_and(|text| seconds_in(&text) != Some(0.0)) {
            ignored.push(format!(
                "ready_timeout of pool {id} has no effect, because {} overrides it",
                found.source
            ));
        }
    }
    duration(&found.text(), &found.source).map(Some)
}

fn apply_ready_timeout(settings: &mut Settings, pools: &mut Pools, timeout: Duration, is_worker: bool) {
    settings.ready_timeout = timeout;
    if timeout > READY_LONGEST {
        let text = "the agent's ready_timeout is limited to 24 h; to wait without a limit, set min_members";
        settings.ignored.push(text.to_owned());
    }
    // Only the pool's own setting makes a worker give up its seeds.
    for pool in pools.values_mut().filter(|_| is_worker) {
        let text = format!("{}s", timeout.min(READY_LONGEST).as_secs_f64());
        pool.values.entry("ready_timeout").or_insert(text);
    }
}

fn leave_timeout(text: &str) -> Result<Duration> {
    let seconds = seconds_in(text).filter(|seconds| *seconds >= 0.0);
    let seconds = seconds
        .ok_or_else(|| Failure::usage(format!("leave_timeout is {text}, must be 0 or more seconds")))?;
    Ok(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
}

fn pairs(values: &Values) -> impl Iterator<Item = (&str, &str)> {
    values.iter().map(|(name, text)| (*name, text.as_str()))
}

pub(crate) fn node_config(settings: &[(&str, &str)]) -> Result<Config> {
    let mut config = Config::default();
    let checked = set_quietly(CONFIG_KEYS, &mut config, settings, &mut Warnings::default())
        .and_then(|()| config.check());
    checked.map(|()| config).map_err(|error| Failure::usage(error.to_string()))
}

fn plain_configs(node: &Values, pools: &Pools) -> Result<(Config, Vec<PoolConfig>)> {
    let config = node_config(&Vec::from_iter(pairs(node)))?;
    Ok((config, pools.iter().map(|(id, pool)| pool.to_config(*id)).collect::<Result<_>>()?))
}

fn worker_configs(app: &str, node: &Values, pools: &Pools) -> Result<(Config, Vec<PoolConfig>)> {
    let pool = match pools.get(&1) {
        Some(pool) if pools.len() == 1 && pool.preset(1)? == "lan" => pool,
        _ => {
            let text = "with --app, the agent has only pool 1 with the preset lan; leave out other pools and presets";
            return Err(Failure::usage(text));
        }
    };
    let mut texts = pool.texts();
    if pool.keys.is_some() {
        let keys: Vec<_> = pool.keyring()?.keys().iter().map(|key| to_base64(key.as_bytes())).collect();
        texts.insert("keys", keys.join(","));
    }
    let mut found = worker_settings(app, &Vec::from_iter(pairs(node).chain(pairs(&texts))))?;
    found.node.log_level = None;
    found.pool.meta = pool.meta.clone().unwrap_or_default().0.into();
    found.pool.clone().check().map_err(|error| Failure::usage(error.to_string()))?;
    Ok((found.node, vec![found.pool]))
}

fn refuse_shared_map_file(pools: &[PoolConfig]) -> Result<()> {
    let with_file: Vec<_> = pools.iter().filter(|pool| !pool.map_file.is_empty()).collect();
    if with_file.len() < 2 {
        return Ok(());
    }
    let mut owners = BTreeMap::<PathBuf, PoolId>::new();
    for PoolConfig { id, map_file, .. } in with_file {
        if let Some(first) = owners.insert(real_path(map_file), *id) {
            let text = format!("pools {first} and {id} have the map_file {map_file}; give each its own");
            return Err(Failure::usage(text));
        }
    }
    Ok(())
}
