//! The commands under `/control/`, and the simple ones among them.

use std::rc::Rc;
use std::time::Duration;

use gossip_core::{AsyncPool, Delivery, Error, Member, NetError};
use indexmap::IndexMap;

use super::fields::Fields;
use super::shared::Routes;
use super::{forgetting, map_commands};
use crate::api::NO_COMMAND;
use crate::api::diagnosis::{diagnosed, explained};
use crate::api::limits::DOCTOR;
use crate::api::members::endpoint;
use crate::base::json::Object;
use crate::base::text::{Text, listed, quoted};
use crate::base::time::millis;
use crate::config::keys::shared_keys;
use crate::http::messages::{HttpError, HttpResult, Response};
use crate::state::pool::{NoAnswer, PoolView};

const COMMANDS: &str = "send, broadcast, ping, explain, doctor, join, meta, keys, get, set, delete, load, room, request, \
                        call, publish, subscribe, forget, dashboard, leave";
const TIMEOUT: Duration = Duration::from_secs(10);

impl Routes {
    pub(super) async fn command(&self, command: &str, fields: Fields) -> HttpResult<Response> {
        if self.is_draining.get() && command != "leave" {
            return Err(HttpError::unavailable("it is shutting down"));
        }
        let _running = self.running.before_leave.add();
        let view = || self.named_pool(&fields);
        let pool = || view().map(|view| &view.pool);
        let answer = match command {
            "send" => send(pool()?, &fields).await,
            "broadcast" => broadcast(pool()?, &fields).await,
            "ping" => ping(pool()?, &fields).await,
            "explain" => explain(view()?, &fields).await,
            "doctor" => self.doctor(pool()?, &fields).await,
            "join" => join(pool()?, &fields).await,
            "meta" => meta(pool()?, &fields).await,
            "keys" => self.keys(fields).await,
            "get" | "set" | "delete" | "load" | "room" => {
                map_commands::run(command, self.pool_with_map(&fields)?, &fields, self.program.map_size).await
            }
            "request" => self.request(pool()?, &fields).await,
            "call" => self.call(pool()?, &fields).await,
            "publish" => self.publish(pool()?, &fields).await,
            "subscribe" => return self.subscribe(pool()?, &fields).await,
            "forget" => forgetting::forget(&self.view, view()?, &fields).await,
            "dashboard" => self.dashboard(),
            "leave" => {
                (self.program.stop)();
                Ok(Object::new().with("leaving", true))
            }
            _ => Err(HttpError::not_found(format!(
                "{NO_COMMAND}{}; the commands are: {COMMANDS}",
                quoted(command)
            ))),
        };
        Ok(Response::json(&answer?))
    }

    /// The field `pool` may be left out if there is only one.
    pub(super) fn named_pool(&self, fields: &Fields) -> HttpResult<&Rc<PoolView>> {
        let mut pools = self.view.pools();
        let ids = listed(pools.clone().map(|view| view.id()));
        if fields.0.has_value("pool") {
            let found = fields.0.get("pool").and_then(|id| self.view.pool(id));
            return found.ok_or_else(|| fields.wrong("pool", &format!("must be one of {ids}")));
        }
        // The field may be left out if there is only one pool.
        let only = pools.next().filter(|_| pools.len() == 0);
        only.ok_or_else(|| HttpError::conflict(format!("choose a pool with --pool: {ids}")))
    }

    /// The field `pool` may be left out if only one pool has a map, or to ask for the `largest` map.
    fn pool_with_map(&self, fields: &Fields) -> HttpResult<&AsyncPool> {
        let with_map: Vec<_> =
            self.view.pools().map(|it| &it.pool).filter(|it| it.config().map_size > 0).collect();
        let may_choose = !fields.0.has_value("pool") && (with_map.len() == 1 || fields.0.is_true("largest"));
        // Among equal maps, the lowest id wins.
        match with_map.into_iter().rev().max_by_key(|pool| pool.config().map_size) {
            Some(largest) if may_choose => Ok(largest),
            _ => Ok(&self.named_pool(fields)?.pool),
        }
    }

