//! The handles of a pool: its members, its published state, its counters and its shutdown.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::base::compact;
use crate::base::ids::PoolId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::Asks;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
pub use crate::pool::api::joined::Joined;
use crate::pool::machine::Machine;
use crate::pool::machine::Task;
use crate::runtime::call::Output;
use crate::runtime::driver::input::{Change, Command};
use crate::runtime::error::Error;
use crate::runtime::events::queue::Events;
use crate::runtime::events::subscriber::{SubscribeOptions, Subscriber};
use crate::runtime::metrics;
pub use crate::runtime::node::lookup::ADDRS_PER_SEED;
use crate::runtime::node::pool::PoolInner;
pub use crate::runtime::stats::{Level, PoolStats};
use crate::runtime::threads::callers::{CallbackOwner, ShutdownWait};
use crate::runtime::view::View;
use crate::swim::diagnosis::explanation::Explanation;
use crate::swim::node::Member;
use crate::wire::headers::Headers;

/// One pool of a node. Clones are the same pool.
///
/// It is thread-safe, and callbacks may call every function, except that a callback cannot shut down its own pool.
/// Functions with a timeout block until they finish, the timeout expires or the pool ends. The others return at once.
#[derive(Clone)]
pub struct Pool(pub(crate) AsyncPool);

/// A [`Pool`] for async programs, from [`AsyncGossip`](crate::AsyncGossip) or [`Pool::to_async`]. Clones are the same
/// pool.
///
/// It has the same functions as `Pool`. Their futures run on any executor and begin when first polled. Dropping a
/// future cancels the call, but doesn't take back anything that was already sent.
///
/// ```
/// use std::time::Duration;
/// use gossip_core::{AsyncGossip, Config, Error, PoolConfig};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Error> {
/// # let config = |name: &str| Config { name: name.into(), bind_addr: vec![[127, 0, 0, 1].into()], bind_port: 0, ..Config::default() };
/// let (node, other) = (AsyncGossip::new(config("ada"))?, AsyncGossip::new(config("bob"))?);
/// let pool = node.register_pool(PoolConfig::local(1), None)?;
/// other.register_pool(PoolConfig::local(1), None)?;
/// node.start()?;
/// other.start()?;
///
/// let joined = pool.join(&[other.local_addr().to_string()], Duration::from_secs(30)).await?;
/// assert_eq!(joined.reached, [other.local_addr()]);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct AsyncPool(pub(crate) Arc<PoolInner>, pub(super) Headers);

immediate!(
    /// The pool's id on its node.
    pub fn id(&self) -> PoolId {
        self.0.id()
    }

    /// The configuration with which the pool was registered.
    pub fn config(&self) -> &PoolConfig {
        self.0.config.config()
    }

    /// An immutable snapshot of the alive and suspect members. It is empty before the start, and stays as it was after
    /// the shutdown.
    pub fn members(&self) -> Arc<View> {
        self.0.view.load_full()
    }

    /// How many members are alive or suspect.
    pub fn num_members(&self) -> usize {
        self.0.view.load().len()
    }

    /// This node as a member. Fails with [`Error::NotStarted`] before the start; after the shutdown it returns the last
    /// value.
    pub fn local_node(&self) -> Result<Member, Error> {
        self.0.view.load().local().cloned().ok_or(Error::NotStarted)
    }

    /// Converts the arrival time of a [message](crate::UserMessage) to system time.
    pub fn wall_clock(&self, at: Time) -> SystemTime {
        self.0.resources.clock.wall_at(at)
    }

    /// The memberlist protocol version that this node speaks in the pool.
    pub fn protocol_version(&self) -> u8 {
        self.config().protocol_version
    }

    /// This node's health score. 0 is healthy; failed probes raise it.
    pub fn health_score(&self) -> u32 {
        self.0.view.load().health()
    }
);

interruptible!(
    /// Announces new metadata of at most 512 bytes, and waits until it has been gossiped. After [`Error::Timeout`] the
    /// metadata has changed anyway and keeps spreading.
    pub async fn update_node(&self, meta: &[u8], timeout: Duration) -> Result<(), Error> {
        self.0.run(Task::Update(Bytes::copy_from_slice(meta)), timeout).await.map(drop)
    }
);

