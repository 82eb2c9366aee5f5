//! The commands of the shared map. They write only shared entries, because own entries would end with the agent.

use std::time::Duration;

use gossip_core::internal::pool::api::map_entry::entry_cost;
use gossip_core::internal::pool::api::map_room::Room;
use gossip_core::{AsyncPool, BatchError, CommandError, Error, MAP_VALUE_MAX, Put};
use hyper::StatusCode;
use tokio::time::sleep;

use super::control::about;
use super::entries::require_map;
use super::fields::Fields;
use crate::api::map::{INCOMPLETE, check_key, check_room};
use crate::base::failure::Cause;
use crate::base::json::Object;
use crate::base::text::{quoted, to_base64};
use crate::base::time::{Instant, unix_time};
use crate::http::messages::{HttpError, HttpResult};

/// How long a first write waits for the map to become complete.
const FIRST_WRITE: Duration = Duration::from_millis(250);

/// The result or the error says if the map isn't complete. `map_size` may lower the pool's own limit.
pub(super) async fn run(
    command: &str,
    pool: &AsyncPool,
    fields: &Fields,
    map_size: Option<usize>,
) -> HttpResult<Object> {
    require_map(pool)?;
    let (was_complete, map_size) =
        (pool.is_map_complete()?, map_size.unwrap_or_else(|| pool.config().map_size));
    let result = match command {
        "get" => get(pool, fields),
        "set" => set(pool, fields, map_size).await,
        "delete" => delete(pool, fields).await,
        "load" => load(pool, fields, map_size).await,
        _ => room(pool, fields, map_size).await,
    };
    let answer = result.map_err(|mut error| {
        if !was_complete && (error.status == StatusCode::NOT_FOUND || error.cause == Cause::NoRoom) {
            error.text += &format!("; {INCOMPLETE}");
        }
        error
    })?;
    let may_be_first_write = matches!(command, "set" | "load") && pool.config().seeds.is_empty();
    Ok(answer.with("complete", was_complete || (may_be_first_write && becomes_complete(pool).await)))
}

/// The map of a node without seeds is complete a moment after its first write, and no event says so.
async fn becomes_complete(pool: &AsyncPool) -> bool {
    let (begun, is_complete) = (Instant::now(), || pool.is_map_complete().unwrap_or(false));
    while !is_complete() && begun.elapsed() < FIRST_WRITE {
        sleep(Duration::from_millis(5)).await;
    }
    is_complete()
}

/// A shared entry, or the own entry of a member, with its whole value.
fn get(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let (key, map) = (fields.text("key")?, pool.map()?);
    let member = fields.0.has("member").then(|| fields.name("member")).transpose()?;
    let (entry, what) = match member {
        Some(member) => (map.get_own(&key, &member.0), format!("own entry {} of {member}", quoted(&key))),
        None => (map.get(&key), format!("shared entry {}; for an own entry, add --member", quoted(&key))),
    };
    let entry = entry.ok_or_else(|| HttpError::not_found(format!("pool {} has no {what}", pool.id())))?;
    Ok(about(pool).with("key", &key).with("data", to_base64(entry.value())))
}

async fn set(pool: &AsyncPool, fields: &Fields, map_size: usize) -> HttpResult<Object> {
    let (key, value, ttl) =
        (key_of(fields)?, fields.data("data")?, number(fields, "ttl", fields.seconds("ttl"))?);
    if let Some(ttl) = ttl.filter(|ttl| *ttl <= 0.0) {
        return Err(HttpError::conflict(format!("ttl is {ttl}, must be more than 0 seconds")));
    }
    if map_size < pool.config().map_size {
        demand_room(pool, map_size, &[(&key, value.len())]).await?;
    }
    pool.put(&key, &value, Put { own: false, ttl: ttl.map(Duration::from_secs_f64) }).await?;
    Ok(about(pool).with("key", key).with("bytes", value.len()).with("ttl", ttl))
}

async fn delete(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let (key, map) = (key_of(fields)?, pool.map()?);
    if map.get(&key).is_none() {
        let why =
            if map.each(&key).next().is_some() { "; only their members can delete own entries" } else { "" };
        return Err(HttpError::not_found(format!(
            "pool {} has no shared entry {}{why}",
            pool.id(),
            quoted(&key)
        )));
    }
    pool.remove(&key, false).await?;
    Ok(about(pool).with("key", key))
}

