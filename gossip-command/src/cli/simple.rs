//! The commands that send one request, and print one line.

use std::time::Duration;

use super::arguments::{Broadcast, Forget, Join, Meta, Metrics, OfAgent, OfMember, OfPool, Send};
use super::client::{Agent, TIMEOUT};
use super::input::read_input;
use super::joining::{Plan, Purpose};
use crate::base::failure::{DONE, Failure, Result};
use crate::base::json::Object;
use crate::base::text::{Text, listed, quoted, to_base64};
use crate::output::characters::{clean, clean_lines};
use crate::output::files::make_output_private;
use crate::output::stdout::Stdout;
use crate::output::terminal::{warn, with_spinner};

const MESSAGE_LIMIT: usize = 48 << 10;
/// The time in which the workers of a host must send their metrics.
const METRICS_WAIT: Duration = Duration::from_secs(1);

impl OfPool {
    /// The beginning of a command's fields.
    pub(super) fn fields(&self) -> Object {
        Object::new().with_some("pool", self.pool)
    }
}

/// Prints the result of a command, as JSON or as one line of text.
pub(super) fn done(out: &mut Stdout, as_json: bool, answer: &Object, text: &str) -> Result<u8> {
    out.line(if as_json { answer.to_string() } else { clean(text).into_owned() });
    Ok(DONE)
}

/// The same for a text of several lines.
pub(super) fn done_in_lines(out: &mut Stdout, as_json: bool, answer: &Object, text: &str) -> Result<u8> {
    out.line(if as_json { answer.to_string() } else { clean_lines(text) });
    Ok(DONE)
}

fn message_of(options: &Broadcast) -> Result<String> {
    let data = match &options.text {
        Some(text) if text != "-" => text.0.clone(),
        _ => read_input(MESSAGE_LIMIT + 1)?,
    };
    if data.len() > MESSAGE_LIMIT {
        let text =
            format!("the message is longer than {MESSAGE_LIMIT} bytes; send a link to the data instead");
        return Err(Failure::failed(text));
    }
    Ok(to_base64(&data))
}

pub(super) fn send(options: &Send, out: &mut Stdout) -> Result<u8> {
    let (of, data) = (&options.message.of, message_of(&options.message)?);
    let fields = of.fields().with("to", &options.to).with("data", data).with("reliable", options.reliable);
    let answer = Agent::find(&of.target)?.command("send", &fields)?;
    let [bytes, to, pool] = ["bytes", "to", "pool"].map(|name| answer.shown(name));
    done(out, of.json, &answer, &format!("sent {bytes} bytes to {to} in pool {pool}"))
}

pub(super) fn broadcast(options: &Broadcast, out: &mut Stdout) -> Result<u8> {
    let fields = options.of.fields().with("data", message_of(options)?);
    let answer = Agent::find(&options.of.target)?.command("broadcast", &fields)?;
    let [bytes, pool, members] = ["bytes", "pool", "members"].map(|name| answer.shown(name));
    let text = format!("queued a broadcast of {bytes} bytes in pool {pool}, which has {members} members");
    done(out, options.of.json, &answer, &text)
}

pub(super) fn ping(OfMember { to, of }: &OfMember, out: &mut Stdout) -> Result<u8> {
    let answer = Agent::find(&of.target)?.command("ping", &of.fields().with("to", to))?;
    let round_trip = answer.get::<f64>("rtt_ms").unwrap_or_default();
    done(out, of.json, &answer, &format!("{to} answered in {round_trip:.2} ms"))
}

pub(super) fn explain(OfMember { to, of }: &OfMember, out: &mut Stdout) -> Result<u8> {
    let answer = Agent::find(&of.target)?.command("explain", &of.fields().with("to", to))?;
    done_in_lines(out, of.json, &answer, &answer.shown("text"))
}

pub(super) fn forget(options: &Forget, out: &mut Stdout) -> Result<u8> {
    if options.to.is_none() && !options.accept_loss {
        return Err(Failure::usage(
            "name the member or the host to forget, or pass --accept-loss to end a wait for hosts",
        ));
    }
    let of = &options.common.of;
    let fields = of
        .fields()
        .with_some("to", options.to.as_ref())
        .with_some("accept_loss", options.accept_loss.then_some(true));
    options.common.plan(Purpose::Forget(options.to.as_ref())).run(out, |agent, out| {
        let answer = agent.command("forget", &fields)?;
        let outcome = match options.accept_loss {
            true => accepted_loss(&answer)?,
            false => format!("will forget {}, unless it still responds", answer.shown("to")),
        };
        done(out, of.json, &answer, &format!("pool {} {outcome}", answer.shown("pool")))
    })
}

