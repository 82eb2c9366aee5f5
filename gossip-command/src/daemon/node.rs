//! Creates the agent's node and its pools.

use std::net::SocketAddr;
use std::sync::Arc;

use gossip_core::{Config, Error, Gossip, PoolConfig, PoolId};

use super::{stop, systemd};
use crate::base::failure::{FAILED, Failure, Result, USAGE, reason};
use crate::base::text::listed;
use crate::config::settings::Settings;
use crate::config::volumes::on_volume;
use crate::routes::key_files::savable;
use crate::state::notices::NoticeQueue;

/// `bind_option` is the option with which the user can choose another port.
pub(super) fn open(config: &Config, bind_option: &str) -> Result<Gossip> {
    if let Some(sockets) = systemd::take_sockets()? {
        let refused = |error| Failure::failed(format!("cannot use the sockets from systemd: {error}"));
        return Gossip::with_sockets(config.clone(), sockets).map_err(refused);
    }
    Gossip::new(config.clone()).map_err(|error| {
        let cause = if let Error::Net(error) = &error { error.io_error() } else { None };
        let Some(cause) = cause.filter(|_| config.worker_ports.is_none()) else { return error.into() };
        let addresses = listed(config.bind_addr.iter().map(|ip| SocketAddr::new(*ip, config.bind_port)));
        let why = reason(cause);
        Failure::failed(format!(
            "cannot listen on {addresses}: {why}; choose another address with {bind_option}"
        ))
    })
}

/// Returns the queue of each pool, in the order of their ids.
pub(super) fn add_pools(node: &Gossip, settings: &Settings) -> Result<Vec<Arc<NoticeQueue>>> {
    let add = |config: &PoolConfig| {
        let queue = NoticeQueue::new(config);
        // A pool saves the changes of its keys if they come from a file that can keep them.
        let key_file = savable(settings.key_files.get(&config.id).map(AsRef::as_ref)).unwrap_or_default();
        let with_file = PoolConfig { key_file: key_file.to_owned(), ..config.clone() };
        let register = || node.register_pool(with_file, Some(queue.clone()));
        match on_volume(&config.map_file, stop::is_stopping, register) {
            Ok(_) => Ok(queue),
            // A lock or a full disk may pass, so a supervisor should try again.
            Err(Error::Config(error)) if error.first().field == "map_file" => {
                Err(of_pool(config.id, FAILED, error))
            }
            Err(error @ Error::System(_)) => Err(of_pool(config.id, FAILED, error)),
            Err(error) => Err(of_pool(config.id, USAGE, error)),
        }
    };
    settings.pools.iter().map(add).collect()
}

pub(super) fn of_pool(id: PoolId, status: u8, error: impl std::fmt::Display) -> Failure {
    Failure::new(status, format!("pool {id}: {error}"))
}
