//! `gossip publish`

use std::thread::sleep;
use std::time::Duration;

use super::arguments::{OfPool, Publish};
use super::client::Agent;
use super::input::input_lines;
use super::joining::Purpose;
use super::payload::{DATA_LIMIT, data_of, headers_of, in_quotes, subject_of, timeout_of};
use super::simple::done;
use crate::api::limits::PUBLISH;
use crate::base::failure::{Cause, Failure, Result};
use crate::base::json::Object;
use crate::base::text::to_base64;
use crate::base::time::Instant;
use crate::output::stdout::Stdout;

/// Bytes of data that fit the body of any command, together with the subject and the usual headers.
const SHORT: usize = 8 << 10;
/// The most lines in one request.
const BATCH: usize = 200;
/// The time until a line is offered again to a busy agent.
const RETRY: Duration = Duration::from_millis(100);

#[derive(Default)]
struct Progress {
    pool: Option<i64>,
    lines: usize,
    bytes: usize,
}

pub(super) fn run(options: &Publish, out: &mut Stdout) -> Result<u8> {
    let (subject, headers) = (subject_of(&options.subject, false)?, headers_of(&options.header)?);
    let (timeout, of) = (timeout_of(options.timeout, PUBLISH)?, &options.common.of);
    let fields = of.fields().with("subject", subject).with("headers", headers);
    let plan = options.common.plan(Purpose::Publish).within(timeout, options.timeout);
    if !options.lines {
        let data = data_of(options.data.as_ref(), "a publication")?;
        return plan.run(out, |agent, out| {
            if data.len() > SHORT {
                // An agent that refuses a long request only says that it is too long.
                check_access(agent, of)?;
            }
            let answer = publish(agent, &fields.with("data", to_base64(&data)), timeout)?;
            let text = format!(
                "published {} bytes to {} in pool {}",
                data.len(),
                in_quotes(subject),
                answer.shown("pool")
            );
            done(out, of.json, &answer, &text)
        });
    }
    if options.data.as_ref().is_some_and(|data| data != "-") {
        return Err(Failure::usage("--lines reads standard input, so leave out DATA"));
    }
    plan.run(out, |agent, out| {
        // The first line may come hours later.
        check_access(agent, of)?;
        let mut progress = Progress { pool: of.pool, ..Progress::default() };
        let published = publish_lines(agent, &fields, timeout, &mut progress);
        let Progress { pool, lines, bytes } = progress;
        published
            .map_err(|failure| failure.reworded(|text| format!("stopped at line {}: {text}", lines + 1)))?;
        let answer = Object::new()
            .with("pool", pool)
            .with("subject", subject)
            .with("bytes", bytes)
            .with("lines", lines);
        let place = pool.filter(|_| lines > 0).map(|pool| format!(" in pool {pool}")).unwrap_or_default();
        let text = format!(
            "published {lines} line{} to {}{place}",
            if lines == 1 { "" } else { "s" },
            in_quotes(subject)
        );
        done(out, of.json, &answer, &text)
    })
}

/// It stops at the first line that fails, so that subscribers never get a sequence with a gap.
fn publish_lines(agent: &Agent, fields: &Object, timeout: Duration, progress: &mut Progress) -> Result<()> {
    let mut input = input_lines(DATA_LIMIT);
    loop {
        let batch = input.next_batch()?;
        if batch.is_empty() {
            return Ok(());
        }
        let mut rest = &batch[..];
        while let [first, others @ ..] = rest {
            let more: Vec<_> = others.iter().take(BATCH - 1).map(|line| to_base64(line)).collect();
            let answer = publish_when_free(
                agent,
                &fields.clone().with("data", to_base64(first)).with("more", more),
                timeout,
            )?;
            let count = answer.get("count").filter(|count| (1..=rest.len()).contains(count));
            let published;
            (published, rest) = rest.split_at(count.ok_or_else(|| agent.not_an_agent())?);
            progress.pool = answer.get("pool");
            progress.lines += published.len();
            progress.bytes += published.iter().map(Vec::len).sum::<usize>();
        }
    }
}

fn publish_when_free(agent: &Agent, fields: &Object, timeout: Duration) -> Result<Object> {
    let (begun, mut left) = (Instant::now(), timeout);
    loop {
        let result = publish(agent, fields, left);
        left = timeout.saturating_sub(begun.elapsed() + RETRY);
        if left.is_zero() || !result.as_ref().is_err_and(|failure| failure.cause == Cause::Busy) {
            return result;
        }
        sleep(RETRY);
    }
}

fn publish(agent: &Agent, fields: &Object, timeout: Duration) -> Result<Object> {
    agent.slow_command("publish", &fields.clone().with("timeout", timeout.as_secs_f64()), timeout)
}

/// Fails if the agent is too old, denies access, or lacks the pool. Without a subject, nothing is published.
fn check_access(agent: &Agent, of: &OfPool) -> Result<()> {
    match agent.command("publish", &of.fields()) {
        Err(failure) if !matches!(failure.cause, Cause::Busy | Cause::NoSubject) => Err(failure),
        _ => Ok(()),
    }
}
