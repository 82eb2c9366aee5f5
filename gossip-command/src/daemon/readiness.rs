//! The wait after which `/readyz` succeeds, and systemd gets `READY=1`.

use std::time::Duration;

use futures_util::future::try_join_all;
use gossip_core::{Error, Readiness};

use super::systemd::extend_start;
use crate::state::pool::PoolView;
use crate::state::view::View;

/// The length of each further wait of a pool that is incomplete at its deadline.
const REPEAT: Duration = Duration::from_secs(1);

/// Whether no pool has other nodes to wait for. A worker always waits for the other workers of its host.
pub(super) async fn is_ready_at_once(view: &View) -> bool {
    let mut configs = view.pools().map(|view| view.pool.config());
    let has_others =
        configs.any(|config| !config.seeds.is_empty() || config.min_members > 1 || config.min_hosts > 1);
    if has_others || view.node.config().worker_ports.is_some() {
        return false;
    }
    let found = try_join_all(view.pools().map(|view| view.pool.wait_ready(REPEAT))).await;
    found.is_ok_and(|found| !found.contains(&Readiness::Incomplete))
}

/// Waits until each pool has joined and loaded its map, or has found no sign of another member in time.
///
/// `default` is that time for the pools without a `ready_timeout`. A pool with `min_members` waits for that many members,
/// however long it takes.
pub(super) async fn wait_until_ready(view: &View, default: Duration) -> Result<(), Error> {
    let timeout_of = |pool: &PoolView| {
        Some(pool.pool.config().ready_timeout).filter(|it| !it.is_zero()).unwrap_or(default)
    };
    let with_seeds = view.pools().filter(|pool| !pool.pool.config().seeds.is_empty());
    if let Some(longest) = with_seeds.map(|pool| timeout_of(pool)).max() {
        extend_start(longest);
    }
    try_join_all(view.pools().map(|pool| wait_for(view, pool, timeout_of(pool)))).await.map(drop)
}

async fn wait_for(view: &View, pool: &PoolView, timeout: Duration) -> Result<(), Error> {
    let mut found = pool.pool.wait_ready(timeout).await?;
    // The pool logs the reason. If the agent went on, a rolling update would stop the members that have the map.
    while found == Readiness::Incomplete {
        found = pool.pool.wait_ready(REPEAT).await?;
    }
    pool.is_ready.set(true);
    // A worker may be alone without having waited, and otherwise logs this itself.
    if found == Readiness::Alone
        && !pool.pool.config().seeds.is_empty()
        && view.node.config().worker_ports.is_none()
    {
        let text = format!(
            "pool {} counts as ready after {} s, although no other member has responded; unless this is the first \
             node, check its seeds",
            pool.id(),
            timeout.as_secs_f64()
        );
        view.bus.log("warning", text);
    }
    Ok(())
}
