//! Parses the configuration file. Whatever damage it has, the error is one line that names the file.

use std::path::Path;

use toml::Table;

use super::encoding::with_line_feeds;
use crate::base::failure::{Failure, Result};

pub(super) fn parse_toml(text: &str, path: &Path) -> Result<Table> {
    // TOML doesn't accept CR alone as a line ending.
    let text = with_line_feeds(text);
    text.parse().map_err(|error: toml::de::Error| {
        // The whole error would quote the line, which may have a key.
        let message = error.message().trim().replace('\n', ", ");
        let place = error.span().map(|span| place_of(&text, span.start)).unwrap_or_default();
        Failure::usage(format!("configuration file {} is not valid TOML: {message}{place}", path.display()))
    })
}

fn place_of(text: &str, offset: usize) -> String {
    let before = &text[..text.floor_char_boundary(offset)];
    let start = before.rfind('\n').map_or(0, |at| at + 1);
    let (line, column) = (before.matches('\n').count() + 1, before[start..].chars().count() + 1);
    let look_alike = text[start..].chars().take_while(|it| *it != '\n').find_map(name_of_look_alike);
    let hint = look_alike.map(|name| format!("; that line has the character {name}, retype it"));
    format!(" (at line {line}, column {column}){}", hint.unwrap_or_default())
}

/// The Unicode names of the spaces, quotes and equals signs that TOML doesn't accept.
fn name_of_look_alike(character: char) -> Option<&'static str> {
    Some(match character {
        '\u{a0}' => "NO-BREAK SPACE",
        '\u{2000}' => "EN QUAD",
        '\u{2001}' => "EM QUAD",
        '\u{2002}' => "EN SPACE",
        '\u{2003}' => "EM SPACE",
        '\u{2004}' => "THREE-PER-EM SPACE",
        '\u{2005}' => "FOUR-PER-EM SPACE",
        '\u{2006}' => "SIX-PER-EM SPACE",
        '\u{2007}' => "FIGURE SPACE",
        '\u{2008}' => "PUNCTUATION SPACE",
        '\u{2009}' => "THIN SPACE",
        '\u{200a}' => "HAIR SPACE",
        '\u{200b}' => "ZERO WIDTH SPACE",
        '\u{2018}' => "LEFT SINGLE QUOTATION MARK",
        '\u{2019}' => "RIGHT SINGLE QUOTATION MARK",
        '\u{201a}' => "SINGLE LOW-9 QUOTATION MARK",
        '\u{201b}' => "SINGLE HIGH-REVERSED-9 QUOTATION MARK",
        '\u{201c}' => "LEFT DOUBLE QUOTATION MARK",
        '\u{201d}' => "RIGHT DOUBLE QUOTATION MARK",
        '\u{201e}' => "DOUBLE LOW-9 QUOTATION MARK",
        '\u{201f}' => "DOUBLE HIGH-REVERSED-9 QUOTATION MARK",
        '\u{202f}' => "NARROW NO-BREAK SPACE",
        '\u{2060}' => "WORD JOINER",
        '\u{3000}' => "IDEOGRAPHIC SPACE",
        '\u{feff}' => "ZERO WIDTH NO-BREAK SPACE",
        '\u{ff02}' => "FULLWIDTH QUOTATION MARK",
        '\u{ff1d}' => "FULLWIDTH EQUALS SIGN",
        _ => return None,
    })
}
