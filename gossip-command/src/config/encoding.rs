//! Text in UTF-8, UTF-16 or UTF-32, as editors and shells save it.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
    Utf32Le,
    Utf32Be,
}

impl Encoding {
    /// The encoding of a text that begins with these bytes, and the length of its byte order mark.
    pub(crate) fn of(start: &[u8]) -> (Self, usize) {
        match start {
            [0xef, 0xbb, 0xbf, ..] => (Self::Utf8, 3),
            // This mark begins with that of UTF-16.
            [0xff, 0xfe, 0, 0, ..] => (Self::Utf32Le, 4),
            [0, 0, 0xfe, 0xff, ..] => (Self::Utf32Be, 4),
            [0xff, 0xfe, ..] => (Self::Utf16Le, 2),
            [0xfe, 0xff, ..] => (Self::Utf16Be, 2),
            // In UTF-16 without a mark, every second byte of ASCII is zero.
            [_, 0, ..] => (Self::Utf16Le, 0),
            [0, ..] => (Self::Utf16Be, 0),
            _ => (Self::Utf8, 0),
        }
    }
}

impl fmt::Display for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Utf8 => "UTF-8",
            Self::Utf16Le => "UTF-16-LE",
            Self::Utf16Be => "UTF-16-BE",
            Self::Utf32Le => "UTF-32-LE",
            Self::Utf32Be => "UTF-32-BE",
        })
    }
}

/// The text is invalid after the part that was decoded.
#[derive(Debug)]
pub(crate) struct Damaged;

/// Decodes a text that arrives in pieces, which may end in the middle of a character.
pub(crate) struct Decoder {
    pub(crate) encoding: Encoding,
    pending: Vec<u8>,
}

impl Decoder {
    pub(crate) fn new(encoding: Encoding) -> Self {
        Self { encoding, pending: Vec::new() }
    }

    /// Appends the valid characters to `text`, up to the first damage.
    pub(crate) fn decode(&mut self, piece: &[u8], is_last: bool, text: &mut String) -> Result<(), Damaged> {
        self.pending.extend_from_slice(piece);
        let used = match self.encoding {
            Encoding::Utf8 => from_utf8(&self.pending, text),
            Encoding::Utf16Le => from_utf16(&self.pending, u16::from_le_bytes, text),
            Encoding::Utf16Be => from_utf16(&self.pending, u16::from_be_bytes, text),
            Encoding::Utf32Le => from_utf32(&self.pending, u32::from_le_bytes, text),
            Encoding::Utf32Be => from_utf32(&self.pending, u32::from_be_bytes, text),
        }?;
        self.pending.drain(..used);
        if is_last && !self.pending.is_empty() { Err(Damaged) } else { Ok(()) }
    }
}

fn from_utf8(data: &[u8], text: &mut String) -> Result<usize, Damaged> {
    let (valid, is_damaged) = match str::from_utf8(data) {
        Ok(valid) => (valid, false),
        Err(error) => {
            (data.utf8_chunks().next().map_or("", |chunk| chunk.valid()), error.error_len().is_some())
        }
    };
    text.push_str(valid);
    if is_damaged { Err(Damaged) } else { Ok(valid.len()) }
}

fn from_utf16(data: &[u8], unit: fn([u8; 2]) -> u16, text: &mut String) -> Result<usize, Damaged> {
    let mut units = data.as_chunks().0;
    if let [before @ .., last] = units
        && (0xd800..0xdc00).contains(&unit(*last))
    {
        // The second half of this pair is in the next piece.
        units = before;
    }
    for character in char::decode_utf16(units.iter().copied().map(unit)) {
        text.push(character.map_err(|_| Damaged)?);
    }
    Ok(units.len() * 2)
}

fn from_utf32(data: &[u8], unit: fn([u8; 4]) -> u32, text: &mut String) -> Result<usize, Damaged> {
    let units = data.as_chunks().0;
    for bytes in units {
        text.push(char::from_u32(unit(*bytes)).ok_or(Damaged)?);
    }
    Ok(units.len() * 4)
}

/// The text of a whole file. The error has the part before the damage.
pub(crate) fn decode(data: &[u8]) -> Result<String, String> {
    let ((encoding, mark), mut text) = (Encoding::of(data), String::new());
    match Decoder::new(encoding).decode(&data[mark..], true, &mut text) {
        Ok(()) => Ok(text),
        Err(Damaged) => Err(text),
    }
}

/// The same, with replacement characters for damage, such as a comment in another code page.
pub(crate) fn decode_lossy(data: &[u8]) -> String {
    match Encoding::of(data) {
        (Encoding::Utf8, mark) => String::from_utf8_lossy(&data[mark..]).into_owned(),
        _ => decode(data).unwrap_or_else(|valid| format!("{valid}{}", char::REPLACEMENT_CHARACTER)),
    }
}

/// The text with a line feed for each kind of line ending.
pub(crate) fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}
