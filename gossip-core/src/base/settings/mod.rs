//! The settings: one row for each. Checks, string setters and the tables of the manual use them.

mod values;
mod warnings;

use std::fmt;
use std::time::Duration;

use crate::base::config_error::{ConfigError, Problems};
pub use crate::base::settings::values::{
    parse_amount, parse_count, parse_duration, parse_flag, parse_list, parse_seconds, trim, word,
    write_duration, write_list,
};
#[doc(hidden)]
pub use crate::base::settings::warnings::Warnings;

/// The type of a value, and its text form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `true` or `false` (also `1`, `0`, `on`, `off`, `yes`, `no`).
    Flag,
    /// A whole number. Bytes may have a unit: `512KiB`, `64MiB`, `1GiB`.
    Count,
    /// A duration such as `200ms`, `5s`, `2min` or `1h30m`, or a whole number of milliseconds if the name ends in `_ms`.
    Duration,
    /// Literal text.
    Text,
    /// Several values separated by commas.
    List,
}

impl Kind {
    /// Its name, in lower case.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Flag => "flag",
            Self::Count => "count",
            Self::Duration => "duration",
            Self::Text => "text",
            Self::List => "list",
        }
    }
}

/// Which values a key allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Range {
    /// `true` and `false`.
    Either,
    /// The whole numbers from the first to the second.
    Count(u64, u64),
    /// From one millisecond to this maximum.
    Span(Duration),
    /// Like `Span`, but zero is allowed, too. The text says what zero means.
    SpanOrZero(Duration, &'static str),
    /// A description.
    Words(&'static str),
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hours = |max: &Duration| max.as_secs() / 3600;
        match self {
            Self::Either => write!(f, "true or false"),
            Self::Count(min, max) => write!(f, "{min} to {max}"),
            Self::Span(max) => write!(f, "1 ms to {} h", hours(max)),
            Self::SpanOrZero(max, zero) => write!(f, "1 ms to {} h, or 0: {zero}", hours(max)),
            Self::Words(words) => f.write_str(words),
        }
    }
}

/// One setting of a configuration `C`.
pub struct ConfigKey<C: 'static> {
    /// The field's name, as in Rust and Python.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The unit of a number, such as `bytes`; may be empty.
    pub unit: &'static str,
    /// Which values are allowed.
    pub range: Range,
    /// Its meaning, and how to choose a value.
    pub about: &'static str,
    /// The value as text, in the form that `set` reads.
    pub get: fn(&C) -> String,
    /// Parses a text into the field; the error is the rule that the text breaks.
    pub set: fn(&mut C, &str) -> Result<(), String>,
    /// The rule that the field breaks, without regard to other fields.
    pub check: fn(&C) -> Result<(), String>,
}

impl<C> ConfigKey<C> {
    /// The key's name in text form: durations carry their unit, `probe_interval_ms`.
    pub fn text_name(&self) -> String {
        match self.kind {
            Kind::Duration => format!("{}_ms", self.name),
            _ => self.name.to_owned(),
        }
    }

    /// Whether this key is a duration whose `name` doesn't give the unit.
    fn needs_unit(&self, name: &str) -> bool {
        self.kind == Kind::Duration && name == self.name
    }
}

impl<C> fmt::Debug for ConfigKey<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfigKey")
            .field("name", &self.name)
            .field("kind", &self.kind)
            .finish_non_exhaustive()
    }
}

/// Sets the key named `name` (with or without `_ms`) of `config` from its text form.
/// On an error nothing has changed.
///
/// A duration other than 0 needs a unit, in its value or in the name. An empty `map_file` logs a warning through `tracing`.
pub fn set<C: Clone>(
    keys: &'static [ConfigKey<C>],
    config: &mut C,
    name: &str,
    text: &str,
) -> Result<(), ConfigError> {
    let mut warnings = Warnings::default();
    set_quietly(keys, config, &[(name, text)], &mut warnings).inspect(|()| warnings.log())
}

/// Sets several keys; the error lists the invalid ones. The valid keys are set anyway.
pub fn set_all<C: Clone>(
    keys: &'static [ConfigKey<C>],
    config: &mut C,
    values: &[(String, String)],
) -> Result<(), ConfigError> {
    let mut warnings = Warnings::default();
    let result = set_quietly(keys, config, values, &mut warnings);
    warnings.log();
    result
}

/// Like [`set_all`], but collects the warnings for the log of a node.
#[doc(hidden)]
pub fn set_quietly<C: Clone, T: AsRef<str>>(
    keys: &'static [ConfigKey<C>],
    config: &mut C,
    values: &[(T, T)],
    warnings: &mut Warnings,
) -> Result<(), ConfigError> {
    let mut problems = Problems::default();
    for (name, text) in values {
        let (name, text) = (name.as_ref(), text.as_ref());
        match set_one(keys, config, name, text) {
            Ok(()) if name == "map_file" => warnings.note_map_file(text),
            Ok(()) => {}
            Err(error) => problems.add(error),
        }
    }
    problems.into_result()
}

