//! `gossip forget`, which needs a flag if it would let a start do without the writes of an absent host.

use std::time::Duration;

use gossip_core::internal::pool::machine::AwaitedHost;
use gossip_core::{AsyncPool, CommandError, Error};
use tokio::time::sleep;

use super::control::about;
use super::fields::Fields;
use crate::api::members::ip_in;
use crate::base::json::Object;
use crate::base::text::{Text, listed};
use crate::base::time::Instant;
use crate::http::messages::{HttpError, HttpResult};
use crate::state::pool::PoolView;
use crate::state::view::View;

/// The time for telling the members.
const SPREADING_WAIT: Duration = Duration::from_secs(5);

/// Forgets the member or host `to`. With `accept_loss`, it ends the wait for all absent hosts, and needs no `to`.
pub(super) async fn forget(node: &View, view: &PoolView, fields: &Fields) -> HttpResult<Object> {
    if fields.0.is_true("accept_loss") {
        let target = fields.0.has_value("to").then(|| fields.name("to")).transpose()?;
        return accept_loss(node, view, target).await;
    }
    let (pool, target) = (&view.pool, fields.name("to")?);
    let awaited = pool.awaited_hosts().await?.unwrap_or_default();
    let meant: Vec<_> = awaited.iter().filter(|host| is_meant(&target, host)).map(describe).collect();
    if !meant.is_empty() {
        return Err(HttpError::conflict(format!(
            "a start waits for {}, which may have newer writes; to start without them, repeat the command with \
             --accept-loss",
            listed(meant)
        )));
    }
    match node.forget(view, &target).await {
        Err(Error::Command(CommandError::UnknownMember(_))) if ip_in(&target).is_some() => {
            return Err(HttpError::conflict(format!(
                "no lost member has the address {target}; if that host has only just failed, try again in 20 s; if it \
                 has stopped in good order, or all workers have restarted since, only remove it from the seeds"
            )));
        }
        forgotten => forgotten?,
    }
    has_spread(pool).await?;
    Ok(about(pool).with("to", target))
}

async fn accept_loss(node: &View, view: &PoolView, target: Option<Text>) -> HttpResult<Object> {
    let pool = &view.pool;
    let awaited = pool.awaited_hosts().await?.unwrap_or_default();
    if let Some(target) = &target
        && !awaited.iter().all(|host| is_meant(target, host))
    {
        let others = listed(awaited.iter().filter(|host| !is_meant(target, host)).map(describe));
        let text = format!(
            "the start waits for {others}; to do without all absent hosts, leave out the name {target}"
        );
        return Err(HttpError::conflict(text));
    }
    pool.accept_loss().await?;
    if let Some(target) = &target {
        match node.forget(view, target).await {
            Err(Error::Command(CommandError::UnknownMember(_))) => {}
            forgotten => forgotten?,
        }
    }
    let has_reached_all = has_spread(pool).await?;
    let is_held = pool.config().min_hosts > 1 && pool.awaited_hosts().await?.is_some();
    Ok(about(pool)
        .with("to", target)
        .with("without", awaited.iter().map(describe).collect::<Vec<_>>())
        .with("has_reached_all", has_reached_all)
        .with("still_waits", if is_held { pool.why_not_ready().await? } else { None }))
}

fn is_meant(target: &Text, host: &AwaitedHost) -> bool {
    target.0.eq_ignore_ascii_case(host.name.as_bytes()) || (host.ip.is_some() && ip_in(target) == host.ip)
}

fn describe(host: &AwaitedHost) -> String {
    match host.ip {
        Some(ip) if host.name.is_empty() => ip.to_string(),
        Some(ip) => format!("{} ({ip})", host.name),
        None => host.name.clone(),
    }
}

async fn has_spread(pool: &AsyncPool) -> HttpResult<bool> {
    let begun = Instant::now();
    while pool.is_spreading_roll().await? {
        if begun.elapsed() >= SPREADING_WAIT {
            return Ok(false);
        }
        sleep(Duration::from_millis(20)).await;
    }
    Ok(true)
}