/// Writes `entries`, except those whose Unix time `expires` has passed. It checks them and the room first.
async fn load(pool: &AsyncPool, fields: &Fields, map_size: usize) -> HttpResult<Object> {
    let (given, now, mut live) = (entries_of(fields)?, unix_time(), Vec::new());
    for entry in &given {
        let (key, value, expires) = (key_of(entry)?, entry.data("data")?, plain_number(entry, "expires")?);
        if value.len() > MAP_VALUE_MAX {
            let (key, size) = (quoted(key), value.len());
            return Err(HttpError::conflict(format!(
                "the value of {key} has {size} bytes, must have at most {MAP_VALUE_MAX}"
            )));
        }
        if expires.is_none_or(|end| end > now) {
            live.push((
                key,
                value,
                Put { own: false, ttl: expires.map(|end| Duration::from_secs_f64(end - now)) },
            ));
        }
    }
    let sizes: Vec<_> = live.iter().map(|(key, value, _)| (key.as_str(), value.len())).collect();
    demand_room(pool, map_size, &sizes).await?;
    let writes: Vec<_> =
        live.iter().map(|(key, value, put)| (key.as_str(), value.as_slice(), *put)).collect();
    match pool.put_many(&writes).await {
        Ok(()) => Ok(about(pool).with("loaded", live.len()).with("expired", given.len() - live.len())),
        Err(BatchError { written, error: Error::Command(CommandError::MapFull { .. }), .. }) => {
            let key = quoted(writes.get(written).map_or("", |(key, ..)| key));
            Err(HttpError::no_room(format!(
                "other writes have filled the map, so the entries from {key} on are missing"
            )))
        }
        Err(failed) => Err(failed.error.into()),
    }
}

/// The free bytes of the map, and how many of them the `entries` with `key`, `size` and `expires` would need.
async fn room(pool: &AsyncPool, fields: &Fields, map_size: usize) -> HttpResult<Object> {
    let (given, mut live) =
        (if fields.0.has("entries") { entries_of(fields)? } else { Vec::new() }, Vec::new());
    for entry in &given {
        let (key, size) = (key_of(entry)?, plain_number(entry, "size")?.unwrap_or(0.0));
        if plain_number(entry, "expires")?.is_none_or(|end| end > unix_time()) {
            live.push((key, size as usize));
        }
    }
    let need =
        pool.room_for(&live.iter().map(|(key, size)| (key.as_str(), *size)).collect::<Vec<_>>()).await?;
    let room = room_of(pool, map_size).await?;
    let answer =
        about(pool).with("map_size", map_size).with("live", room.live).with("deletions", room.deletions);
    Ok(answer.with("needed", need.needed).with("reclaimed", need.reclaimed).with("free", room.free()))
}

async fn room_of(pool: &AsyncPool, map_size: usize) -> HttpResult<Room> {
    let stats = pool.stats().await?.machine;
    let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    Ok(Room::new(map_size, size(stats.map_bytes), size(stats.map_recent_deletion_bytes)))
}

async fn demand_room(pool: &AsyncPool, map_size: usize, sizes: &[(&str, usize)]) -> HttpResult<()> {
    let room = room_of(pool, map_size).await?;
    if sizes.iter().map(|(key, size)| entry_cost(key.len(), *size)).sum::<usize>() <= room.free() {
        return Ok(());
    }
    check_room(pool.id().0, room, pool.room_for(sizes).await?).map_err(HttpError::no_room)
}

fn entries_of(fields: &Fields) -> HttpResult<Vec<Fields>> {
    let entries = fields.0.get::<Vec<Object>>("entries");
    let entries = entries.ok_or_else(|| HttpError::conflict("entries must be a list of objects"))?;
    Ok(entries.into_iter().map(Fields).collect())
}

fn key_of(fields: &Fields) -> HttpResult<String> {
    let key = fields.text("key")?;
    check_key(&key).map(|()| key).map_err(HttpError::conflict)
}

fn plain_number(fields: &Fields, name: &str) -> HttpResult<Option<f64>> {
    number(fields, name, fields.0.get(name))
}

/// An optional field, whose value is `parsed`.
fn number(fields: &Fields, name: &str, parsed: Option<f64>) -> HttpResult<Option<f64>> {
    match parsed {
        Some(number) if number.abs() <= 1e15 => Ok(Some(number)),
        None if !fields.0.has_value(name) => Ok(None),
        _ => Err(HttpError::conflict(format!("{name} must be a number below 10^15"))),
    }
}
