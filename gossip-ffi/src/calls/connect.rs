//! Makes the process a worker of its application, and ends that.

use std::ffi::c_char;
use std::mem::MaybeUninit;

use gossip_core::internal::runtime::worker::connect::{
    self, ConnectSettings, await_worker, lost_writes_beside,
};

use crate::boundary::entry::{cancellable, or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{required, text};
use crate::boundary::signals::{SignalsBlocked, remember_mask};
use crate::boundary::status::Status::{GOSSIP_ERR_ADDR_IN_USE, GOSSIP_ERR_INVALID_ARG};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::{FOREVER, Timeout};
use crate::calls::config::gossip_config_t;
use crate::calls::node::{gossip_t, node_of, stop_for_good};
use crate::calls::open::{Settings, name_bind_setting, start};
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::calls::pool_config::gossip_pool_config_t;
use crate::calls::queue::{Attachment, gossip_queue_t};

/// Connects this process to the other processes of the application `name`, and waits until it is
/// ready. Any number of processes can call this with the same arguments. Each becomes a *worker*,
/// and together they form one pool. docs/reference/settings.md lists the defaults and the
/// environment variables.
///
/// `settings` may be NULL. Otherwise it alternates the names and values of settings, and ends with
/// NULL: `const char *settings[] = {"map_file", "shop.map", NULL};`
///
/// The settings are those of `gossip_open`, except `id`. There is one more: `keys`, for
/// encryption keys in base64. A setting overrides its environment variable. Without seeds, the
/// worker listens only on loopback. With seeds on the network, it needs an encryption key, unless
/// you set `allow_unencrypted`. Without either, it admits only processes of the same user.
///
/// `queue` may be NULL. Otherwise it receives the pool's events with the tag 0: all types except
/// SUSPECT and PING_COMPLETE. To receive events as callbacks, use `gossip_connect_config` instead.
///
/// If `timeout_ms` is 0, the call succeeds without waiting, and you can wait later with
/// `gossip_pool_wait_ready`. After a failure nothing is open.
///
/// If the settings cause warnings, the first log that you set with `gossip_set_log` or
/// `gossip_set_log_queue` receives them.
///
/// Memory: copies `name` and `settings`; `pool` owns its node, and gossip_disconnect frees both.
/// Threads: any; it reads the environment. Blocks: up to `timeout_ms`, and as gossip_register_pool.
/// Status: those of gossip_open; ADDR_IN_USE if `worker_ports` are exhausted or belong to another
/// application; TIMEOUT, with the reason why the worker isn't ready; CANCELLED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_connect(
    name: *const c_char,
    settings: *const *const c_char,
    queue: Option<&gossip_queue_t>,
    timeout_ms: i32,
    pool: Option<&mut MaybeUninit<*mut gossip_pool_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool_out = required(pool, "pool")?;
        // SAFETY: the header's rule for texts.
        let name = unsafe { text(name, "name") }?;
        // SAFETY: the header requires NULL, or a list that ends with NULL.
        let given = unsafe { Settings::read(settings, &connect::OWN_KEYS) }?;
        let settings = ConnectSettings::read(name, &given.pairs(), std::env::vars_os())?;
        let queue = queue.map(|queue| Attachment::new(queue, 0, 0)).transpose()?;
        let name_setting = |failure: Failure| match failure.status {
            GOSSIP_ERR_ADDR_IN_USE => failure.in_setting("worker_ports"),
            _ => name_bind_setting(failure, &given),
        };

        let stop_rule = settings.stop_rule();

        remember_mask();
        let blocked = SignalsBlocked::new();
        let node = settings.new_node().map_err(|error| name_setting(error.into()))?;
        // The shutdown can't fail: the node has no callbacks, and no time limit.
        let close = |_: &Failure| drop(node.shutdown(FOREVER));
        let pool = start(&node, settings.pool, queue).inspect_err(close)?;
        // Ctrl-C must work during the wait.
        drop(blocked);
        let ready = await_worker(&pool, Timeout(timeout_ms).duration());
        ready.map_err(|error| name_setting(error.into())).inspect_err(close)?;

        let gossip = Shared::new(node);
        let mut handle = gossip_pool_t::new(gossip.sibling(pool));
        handle.node = Some((Box::new(gossip_t { gossip }), stop_rule));
        pool_out.write(Box::into_raw(Box::new(handle)));
        Ok(())
    })
}