fn set_one<C: Clone>(
    keys: &'static [ConfigKey<C>],
    config: &mut C,
    name: &str,
    text: &str,
) -> Result<(), ConfigError> {
    let key = find(keys, name)?;
    let mut changed = config.clone();
    demand_unit(key, name, text)
        .and_then(|()| (key.set)(&mut changed, text))
        .and_then(|()| (key.check)(&changed))
        .map_err(|rule| ConfigError::new(key.name, format!("{text:?}"), rule))?;
    *config = changed;
    Ok(())
}

/// A bare number means seconds in Python and in the agent, and milliseconds after `_ms`. So any guess would surprise someone.
fn demand_unit<C>(key: &ConfigKey<C>, name: &str, text: &str) -> Result<(), String> {
    if !key.needs_unit(name) {
        return Ok(());
    }
    let text = trim(text);
    match values::parse_number(text) {
        Some(number) if number.is_finite() && number > 0.0 => {
            Err(format!("must have a unit; write {text}s for seconds, or {text}ms for milliseconds"))
        }
        _ => Ok(()),
    }
}

/// The text form of the key named `name`, which [`set`] accepts under the same name.
pub fn get<C>(keys: &'static [ConfigKey<C>], config: &C, name: &str) -> Result<String, ConfigError> {
    let key = find(keys, name)?;
    let text = (key.get)(config);
    Ok(if key.needs_unit(name) { text + "ms" } else { text })
}

pub(crate) fn check<C>(keys: &'static [ConfigKey<C>], config: &C, problems: &mut Problems) {
    for key in keys {
        if let Err(rule) = (key.check)(config) {
            let text = (key.get)(config);
            let value = match key.kind {
                Kind::Duration => format!("{text}ms"),
                Kind::Count | Kind::Flag => text,
                Kind::Text | Kind::List if text.len() > 64 => format!("{} bytes long", text.len()),
                Kind::Text | Kind::List => format!("{text:?}"),
            };
            problems.refuse(true, key.name, value, rule);
        }
    }
}

fn find<C>(keys: &'static [ConfigKey<C>], name: &str) -> Result<&'static ConfigKey<C>, ConfigError> {
    let has_name = |key: &&ConfigKey<C>| {
        key.name == name || (key.kind == Kind::Duration && name.strip_suffix("_ms") == Some(key.name))
    };
    keys.iter().find(has_name).ok_or_else(|| ConfigError::unknown_setting(format!("{name:?}"), ""))
}

/// The row of a flag, a count with two bounds, or a duration with a limit in hours. A duration may be zero if the
/// row says what zero means.
macro_rules! row {
    (flag $field:ident, $about:literal) => {
        $crate::base::settings::ConfigKey {
            name: stringify!($field),
            kind: $crate::base::settings::Kind::Flag,
            unit: "",
            range: $crate::base::settings::Range::Either,
            about: $about,
            get: |config| config.$field.to_string(),
            set: |config, text| $crate::base::settings::parse_flag(text).map(|value| config.$field = value),
            check: |_| Ok(()),
        }
    };
    (count $field:ident, $min:literal, $max:literal, $unit:literal, $about:literal) => {
        $crate::base::settings::ConfigKey {
            name: stringify!($field),
            kind: $crate::base::settings::Kind::Count,
            unit: $unit,
            range: $crate::base::settings::Range::Count($min, $max),
            about: $about,
            get: |config| config.$field.to_string(),
            set: |config, text| {
                $crate::base::settings::parse_amount(text, $unit, $min, $max).map(|value| config.$field = value)
            },
            #[allow(trivial_numeric_casts)]
            check: |config| $crate::base::settings::check_count(config.$field as u64, $min, $max),
        }
    };
    (duration $field:ident, $hours:literal h, $about:literal) => {
        $crate::base::settings::row!(@duration $field, $crate::base::settings::Range::Span(
            std::time::Duration::from_secs($hours * 3600)), $about)
    };
    (duration $field:ident, $hours:literal h, 0: $zero:literal, $about:literal) => {
        $crate::base::settings::row!(@duration $field, $crate::base::settings::Range::SpanOrZero(
            std::time::Duration::from_secs($hours * 3600), $zero), $about)
    };
    (@duration $field:ident, $range:expr, $about:literal) => {
        $crate::base::settings::ConfigKey {
            name: stringify!($field),
            kind: $crate::base::settings::Kind::Duration,
            unit: "ms",
            range: $range,
            about: $about,
            get: |config| $crate::base::settings::write_duration(config.$field),
            set: |config, text| $crate::base::settings::parse_duration(text).map(|value| config.$field = value),
            check: |config| $crate::base::settings::check_duration(config.$field, $range),
        }
    };
}

pub(crate) use row;

/// Checks a count against its bounds.
pub fn check_count(count: u64, min: u64, max: u64) -> Result<(), String> {
    if (min..=max).contains(&count) { Ok(()) } else { Err(format!("must be from {min} to {max}")) }
}

/// Checks a duration against its range.
pub fn check_duration(duration: Duration, range: Range) -> Result<(), String> {
    let (max, may_be_zero) = match range {
        Range::Span(max) => (max, false),
        Range::SpanOrZero(max, _) => (max, true),
        Range::Either | Range::Count(..) | Range::Words(_) => return Ok(()),
    };
    let fits = (Duration::from_millis(1)..=max).contains(&duration) || may_be_zero && duration.is_zero();
    if fits { Ok(()) } else { Err(format!("must be from {range}")) }
}
