//! Log levels and records.

use std::fmt::{self, Write};
use std::str::FromStr;
use std::time::SystemTime;

use tracing::field::{Field, Visit};
use tracing::{Event, Level};

use crate::base::config_error::ConfigError;
use crate::base::ids::PoolId;
use crate::base::printable::is_unfit;
use crate::base::settings::word;

/// How much is logged; each level includes those before it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LogLevel {
    /// Nothing.
    Off,
    /// A bug has stopped a pool, or a C callback has failed.
    Error,
    /// An operator should act; the field `hint` says how. Each warning appears at most once a minute.
    Warn,
    /// Starts, joins, leaves, key changes and shutdowns.
    #[default]
    Info,
    /// Each event: a member joined, a message was refused.
    Debug,
    /// Each packet.
    Trace,
}

impl LogLevel {
    /// Every level, from nothing to everything.
    pub const ALL: [Self; 6] = [Self::Off, Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace];

    /// The name of the level, as [`FromStr`] reads it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Trace => "trace",
        }
    }
}

impl fmt::Display for LogLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for LogLevel {
    type Err = ConfigError;

    fn from_str(text: &str) -> Result<Self, ConfigError> {
        let rule = "must be off, error, warn, info, debug or trace";
        let word = word(text);
        let name = if word == "warning" { "warn" } else { &word };
        Self::ALL
            .into_iter()
            .find(|level| level.name() == name)
            .ok_or_else(|| ConfigError::new("log_level", format!("{text:?}"), rule))
    }
}

impl From<Level> for LogLevel {
    fn from(level: Level) -> Self {
        match level {
            Level::ERROR => Self::Error,
            Level::WARN => Self::Warn,
            Level::INFO => Self::Info,
            Level::DEBUG => Self::Debug,
            Level::TRACE => Self::Trace,
        }
    }
}

/// One line of the log. `Display` writes the level, target, message, pool and fields, but not the time.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// The level; never `Off`.
    pub level: LogLevel,
    /// The module that logged it, as a Rust path.
    pub target: &'static str,
    /// A short, constant text that says what happened.
    pub message: String,
    /// The details as `key=value`, separated by spaces. Values are quoted and escaped if they contain spaces,
    /// quotes, control characters or marks of the writing direction, so that the name of a member can neither
    /// add a line nor reorder one.
    pub fields: String,
    /// The pool that it concerns, if any.
    pub pool: Option<PoolId>,
    /// When it happened.
    pub time: SystemTime,
}

impl Record {
    /// The record of `event`, which happened in `pool` unless it says otherwise.
    pub(super) fn of(event: &Event<'_>, pool: Option<PoolId>, time: SystemTime) -> Self {
        let metadata = event.metadata();
        let mut record = Self {
            level: (*metadata.level()).into(),
            target: metadata.target(),
            message: String::new(),
            fields: String::new(),
            pool,
            time,
        };
        event.record(&mut record);
        record
    }

    /// Passes the record to the program's `log` logger.
    pub(super) fn pass_to_logger(&self) {
        let level = match self.level {
            LogLevel::Off | LogLevel::Error => log::Level::Error,
            LogLevel::Warn => log::Level::Warn,
            LogLevel::Info => log::Level::Info,
            LogLevel::Debug => log::Level::Debug,
            LogLevel::Trace => log::Level::Trace,
        };
        log::log!(target: self.target, level, "{}", fmt::from_fn(|f| self.write_text(f)));
    }

    /// Writes the message, pool and fields.
    fn write_text(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if let Some(pool) = self.pool {
            write!(f, " pool={pool}")?;
        }
        if !self.fields.is_empty() {
            write!(f, " {}", self.fields)?;
        }
        Ok(())
    }

    fn add(&mut self, name: &str, value: &str) {
        match name {
            "message" => value.clone_into(&mut self.message),
            "pool" if value.parse::<u8>().is_ok() => self.pool = value.parse().ok().map(PoolId),
            _ => {
                let separator = if self.fields.is_empty() { "" } else { " " };
                let plain = |letter: char| !letter.is_whitespace() && !is_unfit(letter) && letter != '"';
                // Writing to a string cannot fail.
                let _ = if !value.is_empty() && value.chars().all(plain) {
                    write!(self.fields, "{separator}{name}={value}")
                } else {
                    write!(self.fields, "{separator}{name}={value:?}")
                };
            }
        }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:5} {}: ", self.level, self.target)?;
        self.write_text(f)
    }
}

/// Converts fields to text, without quoting strings twice.
impl Visit for Record {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.add(field.name(), &format!("{value:?}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_one_line_whatever_a_name_contains() {
        let mut record = Record {
            level: LogLevel::Warn,
            target: "gossip_core::pool",
            message: "refused".to_owned(),
            fields: String::new(),
            pool: Some(PoolId(7)),
            time: SystemTime::UNIX_EPOCH,
        };

        let fields = [
            ("from", "10.0.0.1:7"),
            ("name", "a\nERROR \"b\""),
            ("empty", ""),
            ("turned", "a\u{202e}b\u{200f}"),
        ];
        for (name, value) in fields {
            record.add(name, value);
        }

        let expected = r#"warn  gossip_core::pool: refused pool=7 from=10.0.0.1:7 name="a\nERROR \"b\"" empty="" turned="a\u{202e}b\u{200f}""#;
        assert_eq!(record.to_string(), expected);
    }

    #[test]
    fn levels_are_read_as_they_are_written_and_ordered() {
        for level in LogLevel::ALL {
            assert_eq!(level.to_string().parse::<LogLevel>().unwrap(), level);
        }
        assert!(LogLevel::ALL.is_sorted());
        assert_eq!(
            "loud".parse::<LogLevel>().unwrap_err().to_string(),
            "log_level is \"loud\", must be off, error, warn, info, debug or trace"
        );
    }
}
