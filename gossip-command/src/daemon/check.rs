//! `gossip agent --check`

use std::net::Ipv4Addr;
use std::time::Duration;

use gossip_core::internal::runtime::map_file;
use gossip_core::{Config, Gossip, LogLevel, PoolConfig};

use super::node::of_pool;
use crate::base::failure::{DONE, Result, USAGE};
use crate::base::text::listed;
use crate::config::files::group_warning;
use crate::config::settings::Settings;
use crate::config::volumes::on_volume;
use crate::output::characters::clean;
use crate::output::stdout::Stdout;
use crate::output::terminal::warn;

pub(crate) fn check(settings: &Settings, out: &mut Stdout) -> Result<u8> {
    try_pools(settings)?;
    for pool in &settings.pools {
        let check = || map_file::check_for(pool, settings.node.worker_ports.is_some());
        on_volume(&pool.map_file, || false, check).map_err(|error| of_pool(pool.id, USAGE, error))?;
    }
    let name = if settings.node.name.is_empty() { "(host name)" } else { &settings.node.name };
    let ids = listed(settings.pools.iter().map(|pool| pool.id));
    out.line(format!("the configuration is valid: node {}, pools {ids}", clean(name)));
    // In a running agent, the pools warn about their key files.
    let of_key_files =
        settings.distinct_key_files().into_iter().filter_map(|file| group_warning(file, "key file"));
    settings.warnings().into_iter().chain(of_key_files).for_each(warn);
    Ok(DONE)
}

/// Registers the pools with a node that never starts, because valid pools can conflict with each other.
fn try_pools(settings: &Settings) -> Result<()> {
    let config = Config {
        bind_addr: vec![Ipv4Addr::LOCALHOST.into()],
        bind_port: 0,
        worker_ports: None,
        log_level: Some(LogLevel::Off),
        ..settings.node.clone()
    };
    // The machine that checks a configuration may have no network.
    let Ok(node) = Gossip::new(config) else { return Ok(()) };
    let registered = settings.pools.iter().try_for_each(|pool| {
        // A running agent may be using the map file.
        let without_file = PoolConfig { map_file: String::new(), ..pool.clone() };
        node.register_pool(without_file, None).map(drop).map_err(|error| of_pool(pool.id, USAGE, error))
    });
    let _ = node.shutdown(Duration::from_secs(5));
    registered
}
