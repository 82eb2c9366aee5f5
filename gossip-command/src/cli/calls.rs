//! `gossip request` calls a topic of a member, and `gossip call` calls its servers.

use std::io::{self, IsTerminal};
use std::time::Duration;

use super::arguments::{Call, OfPool, Request, RequestBody};
use super::client::Agent;
use super::joining::Purpose;
use super::payload::{data_of, headers_of, timeout_of};
use crate::api::limits::REQUEST;
use crate::base::failure::{DONE, FAILED, Failure, HANDLER_FAILED, IN_DOUBT, NOT_TAKEN, Result};
use crate::base::json::Object;
use crate::base::text::{Text, escaped, from_base64, to_base64};
use crate::output::characters::{clean, clean_lines};
use crate::output::stdout::Stdout;
use crate::output::terminal::{complain, note};

pub(super) fn request(Request { to, topic, body, of }: &Request, out: &mut Stdout) -> Result<u8> {
    let (fields, timeout) = fields_of(of, topic, body)?;
    let answer = Agent::find(&of.target)?.slow_command("request", &fields.with("to", to), timeout)?;
    print_result(&answer, of.json, "replied", out)
}

pub(super) fn call(options: &Call, out: &mut Stdout) -> Result<u8> {
    let of = &options.common.of;
    let (fields, timeout) = fields_of(of, &options.topic, &options.body)?;
    let fields = fields.with_some("key", options.key.as_ref()).with_some("all", options.all.then_some(true));
    options.common.plan(Purpose::Listen).within(timeout, options.body.timeout).run(out, |agent, out| {
        let answer = agent.slow_command("call", &fields, timeout)?;
        if options.all {
            return print_results(&answer, of.json, out);
        }
        print_result(&answer, of.json, &format!("{} replied", clean(&answer.shown("to"))), out)
    })
}

fn fields_of(of: &OfPool, topic: &Text, body: &RequestBody) -> Result<(Object, Duration)> {
    let (timeout, headers) = (timeout_of(body.timeout, REQUEST)?, headers_of(&body.header)?);
    // Many topics need no data, and on a terminal the command would seem to hang.
    let is_empty = body.data.is_none() && io::stdin().is_terminal();
    let data = if is_empty { Vec::new() } else { data_of(body.data.as_ref(), "a request")? };
    let fields = of
        .fields()
        .with("topic", topic)
        .with("data", to_base64(&data))
        .with("timeout", timeout.as_secs_f64());
    Ok((fields.with_some("headers", Some(headers).filter(|headers| !headers.is_empty())), timeout))
}

fn status_of(result: &Object) -> u8 {
    match result.get("result") {
        Some("replied") => DONE,
        Some("failed") => HANDLER_FAILED,
        Some("not_taken") => NOT_TAKEN,
        _ => IN_DOUBT,
    }
}

fn reply_of(result: &Object) -> Vec<u8> {
    result.get::<&str>("reply_base64").and_then(from_base64).unwrap_or_default()
}

fn as_lines(reply: &[u8]) -> String {
    clean_lines(&escaped(reply.strip_suffix(b"\n").unwrap_or(reply)))
}

/// Prints the reply: in a pipe its exact bytes, and on a terminal with escapes.
fn print_result(answer: &Object, as_json: bool, replied: &str, out: &mut Stdout) -> Result<u8> {
    let status = status_of(answer);
    if as_json {
        out.line(answer.to_string());
    } else if status != DONE {
        return Err(Failure::new(status, answer.shown("error")));
    } else if out.is_terminal {
        out.line(as_lines(&reply_of(answer)));
        note(&format!("{replied} in {:.1} ms", answer.get::<f64>("took_ms").unwrap_or_default()));
    } else {
        out.bytes(&reply_of(answer));
    }
    Ok(status)
}

/// Prints a line for each server.
fn print_results(answer: &Object, as_json: bool, out: &mut Stdout) -> Result<u8> {
    let results = answer.get::<Vec<Object>>("results").unwrap_or_default();
    if results.is_empty() {
        let text = format!(
            "no member serves the topic \"{}\"; gossip topics lists the topics",
            answer.shown("topic")
        );
        return Err(Failure::new(NOT_TAKEN, text));
    }
    for result in &results {
        if as_json {
            let start = Object::new()
                .with("pool", answer.get::<u8>("pool"))
                .with("topic", answer.get::<Text>("topic"));
            out.line(start.and(result.clone()).to_string());
        } else if result.has("error") {
            complain(result.shown("error"));
        } else {
            let name = result.shown("to");
            as_lines(&reply_of(result))
                .split('\n')
                .for_each(|line| out.line(format!("{}: {line}", clean(&name))));
        }
    }
    let statuses: Vec<_> = results.iter().map(status_of).collect();
    // NOT_TAKEN promises that the command is safe to repeat, so it must hold for every server.
    if statuses.iter().all(|status| *status == NOT_TAKEN) {
        return Ok(NOT_TAKEN);
    }
    let worst = [IN_DOUBT, HANDLER_FAILED].into_iter().find(|status| statuses.contains(status));
    Ok(worst.unwrap_or_else(|| if results.iter().any(|result| result.has("error")) { FAILED } else { DONE }))
}
