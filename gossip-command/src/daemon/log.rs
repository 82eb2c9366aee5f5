//! The library's log as events, and the events as the agent's output.

use std::sync::Arc;

use gossip_core::{Gossip, LogLevel, Record};

use crate::base::failure::Result;
use crate::base::json::Object;
use crate::config::values::LOG_LEVELS;
use crate::output::event_log::EventLog;
use crate::routes::shared::Link;
use crate::state::bus::{Bus, Notes};

pub(super) fn forward_records(node: &Gossip, level: LogLevel, notes: Notes) -> Result<()> {
    let name = node.node_name().clone();
    let sink = move |record: &Record| {
        let logger = match (record.pool, record.target.split("::").nth(1)) {
            (Some(pool), _) => format!("gossip.pool.{pool}"),
            (None, Some(part)) => format!("gossip.{part}"),
            (None, None) => "gossip".to_owned(),
        };
        let text = format!("{name}: {} {}", record.message, record.fields);
        let fields = Object::new().with("level", LOG_LEVELS[record.level as usize]).with("logger", logger);
        notes.offer(fields.with("text", text.trim_end()));
    };
    Ok(node.set_log(level, Some(Arc::new(sink)))?)
}

/// `secret_link` replaces the dashboard's URL in the output, but not in the events that clients get.
pub(super) fn print_events(bus: &Bus, output: EventLog, level: LogLevel, secret_link: Option<Link>) {
    bus.listen(move |event| {
        // The levels `off` and `error` also mute the agent's own warnings and notes.
        let is_muted = level < LogLevel::Warn
            && event.get("event") == Some("log")
            && event.get("level") != Some(LOG_LEVELS[level as usize]);
        match &secret_link {
            _ if is_muted => {}
            Some(link) if event.has("dashboard") => {
                output.put(Arc::new(Object::clone(event).with("dashboard", link.with_token())));
            }
            _ => output.put(Arc::clone(event)),
        }
    });
}
