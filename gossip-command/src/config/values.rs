//! Values from text. The core parses them, so they mean the same as in C, except that a plain duration is seconds.

use std::time::Duration;

use clap::ValueEnum;
use gossip_core::LogLevel;
use gossip_core::config_keys::{Kind, parse_amount, parse_flag, parse_seconds, trim, word};
use indexmap::IndexMap;
use unicode_general_category::{GeneralCategory, get_general_category};

use super::names::Setting;
use crate::base::failure::{Failure, Result};
use crate::base::text::{listed, quoted};

/// Settings by name, each in the text form of the core.
pub(super) type Values = IndexMap<&'static str, String>;

/// In the order of the core's levels.
pub(crate) const LOG_LEVELS: [&str; 6] = ["off", "error", "warning", "info", "debug", "trace"];

/// Checks the form of a value, so that the error can name its `source`. The core checks its range later.
pub(super) fn core_text(setting: Setting, text: &str, source: &str) -> Result<String> {
    let (value, expected) = match setting.kind {
        Kind::Flag => (parse_flag(text).ok().map(|flag| flag.to_string()), "true or false"),
        Kind::Count => (
            parse_amount::<u64>(text, setting.unit, 0, u64::MAX).ok().map(|count| count.to_string()),
            if setting.unit == "bytes" { "bytes, or a size such as 512KiB, 64MiB" } else { "a number" },
        ),
        Kind::Duration => (
            seconds_in(text).filter(|seconds| seconds.abs() < 1e30).map(|seconds| format!("{seconds}s")),
            "seconds, or a duration such as 200ms, 5s, 2min",
        ),
        // The core reads a list of separators as empty, and an empty `cidrs_allowed` allows every network.
        Kind::List if text.split(',').any(|item| trim(item).is_empty()) => {
            return Err(blank(setting.name, source));
        }
        // The host name would take its place, which hides a variable of a template that wasn't set.
        Kind::Text if setting.name == "name" && trim(text).is_empty() => {
            return Err(blank(setting.name, source));
        }
        Kind::List | Kind::Text => return Ok(text.to_owned()),
    };
    let name = setting.name;
    value.ok_or_else(|| {
        Failure::usage(format!("{name} of {source} is {}, must be {expected}", quoted(text.trim())))
    })
}

pub(super) fn blank(name: &str, source: &str) -> Failure {
    Failure::usage(format!("{name} of {source} is blank; give it a value, or leave it out"))
}

/// The seconds of a duration such as `90` or `1m30s`, in the digits of any script.
pub(crate) fn seconds_in(text: &str) -> Option<f64> {
    parse_seconds(&text.chars().map(as_ascii_digit).collect::<String>())
}

/// A Japanese keyboard, for example, types wide digits. Unicode keeps the digits of each script in runs of ten, so the
/// number of digits directly before a character, modulo 10, is its value.
fn as_ascii_digit(character: char) -> char {
    let is_digit =
        |code| char::from_u32(code).map(get_general_category) == Some(GeneralCategory::DecimalNumber);
    let run = (0..=u32::from(character)).rev().take_while(|code| is_digit(*code)).count();
    run.checked_sub(1).map_or(character, |before| char::from(b"0123456789"[before % 10]))
}

/// The duration, more than 0, of an option such as `--ttl 5min`.
pub(crate) fn duration(text: &str, source: &str) -> Result<Duration> {
    match seconds_in(text) {
        Some(seconds) if (1e-9..1e15).contains(&seconds) => Ok(Duration::from_secs_f64(seconds)),
        _ => Err(Failure::usage(format!(
            "{source} is {}, must be more than 0: seconds, or a duration such as 90s, 5min, 2h",
            quoted(text)
        ))),
    }
}

pub(super) fn port(text: &str, source: &str) -> Result<u16> {
    parse_amount(text, "", 1, u16::MAX.into())
        .map_err(|_| Failure::usage(format!("{source} is {}, must be a port from 1 to 65535", quoted(text))))
}

pub(super) fn log_level(text: &str) -> Result<LogLevel> {
    text.parse().map_err(|_| none_of("log_level", text, LOG_LEVELS))
}

/// One of a fixed list of words, in any case.
pub(super) fn choice<T: ValueEnum>(name: &str, text: &str) -> Result<T> {
    let choices = T::value_variants().iter().filter_map(T::to_possible_value);
    T::from_str(&word(text), false)
        .map_err(|_| none_of(name, text, choices.map(|it| it.get_name().to_owned())))
}

pub(super) fn none_of(
    name: &str,
    text: &str,
    choices: impl IntoIterator<Item = impl std::fmt::Display>,
) -> Failure {
    Failure::usage(format!("{name} is {}, must be one of {}", quoted(word(text)), listed(choices)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_many_spellings() {
        for text in ["90", "90.0", "9e1", "+90", "90 s", "90S", "1.5min", "1m30s", "90_000ms", "９０s", "𝟿𝟶"]
        {
            assert_eq!(seconds_in(text), Some(90.0), "{text}");
        }
    }
}
