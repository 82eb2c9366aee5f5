//! `gossip subscribe`

use std::io;

use indexmap::IndexMap;
use serde::Deserialize;

use super::arguments::Subscribe;
use super::client::{Agent, QUIET};
use super::joining::Purpose;
use super::payload::{in_quotes, subject_of};
use crate::api::JSON_LINES;
use crate::base::failure::{DONE, Failure, Result, reason};
use crate::base::json::to_text;
use crate::base::text::{Text, escaped, from_base64};
use crate::base::time::local_clock;
use crate::output::characters::clean;
use crate::output::stdout::Stdout;
use crate::output::terminal::{Style, note};

const LOST: &str =
    "publications lost: this reader was too slow, or a publisher failed or could not reach the agent";

#[derive(Deserialize)]
struct Event {
    time: String,
    event: String,
    pool: u8,
    #[serde(default)]
    subject: String,
    #[serde(default)]
    sender: Text,
    #[serde(default)]
    headers: IndexMap<String, String>,
    #[serde(default)]
    size: usize,
    #[serde(default)]
    data_base64: String,
}

/// The latest time and its local form. The events that the agent takes together have the same time.
#[derive(Default)]
struct Clock(String, String);

/// Follows a subscription until Ctrl-C, or until the output is closed. It fails when the agent exits.
pub(super) fn run(options: &Subscribe, out: &mut Stdout) -> Result<u8> {
    let (subject, of) = (subject_of(&options.subject, options.prefix)?, &options.common.of);
    let fields = of.fields().with("subject", subject).with("prefix", options.prefix);
    options.common.plan(Purpose::Listen).run(out, |agent, out| {
        let (mut body, mut clock) =
            (agent.post("subscribe", &fields, Some(JSON_LINES), QUIET)?, Clock::default());
        loop {
            let line = body.read_line().map_err(|error| lost(agent, &error))?.trim_ascii_end();
            if line.is_empty() {
                // A write would show that the reader has gone only at the next publication.
                if out.has_hung_up() {
                    return Ok(DONE);
                }
            } else {
                let event: Event = agent.parse(line)?;
                if event.event == "subscribed" {
                    let kind = if options.prefix { "the prefix " } else { "" };
                    note(&format!("subscribed to {kind}{} in pool {}", in_quotes(subject), event.pool));
                } else if of.json {
                    print_json(line, &event, out);
                } else {
                    print_text(&event, &mut clock, out);
                }
            }
            if !body.has_line() {
                out.flush()?;
            }
            if out.is_closed() {
                return Ok(DONE);
            }
        }
    })
}

fn lost(agent: &Agent, error: &io::Error) -> Failure {
    agent.lost(&match error.kind() {
        io::ErrorKind::TimedOut => format!("the agent has sent nothing for {} s", QUIET.as_secs()),
        io::ErrorKind::UnexpectedEof => "the agent has closed it".to_owned(),
        _ => reason(error),
    })
}

fn print_json(line: &[u8], event: &Event, out: &mut Stdout) {
    match line.strip_suffix(b"}").filter(|_| event.event == "publication") {
        Some(fields) => {
            out.bytes(&[fields, b",\"text\":", to_text(&text_of(event)).as_bytes(), b"}\n"].concat())
        }
        None => out.bytes(&[line, b"\n"].concat()),
    }
}

fn print_text(event: &Event, clock: &mut Clock, out: &mut Stdout) {
    if clock.0 != event.time {
        *clock = Clock(event.time.clone(), local_clock(&event.time, !out.is_terminal));
    }
    match event.event.as_str() {
        "publication" => out.line(format!("{} > {}", clock.1, describe(event))),
        "publications_lost" => out.line(Style::Bad.paint(&format!("{} ! {LOST}", clock.1), out.has_colour)),
        _ => {}
    }
}

/// The headers come before the size, so that data cannot pass for a header.
fn describe(publication: &Event) -> String {
    let mut text = in_quotes(&publication.subject);
    text.extend(
        publication.headers.iter().map(|(name, value)| format!(" {}={}", clean(name), in_quotes(value))),
    );
    text += &format!("  {} bytes from {}", publication.size, clean(&publication.sender.to_string()));
    if publication.size > 0 {
        text += "  ";
        text += &clean(&text_of(publication));
    }
    text
}

fn text_of(publication: &Event) -> String {
    escaped(&from_base64(&publication.data_base64).unwrap_or_default())
}
