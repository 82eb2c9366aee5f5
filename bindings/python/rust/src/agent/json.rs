//! Writes JSON in the form of the agent's other output, which comes from Python's `json.dumps`.
//!
//! That form is ASCII, and a name may need a lone surrogate. serde_json can produce neither.

use std::fmt::{Display, Write};
use std::time::SystemTime;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;

use crate::convert;

/// The last second of the year 9999, as a Unix time. A writer's clock can say anything.
const LATEST: f64 = 253_402_300_799.0;

#[derive(Default)]
pub(super) struct Json(String);

impl Json {
    pub(super) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Appends punctuation and the names of fields.
    pub(super) fn raw(&mut self, json: &str) -> &mut Self {
        self.0.push_str(json);
        self
    }

    /// Appends a number or a flag.
    pub(super) fn plain(&mut self, value: impl Display) -> &mut Self {
        // Writing to a `String` can't fail.
        let _ = write!(self.0, "{value}");
        self
    }

    pub(super) fn text(&mut self, text: &str) -> &mut Self {
        self.raw("\"").escaped(text).raw("\"")
    }

    /// Appends a member's name. Bytes that aren't UTF-8 become lone surrogates, as in `Member.name` (PEP 383).
    pub(super) fn name(&mut self, name: &[u8]) -> &mut Self {
        self.raw("\"");
        for chunk in name.utf8_chunks() {
            self.escaped(chunk.valid());
            for &byte in chunk.invalid() {
                self.code_unit(0xdc00 + u16::from(byte));
            }
        }
        self.raw("\"")
    }

    pub(super) fn base64(&mut self, data: &[u8]) -> &mut Self {
        self.raw("\"");
        STANDARD.encode_string(data, &mut self.0);
        self.raw("\"")
    }

    /// Appends a time in UTC, with milliseconds.
    pub(super) fn time(&mut self, time: SystemTime) -> &mut Self {
        // Rounded to microseconds first, as Python's `datetime` does with the float in a `MapEntry`.
        let seconds = convert::unix_time(time).min(LATEST);
        let micros = (seconds.fract() * 1e6).round_ties_even();
        let time = Timestamp::from_microsecond(seconds as i64 * 1_000_000 + micros as i64);
        self.plain(format_args!("\"{:.3}\"", time.unwrap_or(Timestamp::MAX)))
    }

    fn escaped(&mut self, text: &str) -> &mut Self {
        for character in text.chars() {
            match character {
                '"' => self.0.push_str("\\\""),
                '\\' => self.0.push_str("\\\\"),
                ' '..='~' => self.0.push(character),
                '\n' => self.0.push_str("\\n"),
                '\r' => self.0.push_str("\\r"),
                '\t' => self.0.push_str("\\t"),
                '\u{8}' => self.0.push_str("\\b"),
                '\u{c}' => self.0.push_str("\\f"),
                _ => {
                    for &mut unit in character.encode_utf16(&mut [0; 2]) {
                        self.code_unit(unit);
                    }
                }
            }
        }
        self
    }

    fn code_unit(&mut self, unit: u16) {
        self.plain(format_args!("\\u{unit:04x}"));
    }
}