/// Returns the configurations that `gossip_connect` would use, so that you can create the node
/// yourself. It applies the same defaults, environment variables and checks, but opens nothing.
/// `settings` are those of `gossip_connect`.
///
/// Pass `config` to `gossip_new`, and `pool_config` to `gossip_register_pool`. Before you call
/// `gossip_start`, you can add a log, a delegate, listeners and more pools. `gossip_start` logs any
/// warnings about the settings. The node is then a worker of the application `name`, as after
/// `gossip_connect`.
///
/// Memory: copies `name` and `settings`; free the results with gossip_config_free and
/// gossip_pool_config_free. Threads: any; it reads the environment. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CONFIG.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_connect_config(
    name: *const c_char,
    settings: *const *const c_char,
    config: Option<&mut MaybeUninit<*mut gossip_config_t>>,
    pool_config: Option<&mut MaybeUninit<*mut gossip_pool_config_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (config, pool_config) = (required(config, "config")?, required(pool_config, "pool_config")?);
        // SAFETY: the header's rule for texts.
        let name = unsafe { text(name, "name") }?;
        // SAFETY: the header requires NULL, or a list that ends with NULL.
        let given = unsafe { Settings::read(settings, &connect::OWN_KEYS) }?;
        let settings = ConnectSettings::read(name, &given.pairs(), std::env::vars_os())?;
        let of_node = gossip_config_t { config: settings.node, warnings: settings.warnings };
        let of_pool = gossip_pool_config_t::from(settings.pool);
        config.write(Box::into_raw(Box::new(of_node)));
        pool_config.write(Box::into_raw(Box::new(of_pool)));
        Ok(())
    })
}

/// Leaves the pool that `gossip_connect` has opened, shuts its node down, and frees both. Call it
/// before the process exits, or the other members see a crash.
///
/// If `writes_may_be_lost` is NULL, the call fails when this process has made shared writes that
/// are neither saved in the `map_file` nor confirmed by a member that stays. A worker that has
/// neither seeds nor a `map_file` only logs a warning. The same holds for each pool that you have
/// added to the node, except for a further pool without a file.
///
/// Otherwise you get that news there, and not in the status. It becomes 0 if all shared entries of
/// the map outlive this process, whoever wrote them: they are saved, or confirmed, or there are
/// none. Otherwise it becomes 1. A deletion counts as an entry here. It is also written after a
/// failure. It also becomes 1 if the call would have failed for one of those other pools.
///
/// Memory: frees `pool`, also after a failure. Threads: any; as gossip_free in a callback. Blocks: up
/// to `timeout_ms` for the leave, and then until running handlers and callbacks return.
/// Status: NULL_ARG; INVALID_ARG for a pool that isn't from gossip_connect; those of gossip_leave;
/// WRITES_LOST.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_disconnect(
    pool: Option<Box<gossip_pool_t>>,
    timeout_ms: i32,
    writes_may_be_lost: Option<&mut MaybeUninit<i32>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let may_be_lost = writes_may_be_lost.map(|out| out.write(1));
    uncancellable(err, move || {
        let handle = required(pool.as_deref(), "pool")?;
        let Some((node, stop_rule)) = &handle.node else {
            return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "pool", "must come from gossip_connect"));
        };
        let timeout = Timeout(timeout_ms);
        let left = node_of(Some(node)).and_then(|node| timeout.classify(node.leave(timeout.duration())));
        let gossip = node.gossip.get_ignoring_poison()?;
        let other_losses = pool_of(Some(handle)).ok().and_then(|pool| lost_writes_beside(&gossip, &pool));
        stop_for_good(gossip);
        let Some(may_be_lost) = may_be_lost else {
            left?;
            return Ok(stop_rule.check(&pool_of(Some(handle))?, other_losses)?);
        };
        *may_be_lost = (!pool_of(Some(handle))?.leave_kept_map() || other_losses.is_some()).into();
        left
    })
}

/// Returns the node of a pool that `gossip_connect` has opened. You need it for functions such as
/// `gossip_set_log`, `gossip_metrics_text` and `gossip_listen_tcp`. Returns NULL for any other
/// handle.
///
/// Memory: the node belongs to `pool`; don't free it. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_pool_node(pool: Option<&gossip_pool_t>) -> Option<&gossip_t> {
    or_on_panic(None, || pool?.node.as_ref().map(|(node, _)| &**node))
}
