//! Warns if another program has a worker's seed port.
//!
//! A worker of the same application usually shows itself by its doors. But an agent has none, and
//! neither has any worker on a system other than Linux. So a holder without doors gets a few pings of the first pool.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use tracing::warn;

use crate::net::worker::seed_role::UnknownHolder;
use crate::pool::machine::Task;
use crate::runtime::error::Error;
use crate::runtime::node::pool::{PoolInner, Pools};
use crate::runtime::worker::ports::other_port;

/// A holder opens its doors only when it has a pool, and an agent that starts needs a moment too.
const GRACE: Duration = Duration::from_secs(3);

/// A holder that responds is checked again after this time, because another program may have followed it.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);

const PINGS: usize = 3;
const PING_TIMEOUT: Duration = Duration::from_secs(1);

type Holder = watch::Receiver<Option<UnknownHolder>>;

/// Warns once for as long as the port stays in use.
pub(crate) async fn keep_checking(mut holder: Holder, pools: Weak<Pools>) {
    while holder.wait_for(Option::is_some).await.is_ok() {
        let mut pause = GRACE;
        while timeout(pause, is_gone(&mut holder)).await.is_err() {
            pause = RECHECK_INTERVAL;
            let Some(addr) = holder.borrow().as_ref().map(|it| it.addr) else { break };
            if !is_silent(&pools, addr).await {
                continue;
            }
            let Some(UnknownHolder { addr, protocol, .. }) = *holder.borrow() else { break };
            let port = other_port(addr.port());
            let hint = format!(
                "clients and other hosts cannot reach this worker there; stop that program, which `ss -tuapn` shows, or give all hosts another bind_port, as with GOSSIP_BIND=:{port}"
            );
            warn!(%addr, protocol, hint, "the seed port is in use by another program");
            is_gone(&mut holder).await;
        }
    }
}

async fn is_gone(holder: &mut Holder) {
    let _ = holder.wait_for(Option::is_none).await;
}

/// False if no ping can be sent.
async fn is_silent(pools: &Weak<Pools>, addr: SocketAddr) -> bool {
    for _ in 0..PINGS {
        let Some(pool) = first_pool(pools) else { return false };
        let result = pool.run(Task::Ping(reachable(&pool, addr).into()), PING_TIMEOUT).await;
        if !matches!(result, Err(Error::NoResponse(_))) {
            return false;
        }
    }
    true
}

fn first_pool(pools: &Weak<Pools>) -> Option<Arc<PoolInner>> {
    pools.upgrade()?.lock().values().find(|pool| pool.first_pool.get().is_none()).cloned()
}

/// An address of this host for the bound address `addr`.
fn reachable(pool: &PoolInner, addr: SocketAddr) -> SocketAddr {
    let ip = match addr {
        _ if !addr.ip().is_unspecified() => return addr,
        // The allowed networks may not include loopback.
        _ if !pool.config.config().cidrs_allowed.is_empty() => pool.resources.identity.addr.ip.ip(),
        SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    };
    SocketAddr::new(ip, addr.port())
}
