//! Events as lines for people.

use std::borrow::Cow;

use clap::ValueEnum;

use super::characters::clean;
use super::terminal::Style;
use crate::base::json::Object;
use crate::base::text::Text;
use crate::base::time::local_clock;

/// Bytes of a message that an event shows.
pub(crate) const MESSAGE_PREVIEW: usize = 256;

/// When the output shows the start of each message. Messages may contain secrets, and logs are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum MessageText {
    Auto,
    Always,
    Never,
}

impl MessageText {
    /// By default, plain output that may end up in a log doesn't show it.
    pub(crate) fn is_shown(self, as_json: bool, is_terminal: bool) -> bool {
        self == Self::Always || (self == Self::Auto && (as_json || is_terminal))
    }
}

/// The event without the contents of messages. A snapshot has recent events in it.
pub(crate) fn without_text(event: &Object) -> Cow<'_, Object> {
    match event.shown("event").as_str() {
        "message" => Cow::Owned(event.clone().with("text", "")),
        "snapshot" => {
            let mut snapshot = event.clone();
            for name in ["events", "earlier"] {
                if let Some(events) = event.get::<Vec<Object>>(name) {
                    snapshot.set(name, &events.iter().map(without_text).collect::<Vec<_>>());
                }
            }
            Cow::Owned(snapshot)
        }
        _ => Cow::Borrowed(event),
    }
}

pub(crate) fn log_event(time: &str, level: &str, text: &str) -> Object {
    Object::new().with("time", time).with("event", "log").with("level", level).with("text", text)
}

pub(crate) fn render(event: &Object, has_colour: bool, is_dated: bool) -> String {
    let word = word_of(event);
    let (sign, style) = sign_of(&word);
    let pool = if event.has("pool") { format!("pool {}", event.shown("pool")) } else { String::new() };
    let time = local_clock(&event.shown("time"), is_dated);
    let line = format!("{time} {sign} {word:<12} {pool:<8} {}", facts_of(event));
    style.paint(clean(&line).trim_end(), has_colour)
}

fn is_starting(event: &Object) -> bool {
    event.get("serving") == Some(false)
}

/// Programs rely on `ready` as the first event. People read that word only once `/readyz` succeeds.
fn word_of(event: &Object) -> String {
    match event.shown("event") {
        _ if is_starting(event) => "starting".to_owned(),
        kind if kind == "serving" => "ready".to_owned(),
        kind => kind,
    }
}

fn sign_of(word: &str) -> (char, Style) {
    match word {
        "ready" => ('*', Style::Strong),
        "join" | "refuted" => ('+', Style::Good),
        "leave" => ('-', Style::Quiet),
        "fail" | "declared_dead" => ('x', Style::Bad),
        "suspect" => ('?', Style::Warn),
        "update" | "migrated" => ('~', Style::News),
        "restart" => ('~', Style::Warn),
        "conflict" | "isolated" => ('!', Style::Bad),
        "healed" => ('*', Style::Good),
        "message" => ('>', Style::News),
        "log" => ('.', Style::Quiet),
        _ => ('*', Style::Plain),
    }
}

/// Whether the event has the fields of a member.
pub(crate) fn is_about_member(kind: &str) -> bool {
    matches!(kind, "join" | "refuted" | "leave" | "fail" | "suspect" | "update" | "restart")
}

fn facts_of(event: &Object) -> String {
    let field = |name| event.shown(name);
    match field("event").as_str() {
        kind if is_about_member(kind) => {
            format!("{}  {}  {}", field("name"), field("endpoint"), field("meta"))
        }
        "conflict" => {
            let (name, endpoint, other) = (field("name"), field("endpoint"), field("other"));
            format!("{name} at {endpoint} is also claimed by {other}, which was refused")
        }
        "isolated" => "no other member is reachable; retrying; see: gossip doctor ADDRESS".to_owned(),
        "declared_dead" => {
            "other members had declared this node dead; check whether it was paused or cut off".to_owned()
        }
        "healed" => format!("members back: {}, still missing: {}", field("returned"), field("missing")),
        "migrated" => {
            // The agent writes keys to their file itself, and logs it.
            let to_do = if field("kind") == "key" { "" } else { "; write it to the configuration" };
            format!("{}: {}, requested by {}{to_do}", field("kind"), field("step"), field("by"))
        }
        "message" => message_facts(event),
        "log" => format!("{}: {}", field("level"), field("text")),
        _ => other_facts(event),
    }
}

fn message_facts(event: &Object) -> String {
    let (text, size) = (event.shown("text"), event.get::<usize>("size").unwrap_or(0));
    let more = if !text.is_empty() && size > MESSAGE_PREVIEW { "…" } else { "" };
    let sender = event.get::<Text>("sender").filter(|name| !name.is_empty());
    let sender = sender.map_or_else(|| event.shown("source"), |name| name.to_string());
    format!("{size} bytes from {sender}  {text}{more}")
}

fn other_facts(event: &Object) -> String {
    let is_shown =
        |name: &&str| !["time", "event", "pool", "serving"].contains(name) && event.has_value(name);
    let fact = |name| match event.get::<Vec<u64>>(name) {
        Some(numbers) => format!("{name} {numbers:?}"),
        None => format!("{name} {}", event.shown(name)),
    };
    let mut facts: Vec<_> = event.fields().map(|(name, _)| name).filter(is_shown).map(fact).collect();
    facts.extend(is_starting(event).then(|| "(not ready yet)".to_owned()));
    facts.join("  ")
}
