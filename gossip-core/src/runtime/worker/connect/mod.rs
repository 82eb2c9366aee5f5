//! One call that makes a process a worker of its application, and one that ends it.

mod environment;
mod misspelt;
mod secrets;
mod settings;
pub mod spellings;
mod stop;

use std::ops::Deref;
use std::time::Duration;

use gossip_os::Origin;

use crate::pool::api::readiness::Readiness;
use crate::runtime::error::Error;
use crate::runtime::handles::gossip::Gossip;
use crate::runtime::handles::pool::Pool;
pub use misspelt::{belongs_to_kubernetes, belongs_to_tests};
pub use secrets::name_before_value;
pub use settings::{ConnectSettings, OWN_KEYS, clean};
pub use stop::{StopRule, lost_writes, lost_writes_beside, why_writes_may_be_lost};

/// Makes this process a worker of the application `name`, and waits until it is ready. Any number of processes can do
/// that with the same arguments. `docs/reference/settings.md` lists the defaults and the environment variables.
///
/// `settings` are keys of [`Config`](crate::Config) and [`PoolConfig`](crate::PoolConfig) with their values as text,
/// `keys` in base64, or `preset`. They override the environment.
///
/// After `timeout`, it fails with [`Error::NotReady`], which names the cause. With a timeout of zero it doesn't wait;
/// call [`Pool::wait_ready`] then, because until then the map may be outdated. After an error nothing stays open.
///
/// For a delegate or further pools, use [`ConnectSettings`].
///
/// ```no_run
/// use gossip_core::{Put, connect};
/// use std::time::Duration;
///
/// # fn main() -> Result<(), gossip_core::Error> {
/// let pool = connect("shop", &[("map_file", "shop.map")], Duration::from_secs(30))?;
/// pool.put("tea", b"3.50", Put::default())?;
/// pool.disconnect(Duration::from_secs(5))?;
/// # Ok(())
/// # }
/// ```
pub fn connect(name: &str, settings: &[(&str, &str)], timeout: Duration) -> Result<ConnectedPool, Error> {
    let settings = ConnectSettings::read(name, settings, std::env::vars_os())?;
    let (node, stop_rule) = (settings.new_node()?, settings.stop_rule());
    let start = || {
        let pool = node.register_pool(settings.pool, None)?;
        node.start()?;
        await_worker(&pool, timeout)?;
        Ok(pool)
    };
    match start() {
        Ok(pool) => Ok(ConnectedPool { pool, node, stop_rule, origin: Origin::here() }),
        Err(error) => {
            // It can't fail: the node has no callbacks, and no time limit.
            let _ = node.shutdown(Duration::MAX);
            Err(error)
        }
    }
}

/// A worker that gives up has written nothing, so its leave only notifies the members.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(1);

/// Waits until a new worker is ready, unless `timeout` is zero. Otherwise the worker leaves.
pub fn await_worker(pool: &Pool, timeout: Duration) -> Result<(), Error> {
    if timeout.is_zero() {
        return Ok(());
    }
    let error = match pool.wait_ready(timeout) {
        Ok(Readiness::Joined | Readiness::Alone) => return Ok(()),
        Ok(Readiness::Incomplete) => match pool.why_not_ready()? {
            Some(cause) => Error::NotReady(cause),
            None => return Ok(()),
        },
        Err(error) => error,
    };
    let _ = pool.leave(NOTICE_TIMEOUT);
    Err(error)
}

/// The [`Pool`] that [`connect`] returns, which owns its node.
///
/// Dropping it leaves, which blocks for up to 3.5 s, and logs a failure. [`disconnect`](Self::disconnect) returns the
/// failure instead. A forked child that drops it doesn't leave.
#[derive(Debug)]
pub struct ConnectedPool {
    pool: Pool,
    node: Gossip,
    stop_rule: StopRule,
    origin: Origin,
}

/// The result of [`ConnectedPool::disconnect`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Disconnected {
    /// The map has shared entries or deletions, which are neither saved nor confirmed by a member that stays.
    pub writes_may_be_lost: bool,
}

impl ConnectedPool {
    /// The node, for its log, metrics and listeners.
    pub fn node(&self) -> &Gossip {
        &self.node
    }

    /// Leaves within `timeout`, and then shuts the node down, which waits for running handlers and callbacks. If the
    /// leave fails, the node is shut down anyway, and writes may be lost.
    ///
    /// A worker with seeds or a `map_file` fails with [`Error::WritesLost`] if its own shared writes are neither saved nor
    /// confirmed by a member that stays. A worker with neither setting only logs a warning. The same holds for each pool that
    /// you have added to its node, except for a further pool without a file.
    pub fn disconnect(self, timeout: Duration) -> Result<Disconnected, Error> {
        let left = self.node.leave(timeout);
        let other_losses = lost_writes_beside(&self.node, &self.pool);
        self.node.shutdown(Duration::MAX)?;
        left?;
        self.stop_rule.check(&self.pool, other_losses)?;
        Ok(Disconnected { writes_may_be_lost: !self.pool.leave_kept_map() })
    }
}

impl Drop for ConnectedPool {
    fn drop(&mut self) {
        if self.origin.is_here() {
            self.stop_rule.leave_implicitly(&self.node, &self.pool);
        }
    }
}

impl Deref for ConnectedPool {
    type Target = Pool;

    fn deref(&self) -> &Pool {
        &self.pool
    }
}
