//! The text form of values. The setters of all languages and the agent use these functions, so that a text means the
//! same everywhere. Words and units may be in any case, and white space around a value is ignored.

use std::fmt;
use std::time::Duration;

/// In nanoseconds: the units of Go's `time.ParseDuration`, and `min`.
const TIME_UNITS: [(&str, f64); 9] = [
    ("ns", 1.0),
    ("us", 1e3),
    ("\u{b5}s", 1e3),
    ("\u{3bc}s", 1e3),
    ("ms", 1e6),
    ("s", 1e9),
    ("m", 60e9),
    ("min", 60e9),
    ("h", 3600e9),
];

/// In bytes. `MB` is refused, because people use it for two different sizes.
const SIZE_UNITS: [(&str, u64); 3] = [("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];

/// Removes the white space and the byte order mark that come with text from files.
#[doc(hidden)]
pub fn trim(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}')
}

/// A word from a fixed list, such as a preset, in the spelling of that list.
#[doc(hidden)]
pub fn word(text: &str) -> String {
    trim(text).to_ascii_lowercase()
}

/// The number, and the factor of its unit if the text ends with one of `units`.
fn split_unit<'a, T: Copy>(text: &'a str, units: &[(&str, T)]) -> (&'a str, Option<T>) {
    let text = trim(text);
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = &text[number.len()..];
    // `M` may mean months.
    match units.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit) && unit != "M") {
        Some((_, factor)) => (number.trim_end(), Some(*factor)),
        None => (text, None),
    }
}

/// Reads a flag.
pub fn parse_flag(text: &str) -> Result<bool, String> {
    match word(text).as_str() {
        "true" | "1" | "on" | "yes" => Ok(true),
        "false" | "0" | "off" | "no" => Ok(false),
        _ => Err("must be true or false".to_owned()),
    }
}

/// Reads a whole number between `min` and `max`.
pub fn parse_count<N: TryFrom<u64>>(text: &str, min: u64, max: u64) -> Result<N, String> {
    parse_amount(text, "", min, max)
}

/// Reads a whole number of a key's `unit`. Bytes may also be a size such as `64MiB`.
#[doc(hidden)]
pub fn parse_amount<N: TryFrom<u64>>(text: &str, unit: &str, min: u64, max: u64) -> Result<N, String> {
    let is_size = unit == "bytes";
    let (number, factor) = split_unit(text, if is_size { &SIZE_UNITS } else { &[] });
    let rule = || format!("must be a whole number from {min} to {max}");
    let Ok(number) = number.parse::<u64>() else {
        return Err(rule() + if is_size { ", or a size such as 512KiB, 64MiB" } else { "" });
    };
    let amount = number.checked_mul(factor.unwrap_or(1)).filter(|amount| (min..=max).contains(amount));
    amount.and_then(|amount| N::try_from(amount).ok()).ok_or_else(rule)
}

/// Reads the seconds of a duration such as `200ms`, `1.5 h` or `1m30s`. A plain number is seconds, as in the agent. The
/// caller checks the range.
#[doc(hidden)]
pub fn parse_seconds(text: &str) -> Option<f64> {
    parse_number(trim(text)).or_else(|| Some(parse_nanos(text)? / 1e9))
}

pub(super) fn parse_number(text: &str) -> Option<f64> {
    // Digits may be grouped as in TOML: 10_000.
    text.replace('_', "").parse().ok()
}

/// Reads a number with a unit, or several of them with one sign for all, as Go does.
fn parse_nanos(text: &str) -> Option<f64> {
    let text = trim(text);
    let part = |text| {
        let (number, factor) = split_unit(text, &TIME_UNITS);
        Some(factor? * parse_number(number)?)
    };
    if let Some(nanos) = part(text) {
        return Some(nanos);
    }
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    let (mut rest, mut nanos) = (text.strip_prefix(['-', '+']).unwrap_or(text), 0.0);
    loop {
        let unit =
            rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || matches!(letter, '.' | '_'));
        let next = unit.trim_start().trim_start_matches(char::is_alphabetic).trim_start();
        nanos += part(&rest[..rest.len() - next.len()])?;
        if next.is_empty() {
            return Some(sign * nanos);
        }
        rest = next;
    }
}

/// Reads a duration such as `200ms`, `1.5s`, `2min` or `1h30m`, rounded to milliseconds. A whole number without a unit
/// is milliseconds.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    if let Ok(millis) = trim(text).parse() {
        return Ok(Duration::from_millis(millis));
    }
    let nanos = parse_nanos(text).filter(|nanos| *nanos >= 0.0);
    let rule = "must be 0 or more, and a duration such as 200ms, 5s, 2min";
    let millis = nanos.ok_or(rule)? / 1e6;
    if millis > 0.0 && millis < 1.0 {
        // It must not be rounded to 0, which turns an interval off.
        return Err("must be at least 1 ms, or 0".to_owned());
    }
    Ok(Duration::from_millis(millis.round_ties_even() as u64))
}

/// Writes a duration in milliseconds, with a fraction if necessary.
pub fn write_duration(duration: Duration) -> String {
    let millis = duration.as_millis();
    match duration.subsec_nanos() % 1_000_000 {
        0 => millis.to_string(),
        nanos => format!("{millis}.{nanos:06}").trim_end_matches('0').to_owned(),
    }
}

/// Reads a list separated by commas, each part with `parse`.
pub fn parse_list<T>(text: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
    text.split([',', '\n']).map(trim).filter(|part| !part.is_empty()).map(parse).collect()
}

/// Writes a list as `parse_list` reads it.
pub fn write_list<T: fmt::Display>(items: &[T]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}
