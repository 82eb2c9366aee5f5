//! The text of a key file: one key per line in base64, the primary key first. `#` begins a comment.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use zeroize::Zeroizing;

use crate::wire::keyring::{Key, Keyring};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Characters that editors and web pages leave in copied text. The first is the byte order mark.
const INVISIBLE: [char; 3] = ['\u{feff}', '\u{200b}', '\u{2060}'];

const ADVICE: &str = "create a key with `gossip keys generate` or `openssl rand -base64 32`";

/// The lines of a key file.
#[derive(Default)]
pub(super) struct KeyText(Vec<Line>);

struct Line {
    /// A comment may be in any code page.
    bytes: Zeroizing<Vec<u8>>,
    key: Option<Key>,
}

impl KeyText {
    /// Parses a file that has at least one key. An error never contains a key.
    pub(super) fn parse(data: &[u8]) -> Result<Self, String> {
        let text = with_plain_separators(&to_utf8(data));
        let mut lines = Vec::new();
        for (index, line) in lines_of(&text).enumerate() {
            let key = key_in(line).map_err(|flaw| format!("line {} {flaw}; {ADVICE}", index + 1))?;
            lines.push(Line { bytes: line.to_vec().into(), key });
        }
        if lines.iter().all(|line| line.key.is_none()) {
            return Err(format!("it contains no key; {ADVICE}"));
        }
        Ok(Self(lines))
    }

    pub(super) fn keyring(&self) -> Keyring {
        let mut keyring = Keyring::default();
        self.0.iter().filter_map(|line| line.key.clone()).for_each(|key| keyring.add(key));
        keyring
    }

    /// The file with other keys. It keeps the lines without a key, and the comments of the keys that remain.
    pub(super) fn with_keys(&self, keyring: &Keyring) -> Zeroizing<Vec<u8>> {
        let (head, rest) = self.0.split_at(self.0.iter().take_while(|line| line.key.is_none()).count());
        let line_of = |key: &Key| match rest.iter().find(|line| line.key.as_ref() == Some(key)) {
            Some(line) => line.bytes.clone(),
            None => BASE64.encode(key.as_bytes()).into_bytes().into(),
        };
        let mut lines: Vec<_> = head.iter().map(|line| line.bytes.clone()).collect();
        lines.extend(keyring.keys().iter().map(line_of));
        lines.extend(rest.iter().filter(|line| line.key.is_none()).map(|line| line.bytes.clone()));
        lines.iter().flat_map(|line| [&line[..], b"\n"]).collect::<Vec<_>>().concat().into()
    }
}

/// Replaces the rare characters that end a line or count as a space, which released agents have accepted. A zero byte is
/// replaced too, because it could make the saved file look like UTF-16.
fn with_plain_separators(text: &[u8]) -> Zeroizing<Vec<u8>> {
    let mut plain = Zeroizing::new(Vec::with_capacity(text.len()));
    for chunk in text.utf8_chunks() {
        for character in chunk.valid().chars() {
            let character = match character {
                '\x0b' | '\x0c' | '\x1c'..='\x1e' | '\u{85}' | '\u{2028}' | '\u{2029}' => '\n',
                '\x1f' => ' ',
                '\0' => '?',
                other => other,
            };
            plain.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        }
        plain.extend_from_slice(chunk.invalid());
    }
    plain
}

/// Splits at LF, CRLF and CR.
fn lines_of(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let lines = text.strip_suffix(b"\n").unwrap_or(text).split(|byte| *byte == b'\n');
    lines.flat_map(|line| line.strip_suffix(b"\r").unwrap_or(line).split(|byte| *byte == b'\r'))
}

fn key_in(line: &[u8]) -> Result<Option<Key>, String> {
    let before_comment = line.split(|byte| *byte == b'#').next().unwrap_or_default();
    let visible = Zeroizing::new(String::from_utf8_lossy(before_comment).replace(INVISIBLE, ""));
    let text = visible.trim();
    let unquoted = ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    let text = unquoted.unwrap_or(text).trim();
    if text.is_empty() {
        return Ok(None);
    }
    let from_url_safe = |byte| match byte {
        b'-' => b'+',
        b'_' => b'/',
        other => other,
    };
    let standard: Zeroizing<Vec<u8>> =
        Zeroizing::new(text.trim_end_matches('=').bytes().map(from_url_safe).collect());
    let decoded = BASE64.decode(&*standard);
    let bytes = Zeroizing::new(decoded.map_err(|_| "is not base64")?);
    Key::new(&bytes).map(Some).map_err(|_| format!("is a key of {} bytes, must be 16, 24 or 32", bytes.len()))
}

/// Converts UTF-16 and UTF-32, and removes a byte order mark. Without a mark, the zero bytes show the encoding.
fn to_utf8(data: &[u8]) -> Zeroizing<Vec<u8>> {
    let utf16 = |unit: fn([u8; 2]) -> u16| -> String {
        let characters = char::decode_utf16(data.as_chunks().0.iter().copied().map(unit));
        characters.map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
    };
    let utf32 = |unit: fn([u8; 4]) -> u32| -> String {
        let characters = data.as_chunks().0.iter().copied().map(unit).map(char::from_u32);
        characters.map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
    };
    let is_utf32 = |unit: fn([u8; 4]) -> u32| {
        let mut units = data.as_chunks().0.iter().copied().map(unit).peekable();
        units.peek() == Some(&0xfeff) || units.all(|unit| char::from_u32(unit).is_some())
    };
    let text = Zeroizing::new(match data {
        [_, _, 0, 0, ..] if is_utf32(u32::from_le_bytes) => utf32(u32::from_le_bytes).into_bytes(),
        [0, 0, ..] if is_utf32(u32::from_be_bytes) => utf32(u32::from_be_bytes).into_bytes(),
        [0xff, 0xfe, ..] | [_, 0, ..] => utf16(u16::from_le_bytes).into_bytes(),
        [0xfe, 0xff, ..] | [0, ..] => utf16(u16::from_be_bytes).into_bytes(),
        _ => data.to_vec(),
    });
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text).to_vec().into()
}
