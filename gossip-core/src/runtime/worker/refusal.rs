//! The error of a worker that the workers of its host refuse. It names the likeliest cause first.

use rustix::process::geteuid;

use crate::net::error::NetError;
use crate::net::worker::users::{PortOwners, describe};
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::RefusingWorker;
use crate::runtime::worker::key_owner::{ROOT, map_file_owner, place_of};
use crate::runtime::worker::ports::{other_port, ports_in_use};

/// `is_command` says whether this process is the command `gossip` or its agent.
pub(crate) fn refused_by(worker: RefusingWorker, pool: &PoolConfig, is_command: bool) -> NetError {
    let RefusingWorker { addr, has_other_keys } = worker;
    let port = other_port(addr.port());
    let other_ports =
        format!("give each application its own bind_port and worker_ports, as with GOSSIP_BIND=:{port}");
    let (own_user, user) = (geteuid().as_raw(), PortOwners::read().of(addr));
    let whose = user.map(|user| format!(", which runs as {},", describe(user))).unwrap_or_default();
    let has_generated_key =
        |user: &u32| place_of(pool, *user).holders().is_ok_and(|holders| holders.contains(user));

    let text = if !has_other_keys {
        format!(
            "the worker at {addr}{whose} belongs to another application, unless it has run out of file descriptors; give this process the same application name and the same GOSSIP_ variables as that worker, or {other_ports}"
        )
    } else if pool.is_keyless()
        && let Some(user) = user.filter(|user| *user != own_user).filter(has_generated_key)
    {
        match map_file_owner(pool) {
            Some(owner) if is_command && own_user == ROOT && owner != user => format!(
                "the map file {:?} belongs to {}, and the worker at {addr}{whose} must not get the entries of another user; run this command without GOSSIP_MAP_FILE, or give it and the workers the same GOSSIP_KEY_FILE",
                pool.map_file,
                describe(owner)
            ),
            _ => format!(
                "the worker at {addr}{whose} has these ports, and workers without an encryption key admit only their own user; run this process as that user, give both the same GOSSIP_KEY_FILE, or {other_ports}"
            ),
        }
    } else if pool.is_encrypted() {
        format!(
            "the worker at {addr} has other encryption keys than this process, or none; give both the same GOSSIP_ variables, and check that the key file has the key of the latest rotation; if that worker belongs to another application, {other_ports}"
        )
    } else {
        format!(
            "this process has no encryption key, and the worker at {addr} refuses it; give it the same GOSSIP_ variables as that worker, above all GOSSIP_KEY_FILE or GOSSIP_KEY; if that worker belongs to another application, {other_ports}"
        )
    };
    ports_in_use(text)
}