/// What the pool does after `--accept-loss`.
fn accepted_loss(answer: &Object) -> Result<String> {
    let Some(hosts) = answer.get::<Vec<Text>>("without") else {
        return Err(Failure::failed(
            "the agent runs an older version; restart it once with min_hosts = 1 instead",
        ));
    };
    if answer.has_value("still_waits") {
        let why = answer.shown("still_waits");
        return Err(Failure::failed(format!(
            "the absent hosts are forgotten, but the start still waits: {why}"
        )));
    }
    if !answer.is_true("has_reached_all") {
        warn("some members, or the map file, could not be told; if a host still waits, repeat the command");
    }
    if hosts.is_empty() {
        return Ok("waits for no absent host, and no further pool will".to_owned());
    }
    Ok(format!("starts without {}, and lacks their last writes", listed(hosts)))
}

pub(super) fn join(Join { seeds, of }: &Join, out: &mut Stdout) -> Result<u8> {
    let agent = Agent::find(&of.target)?;
    let answer = with_spinner("joining", || agent.command("join", &of.fields().with("seeds", seeds)))?;
    let failed = answer.get::<Object>("failed").unwrap_or_default();
    let failed: String =
        failed.fields().map(|(seed, _)| format!("; could not join {seed}: {}", failed.shown(seed))).collect();
    let joined = listed(answer.get::<Vec<Text>>("joined").unwrap_or_default());
    done(out, of.json, &answer, &format!("joined through {joined}{failed}"))
}

pub(super) fn meta(Meta { text, of }: &Meta, out: &mut Stdout) -> Result<u8> {
    let text = text.as_str().ok_or_else(|| Failure::usage("the metadata is not UTF-8"))?;
    let answer =
        Agent::find(&of.target)?.command("meta", &of.fields().with("data", to_base64(text.as_bytes())))?;
    done(
        out,
        of.json,
        &answer,
        &format!("announced {} bytes in pool {}", answer.shown("bytes"), answer.shown("pool")),
    )
}

pub(super) fn leave(options: &OfAgent, out: &mut Stdout) -> Result<u8> {
    let agent = Agent::find(&options.target)?;
    done(
        out,
        options.json,
        &agent.command("leave", &Object::new())?,
        &format!("{} is leaving", agent.title()),
    )
}

pub(super) fn dashboard(options: &OfAgent, out: &mut Stdout) -> Result<u8> {
    let answer = Agent::find(&options.target)?.command("dashboard", &Object::new())?;
    make_output_private()?;
    done(out, options.json, &answer, &answer.shown("url"))
}

pub(super) fn metrics(Metrics { target, app }: &Metrics, out: &mut Stdout) -> Result<u8> {
    Plan { target, app, pool: None, purpose: Purpose::Figures, timeout: None }.run(out, |agent, out| {
        let text = match agent.own_pool() {
            Some(pool) => metrics_of_workers(pool, app.name.as_ref())?,
            None => String::from_utf8(agent.whole(agent.get("/metrics", None, TIMEOUT)?)?)
                .map_err(|_| agent.not_an_agent())?,
        };
        out.bytes(text.as_bytes());
        Ok(DONE)
    })
}

/// Those of the workers on this host, without the command's own node.
fn metrics_of_workers(pool: &gossip_core::Pool, app: Option<&Text>) -> Result<String> {
    let own = format!("worker=\"{}\"", pool.local_node()?.addr().port());
    let is_own = |line: &str| {
        let labels = line.split_once('{').map_or("", |(_, labels)| labels);
        let after_pool =
            labels.strip_prefix("pool=").and_then(|rest| rest.split_once(',')).map(|(_, rest)| rest);
        after_pool.unwrap_or(labels).starts_with(&own)
    };
    let text: String =
        pool.all_metrics(METRICS_WAIT)?.split_inclusive('\n').filter(|line| !is_own(line)).collect();
    if !text.lines().any(|line| line.starts_with("gossip_")) {
        let app = app.map(quoted).unwrap_or_default();
        return Err(Failure::unreachable(format!("no worker of {app} on this host has sent its metrics")));
    }
    Ok(text)
}
