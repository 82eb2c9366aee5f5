//! The handle of a node for async programs.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::ids::PoolId;
use crate::base::name::NodeName;
use crate::mux::listener::ListenerName;
use crate::net::forward::forward;
use crate::net::inherited::Sockets;
use crate::net::stats::PortStats;
use crate::net::tcp::async_listener::AsyncListener;
use crate::net::tcp::listener::ListenOptions;
use crate::net::udp::async_packets::AsyncPackets;
use crate::net::wait::queue::QueueStats;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Task;
use crate::runtime::config::Config;
use crate::runtime::driver::input::{CallId, Command, Input};
use crate::runtime::error::Error;
use crate::runtime::events::delegate::Delegate;
use crate::runtime::handles::gossip::Gossip;
use crate::runtime::handles::pool::{AsyncPool, Pool, shut_down_aside};
use crate::runtime::log::{LogLevel, LogSink, LogStats};
use crate::runtime::metrics;
use crate::runtime::threads::callers::CallbackOwner;

/// A [`Gossip`] node for async programs. Clones are the same node.
///
/// It has the same functions. Those that wait are `async` and run on any executor, and pools, listeners and
/// packet receivers come in their async forms. The node runs on its own threads, so a busy executor does not
/// make it look dead. [`AsyncPool`] has an example.
#[derive(Debug, Clone)]
pub struct AsyncGossip(Gossip);

impl Gossip {
    /// The same node for async programs.
    pub fn to_async(&self) -> AsyncGossip {
        AsyncGossip(self.clone())
    }

    /// Keeps the leave of one pool from overtaking those of the others, whose handlers it must wait for. Call the result
    /// when all have been sent. Each driver then gets the release after its leave, when it counts its real requests.
    #[doc(hidden)]
    pub fn hold_leaves(&self) -> impl FnOnce() + Send + use<> {
        let pools = self.node().all_pools();
        let servers = pools.iter().filter(|pool| pools.len() > 1 && pool.topics.has_ever_served());
        let holds: Vec<_> = servers.map(|it| (Arc::clone(it), it.resources.busy_pools.upgrade())).collect();
        let release = |hold| Input::Command(CallId(0), Command::Machine(Box::new(move |_, _| drop(hold))));
        move || holds.into_iter().for_each(|(pool, hold)| _ = pool.send(release(hold)))
    }
}

impl AsyncGossip {
    /// Binds the port: [`Gossip::new`].
    pub fn new(config: Config) -> Result<Self, Error> {
        Gossip::new(config).map(Self)
    }

    /// Uses sockets that are already bound: [`Gossip::with_sockets`].
    pub fn with_sockets(config: Config, sockets: Sockets) -> Result<Self, Error> {
        Gossip::with_sockets(config, sockets).map(Self)
    }

    /// The same node with blocking functions.
    pub fn as_blocking(&self) -> &Gossip {
        &self.0
    }

    /// Adds a pool: [`Gossip::register_pool`].
    pub fn register_pool(
        &self,
        config: PoolConfig,
        delegate: Option<Arc<dyn Delegate>>,
    ) -> Result<AsyncPool, Error> {
        Ok(self.0.register_pool(config, delegate)?.to_async())
    }

    /// The pool with this id: [`Gossip::pool`].
    pub fn pool(&self, id: PoolId) -> Option<AsyncPool> {
        Some(self.0.pool(id)?.to_async())
    }

    /// All pools, sorted by id: [`Gossip::pools`].
    pub fn pools(&self) -> Vec<AsyncPool> {
        self.0.pools().iter().map(Pool::to_async).collect()
    }

    /// Accepts connections for a listener id: [`Gossip::listen`].
    pub fn listen(&self, id: u16) -> Result<AsyncListener, Error> {
        Ok(self.0.listen(id)?.to_async())
    }

    /// Accepts connections that begin with `prefix`: [`Gossip::listen_prefix`].
    pub fn listen_prefix(&self, prefix: &[u8]) -> Result<AsyncListener, Error> {
        Ok(self.0.listen_prefix(prefix)?.to_async())
    }

    /// Accepts all other connections: [`Gossip::listen_tcp`].
    pub fn listen_tcp(&self) -> Result<AsyncListener, Error> {
        Ok(self.0.listen_tcp()?.to_async())
    }

    /// Opens a listener with options: [`Gossip::listen_with`].
    pub fn listen_with(&self, name: ListenerName, options: ListenOptions) -> Result<AsyncListener, Error> {
        Ok(self.0.listen_with(name, options)?.to_async())
    }

    /// Receives datagrams that are not gossip: [`Gossip::packets`].
    pub fn packets(&self) -> Result<AsyncPackets, Error> {
        Ok(self.0.packets()?.to_async())
    }

    /// Leaves every pool: [`Gossip::leave`].
    pub async fn leave(&self, timeout: Duration) -> Result<(), Error> {
        let node = self.0.node();
        node.check_open()?;
        let pools = node.all_pools();
        let release = self.0.hold_leaves();
        let begun: Vec<_> = pools.iter().map(|pool| pool.run(Task::Leave, timeout)).collect();
        release();
        let mut result = Ok(());
        for leaving in begun {
            let left = leaving.await;
            if !matches!(left, Err(Error::Command(CommandError::HasLeft))) {
                result = result.and_then(|()| left.map(drop));
            }
        }
        result
    }

    /// Shuts down the node: [`Gossip::shutdown`]. Once begun, the shutdown continues even if the future is dropped.
    pub async fn shutdown(&self, timeout: Duration) -> Result<(), Error> {
        let node = Arc::clone(self.0.node());
        shut_down_aside(CallbackOwner { node: node.number, pool: None }, move || node.shutdown(timeout)).await
    }

    /// The metrics for Prometheus: [`Gossip::metrics`].
    pub async fn metrics(&self) -> String {
        metrics::text(Some(&self.0.node().port), &self.0.node().all_pools()).await
    }

    forward! { Self::as_blocking => Gossip;
        fn start(&self) -> Result<(), Error>;
        fn node_name(&self) -> &NodeName;
        fn local_addr(&self) -> SocketAddr;
        fn local_addrs(&self) -> &[SocketAddr];
        fn advertise_addr(&self) -> SocketAddr;
        fn config(&self) -> &Config;
        fn stop_accepting(&self) -> Result<(), Error>;
        fn set_log(&self, level: LogLevel, sink: Option<LogSink>) -> Result<(), Error>;
        fn log_stats(&self) -> LogStats;
        fn is_running(&self) -> bool;
        fn udp_recv_buffer(&self) -> usize;
        fn stats(&self) -> PortStats;
        fn listener_stats(&self) -> Vec<(ListenerName, QueueStats)>;
        fn packet_stats(&self) -> Option<QueueStats>;
    }
}
