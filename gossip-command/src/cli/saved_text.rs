//! A file of JSON objects. It is read piece by piece, so that a wrong file is refused at once however long it is.

use std::collections::HashSet;

use crate::base::failure::{Failure, Result};
use crate::base::json::Object;
use crate::config::encoding::{Decoder, Encoding, with_line_feeds};

const EXAMPLE: &str = r#"{"key": "flags/dark", "text": "on"}"#;
/// Bytes of one entry: the longest value as text with every byte escaped, and the other fields.
const ENTRY_MAX: usize = if cfg!(test) { 400 } else { 8 << 20 };
/// The tests need many pieces, and those that end in the middle of a character.
const PIECE: usize = if cfg!(test) { 7 } else { 4 << 20 };

/// Why a file is refused.
pub(super) enum Flaw {
    /// It concerns the current line.
    Invalid(String),
    Unreadable(Failure),
}

impl Flaw {
    pub(super) fn invalid(reason: impl Into<String>) -> Self {
        Self::Invalid(reason.into())
    }

    /// A reason with which an example helps.
    pub(super) fn malformed(reason: impl std::fmt::Display) -> Self {
        Self::Invalid(format!("{reason}; a valid line is {EXAMPLE}"))
    }
}

pub(super) struct Objects<R> {
    read: R,
    decoder: Option<Decoder>,
    text: String,
    /// Where the current object begins, and its length.
    at: usize,
    length: usize,
    /// The line of the current object, or of the error.
    pub(super) line: usize,
    has_ended: bool,
    /// A piece has ended with a carriage return, whose line feed may be in the next one.
    holds_return: bool,
}

impl<R: FnMut(usize) -> Result<Vec<u8>>> Objects<R> {
    /// `read` returns fewer bytes than requested only at the end.
    pub(super) fn new(read: R) -> Self {
        Self {
            read,
            decoder: None,
            text: String::new(),
            at: 0,
            length: 0,
            line: 1,
            has_ended: false,
            holds_return: false,
        }
    }

    pub(super) fn next(&mut self) -> Result<Option<Object>, Flaw> {
        let length = std::mem::take(&mut self.length);
        self.advance(length);
        self.find_next()?;
        let rest = &self.text[self.at..];
        match rest.chars().next() {
            None => return Ok(None),
            Some('{') => {}
            Some('[') => {
                return Err(Flaw::malformed(
                    "this is a list; write one object per line, for example with: jq -c '.[]'",
                ));
            }
            Some(_) => return Err(Flaw::malformed("this is not a JSON object")),
        }
        let mut parser = serde_json::Deserializer::from_str(rest).into_iter::<Object>();
        let object = match parser.next().transpose() {
            Ok(object) => object.unwrap_or_default(),
            Err(error) => return Err(self.syntax_error(&error)),
        };
        self.length = parser.byte_offset();
        let mut names = HashSet::new();
        if !object.fields().all(|(name, _)| names.insert(name)) {
            return Err(Flaw::malformed("a field is repeated"));
        }
        Ok(Some(object))
    }

    fn syntax_error(&mut self, error: &serde_json::Error) -> Flaw {
        let rest = self.text[self.at..].trim_end();
        let last_line = rest.matches('\n').count() + 1;
        // The parser counts a line feed in a string as a part of the next line.
        let line = if error.column() == 0 { error.line().saturating_sub(1) } else { error.line() }
            .clamp(1, last_line);
        if line == last_line && !self.has_ended {
            return Flaw::invalid(format!("the entry is longer than {ENTRY_MAX} bytes"));
        }
        if line == last_line && !rest.ends_with('}') {
            return Flaw::malformed("the file ends in the middle of an entry");
        }
        let place = if line == 1 {
            String::new()
        } else {
            format!(", in the entry that begins in line {}", self.line)
        };
        self.line += line - 1;
        let words =
            error.to_string().replace(&format!(" at line {} column {}", error.line(), error.column()), "");
        Flaw::malformed(format_args!("invalid JSON{place}: {words}"))
    }

    /// Moves to the next object, and reads far enough that it is complete.
    fn find_next(&mut self) -> Result<(), Flaw> {
        loop {
            // Files that were joined have a byte order mark in the middle.
            let rest = &self.text[self.at..];
            self.advance(rest.len() - rest.trim_start_matches([' ', '\t', '\n', '\u{feff}']).len());
            if self.has_ended || self.text.len() - self.at >= ENTRY_MAX {
                return Ok(());
            }
            self.read_more()?;
        }
    }

    fn advance(&mut self, bytes: usize) {
        self.line += self.text[self.at..self.at + bytes].matches('\n').count();
        self.at += bytes;
    }

    fn read_more(&mut self) -> Result<(), Flaw> {
        let mut data = &(self.read)(PIECE).map_err(Flaw::Unreadable)?[..];
        self.has_ended = data.len() < PIECE;
        let decoder = self.decoder.get_or_insert_with(|| {
            let (encoding, mark) = Encoding::of(data);
            data = &data[mark..];
            Decoder::new(encoding)
        });
        let mut more = if self.holds_return { "\r" } else { "" }.to_owned();
        let (decoded, encoding) = (decoder.decode(data, self.has_ended, &mut more), decoder.encoding);
        self.holds_return = decoded.is_ok() && !self.has_ended && more.ends_with('\r');
        self.text.drain(..std::mem::take(&mut self.at));
        self.text += &with_line_feeds(&more[..more.len() - usize::from(self.holds_return)]);
        decoded.map_err(|_| {
            self.advance(self.text.len());
            Flaw::invalid(format!("this is not {encoding}; save the file as UTF-8"))
        })
    }
}