    fn dashboard(&self) -> HttpResult<Object> {
        let link = self.program.link.as_ref();
        let link =
            link.ok_or_else(|| HttpError::conflict("it has no dashboard, because it runs with --http off"))?;
        Ok(Object::new().with("url", link.with_token()).with("token", &link.read_token))
    }

    async fn doctor(&self, pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
        let (timeout, to) = (fields.timeout(DOCTOR)?, fields.name("to")?);
        let member = pool.members().find(&to.0).cloned();
        // The core finds a member only by a name that is UTF-8.
        let by_address =
            member.as_ref().filter(|_| to.as_str().is_none()).map(|member| endpoint(member.addr()));
        let found = match pool.doctor(&by_address.unwrap_or_else(|| to.to_string()), timeout).await {
            Err(error @ Error::Net(NetError::Resolve { .. } | NetError::Address { .. }))
                if member.is_none() =>
            {
                let text = format!("no member is named {to}, and it does not resolve as an address: {error}");
                return Err(HttpError::conflict(text));
            }
            found => found?,
        };
        let mut keys = Vec::new();
        for view in self.view.pools() {
            keys.push((view.pool.config(), view.pool.keys().await?));
        }
        let warnings = shared_keys(keys.iter().map(|(config, keys)| (*config, keys.as_slice())));
        Ok(diagnosed(pool.id(), &found, &warnings))
    }
}

/// The beginning of a command's result.
pub(super) fn about(pool: &AsyncPool) -> Object {
    Object::new().with("pool", pool.id().0)
}

fn member_named(pool: &AsyncPool, name: &Text) -> HttpResult<Member> {
    let found = pool.members().find(&name.0).cloned();
    found.ok_or_else(|| HttpError::conflict(format!("pool {} has no member {}", pool.id(), quoted(name))))
}

async fn send(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let (data, to) = (fields.data("data")?, fields.name("to")?);
    let member = member_named(pool, &to)?;
    let answer = about(pool).with("to", to).with("bytes", data.len());
    if !fields.0.is_true("reliable") {
        pool.send_best_effort(&member, &data).await?;
        return Ok(answer);
    }
    let is_acknowledged = pool.send_reliable(&member, &data, TIMEOUT).await? == Delivery::Acknowledged;
    Ok(answer.with("delivery", if is_acknowledged { "acknowledged" } else { "closed" }))
}

async fn broadcast(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let data = fields.data("data")?;
    pool.broadcast(&data, TIMEOUT).await?;
    Ok(about(pool).with("bytes", data.len()).with("members", pool.num_members()))
}

async fn ping(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let (name, timeout) = (fields.name("to")?, pool.config().probe_timeout);
    match pool.ping(&member_named(pool, &name)?, timeout).await {
        Err(Error::Timeout(_) | Error::NoResponse(_)) => {
            Err(HttpError::conflict(format!("{name} did not answer within {} s", timeout.as_secs_f64())))
        }
        round_trip => Ok(about(pool).with("to", name).with("rtt_ms", millis(round_trip?))),
    }
}

async fn explain(view: &PoolView, fields: &Fields) -> HttpResult<Object> {
    match view.explain(&fields.name("to")?).await {
        Ok((why, text)) => Ok(explained(view.id(), &why, &text)),
        Err(NoAnswer::Unknown(text)) => Err(HttpError::conflict(text)),
        Err(NoAnswer::Failed(error)) => Err(error.into()),
    }
}

async fn join(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let seeds = fields.0.get::<Vec<String>>("seeds").filter(|seeds| !seeds.is_empty());
    let seeds = seeds.ok_or_else(|| HttpError::conflict("seeds must be a list of addresses"))?;
    let joined = pool.join(&seeds, TIMEOUT).await?;
    let reached: Vec<_> = joined.reached.iter().copied().map(endpoint).collect();
    let failed: IndexMap<_, _> = joined.failed.iter().map(|error| (&error.seed, &error.reason)).collect();
    Ok(about(pool).with("joined", reached).with("failed", failed))
}

async fn meta(pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
    let data = fields.data("data")?;
    pool.update_node(&data, TIMEOUT).await?;
    Ok(about(pool).with("bytes", data.len()))
}