brief!(
    /// Sets the state that push/pulls send to other members. Also works before the start.
    pub async fn set_local_state(&self, state: &[u8]) -> Result<(), Error> {
        let state = Bytes::copy_from_slice(state);
        self.set_published("state", move |machine| machine.set_local_state(state.clone())).await
    }

    /// Sets the payload of this node's acks. Also works before the start.
    pub async fn set_ack_payload(&self, payload: &[u8]) -> Result<(), Error> {
        let payload = Bytes::copy_from_slice(payload);
        self.set_published("ack payload", move |machine| machine.set_ack_payload(payload.clone())).await
    }

    /// Sets the members that are never pinged over TCP when they don't respond over UDP. It replaces the previous list,
    /// and also works before the start. See also [`allow_tcp_ping`](crate::Delegate::allow_tcp_ping) and the setting
    /// `disable_tcp_pings`.
    pub async fn disable_tcp_pings_for<S: AsRef<[u8]>>(&self, names: &[S]) -> Result<(), Error> {
        let names: BTreeSet<_> = compact::collect(names.iter().map(|name| NodeName::from(name.as_ref())));
        self.set_published("no tcp pings", move |machine| {
            machine.disable_tcp_pings_for(names.clone());
            Ok(())
        })
        .await
    }

    /// Adds an event queue to this pool, in addition to its delegate and any other queues. Close or drop the queue to
    /// unsubscribe. [`SubscribeOptions`] has an example.
    ///
    /// A reliable message is acknowledged when the delegate has handled it or, if the delegate doesn't want messages,
    /// when a queue holds it.
    pub async fn subscribe(&self, events: &Arc<Events>, options: SubscribeOptions) -> Result<(), Error> {
        let subscriber = Subscriber::new(Arc::clone(events), options, Asks::default());
        let Some(subscriber) = self.0.subscribe(subscriber) else { return Ok(()) };
        self.0.request(|reply| Command::Subscribe(subscriber, reply)).await
    }

    /// Makes all members stop reconnecting to a lost member and list it as left. A member that still responds stays.
    /// The IP address of a host stands for all its members. A worker's further pools follow its first one.
    ///
    /// Fails with `UnknownMember` if this node neither lists the member nor tries to reconnect to it.
    pub async fn forget(&self, name: impl AsRef<[u8]>) -> Result<(), Error> {
        let name = NodeName::from(name.as_ref());
        self.0.with_machine(move |machine, now| machine.forget(now, &name)).await
    }

    /// Explains why a member is alive, suspect or dead: the results of probes, who suspects it, and what that says
    /// about the network. It also works for this node and for dead members that are still listed. Print the result to
    /// get a short report. Fails with `UnknownMember` for any other name.
    pub async fn explain(&self, name: impl AsRef<[u8]>) -> Result<Explanation, Error> {
        let name = NodeName::from(name.as_ref());
        self.0.with_machine(move |machine, now| machine.explain(now, &name)).await
    }

    /// The pool's counters. Fails with [`Error::NotStarted`] before the start and with [`Error::Closed`] after the
    /// shutdown; [`metrics`](Self::metrics) always works.
    pub async fn stats(&self) -> Result<PoolStats, Error> {
        Ok(self.0.stats(self.0.request(Command::Stats).await?))
    }

    /// The pool's metrics in the Prometheus text format 0.0.4, as listed in `docs/reference/metrics.md`. They are 0 before the
    /// start and keep their last values after the shutdown. It never waits for a callback.
    pub async fn metrics(&self) -> String {
        metrics::text(None, std::slice::from_ref(&self.0)).await
    }
);

impl Pool {
    pub(crate) fn of(shared: Arc<PoolInner>) -> Self {
        Self(AsyncPool(shared, Headers::default()))
    }

    pub(crate) fn shared(&self) -> &Arc<PoolInner> {
        &self.0.0
    }

    /// The same pool for async programs.
    pub fn to_async(&self) -> AsyncPool {
        self.0.clone()
    }

    /// Shuts down this pool only, and frees its id. It waits for running callbacks, with the errors of
    /// [`Gossip::shutdown`](crate::Gossip::shutdown). After a timeout the id is still in use.
    pub fn shutdown(&self, timeout: Duration) -> Result<(), Error> {
        self.shared().shutdown(timeout)
    }
}

impl AsyncPool {
    /// The same pool with blocking functions.
    pub fn to_blocking(&self) -> Pool {
        Pool(self.clone())
    }

    /// Shuts down this pool: [`Pool::shutdown`]. Once begun, the shutdown continues even if the future is dropped.
    pub async fn shutdown(&self, timeout: Duration) -> Result<(), Error> {
        let pool = self.to_blocking();
        shut_down_aside(self.0.resources.callback_owner(), move || pool.shutdown(timeout)).await
    }

    /// Changes the machine. Before the start, the latest change of each `name` is kept for later.
    async fn set_published(
        &self,
        name: &'static str,
        change: impl Fn(&mut Machine) -> Result<(), CommandError> + Send + Sync + 'static,
    ) -> Result<(), Error> {
        let change: Change = Arc::new(change);
        if self.0.park(name, &change) {
            Ok(())
        } else {
            self.0.with_machine(move |machine, _| change(machine)).await
        }
    }
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool").field("id", &self.id()).finish_non_exhaustive()
    }
}

impl fmt::Debug for AsyncPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AsyncPool").field("id", &self.id()).finish_non_exhaustive()
    }
}

/// Runs a shutdown on a thread of its own, because it waits for the node's threads.
pub(super) async fn shut_down_aside(
    place: CallbackOwner,
    shutdown: impl FnOnce() -> Result<(), Error> + Send + 'static,
) -> Result<(), Error> {
    // The future may be polled in a callback, which the new thread cannot know.
    let _waiting = ShutdownWait::for_end_of(place)?;
    let (reply, result) = oneshot::channel();
    gossip_os::thread("gossip-reap").spawn(move || _ = reply.send(shutdown())).map_err(Error::System)?;
    result.await.map_err(|_| Error::Internal("the shutdown panicked".to_owned()))?
}

/// The error for a response that the command cannot have.
pub(super) fn unexpected(response: &Output) -> Error {
    Error::Internal(format!("a command ended with an unexpected response: {response:?}"))
}
