//! One scrape for all pools and ports of the workers on a host.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use crate::base::compact::{self, BoxedTask};
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::api::report_format::{ReportKind, decode_metrics};
use crate::pool::api::request::{Callee, RequestToAll};
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};
use crate::runtime::metrics::host;
use crate::runtime::node::pool::PoolInner;
use crate::wire::headers::Headers;

/// A timeout of zero asks no other worker. This is how long the call then waits for this worker's own text.
const OWN_WAIT: Duration = Duration::from_secs(5);

/// The pools in which another node of this host is a member, each with its address there.
type Memberships = Vec<(AsyncPool, SocketAddr)>;

interruptible!(
    /// The metrics of all workers on this host, with all their pools, their ports and their listeners. Each series has
    /// the worker's port as the label `worker`. Any pool of the node returns the same text.
    ///
    /// The workers' libraries answer, even before they are ready. A worker is left out if it doesn't answer within
    /// `timeout`, for which a second is enough. From nodes that aren't workers, it gets only the
    /// pools that this node has too. The call fails only after an interrupt, or if the pool isn't running.
    pub async fn all_metrics(&self, timeout: Duration) -> Result<String, Error> {
        let deadline = self.0.resources.clock.now() + timeout;
        let own_wait = if timeout.is_zero() { OWN_WAIT } else { timeout };
        let mut texts = vec![compact::task(own_text(Arc::clone(&self.0), own_wait))];
        for (_, memberships) in self.nodes_of_host().await? {
            texts.push(compact::task(text_of(memberships, deadline)));
        }
        Ok(host::merge(&await_all(texts).await))
    }
);

impl AsyncPool {
    /// The other nodes of this host, by their ports.
    async fn nodes_of_host(&self) -> Result<SmallMap<u16, Memberships>, Error> {
        let mut nodes = SmallMap::<_, Memberships>::new();
        // Other pools may have ended, but this one must run.
        self.0.with_machine(|_, _| Ok(())).await?;
        for pool in self.0.pools_of_node() {
            let members = pool.with_machine(|machine, _| Ok(machine.request_for_metrics().members)).await;
            for callee in members.into_iter().flatten().flatten() {
                if let Callee::At(addr) = callee {
                    let pool = Self(Arc::clone(&pool), Headers::default());
                    nodes.entry(addr.port()).or_default().push((pool, addr));
                }
            }
        }
        Ok(nodes)
    }

    async fn metrics_of(&self, addr: SocketAddr, kind: ReportKind, deadline: Time) -> Option<String> {
        let timeout = Some(self.0.resources.clock.until(deadline)).filter(|left| !left.is_zero())?;
        let request = RequestToAll::for_reports(vec![Callee::At(addr)], kind);
        decode_metrics(&self.run_to_all(request, timeout).await.ok()?.pop()?.result.ok()?)
    }
}

/// The text needs a callback thread, and the system may refuse to start one. This worker is then left out, like any other
/// that is late.
async fn own_text(pool: Arc<PoolInner>, wait: Duration) -> String {
    let shared = Arc::clone(&pool);
    let text =
        async move { Ok(tokio::time::timeout(wait, host::node_text(&shared)).await.unwrap_or_default()) };
    pool.on_node(text).await.unwrap_or_default()
}

/// Asks a node for all its metrics. If it refuses, doesn't know that report, or has too many for one reply, asks each pool.
async fn text_of(memberships: Memberships, deadline: Time) -> String {
    if let Some((first, addr)) = memberships.first()
        && let Some(text) = first.metrics_of(*addr, ReportKind::AllMetrics, deadline).await
    {
        return text;
    }
    let mut text = String::new();
    for (pool, addr) in &memberships {
        text.extend(pool.metrics_of(*addr, ReportKind::Metrics, deadline).await);
    }
    text
}

/// Runs the futures at the same time, so that a frozen worker delays no other. The results keep their order.
async fn await_all(futures: Vec<BoxedTask<String>>) -> Vec<String> {
    let mut results = vec![String::new(); futures.len()];
    let mut running: Vec<_> = futures.into_iter().zip(&mut results).collect();
    poll_fn(|context| {
        running.retain_mut(|(future, result)| {
            future.as_mut().poll(context).map(|text| **result = text).is_pending()
        });
        if running.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    drop(running);
    results
}
