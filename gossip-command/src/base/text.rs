//! Text that need not be UTF-8: the names of members, arguments and variables.

use std::ffi::{OsStr, OsString};
use std::fmt::{self, Display, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use base64::engine::general_purpose::{GeneralPurpose, PAD, STANDARD};
use base64::{Engine, alphabet};
use gossip_core::NodeName;

/// A byte that isn't UTF-8 is shown as the escape of a lone surrogate, such as `\udcff`, and JSON has that surrogate.
/// Python's `Member.name` uses the same form (PEP 383).
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Text(pub(crate) Vec<u8>);

impl Text {
    pub(crate) fn as_str(&self) -> Option<&str> {
        str::from_utf8(&self.0).ok()
    }

    pub(crate) fn as_path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.0))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn trimmed(&self) -> Self {
        self.as_str().map_or_else(|| self.0.trim_ascii().into(), |text| text.trim().into())
    }

    pub(crate) fn split(&self, separator: u8) -> impl Iterator<Item = Self> {
        self.0.split(move |byte| *byte == separator).map(Self::from)
    }

    pub(crate) fn split_once(&self, separator: u8) -> Option<(Self, Self)> {
        let at = self.0.iter().position(|byte| *byte == separator)?;
        Some((self.0[..at].into(), self.0[at + 1..].into()))
    }
}

impl Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for chunk in self.0.utf8_chunks() {
            f.write_str(chunk.valid())?;
            chunk.invalid().iter().try_for_each(|byte| write!(f, "\\udc{byte:02x}"))?;
        }
        Ok(())
    }
}

/// The parser puts it before a value that looks like an option. No argument or variable can contain it.
pub(crate) const VALUE_MARK: &str = "\0";

impl From<OsString> for Text {
    fn from(text: OsString) -> Self {
        let bytes = text.as_bytes();
        bytes.strip_prefix(VALUE_MARK.as_bytes()).unwrap_or(bytes).into()
    }
}

impl From<&[u8]> for Text {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl From<&Path> for Text {
    fn from(path: &Path) -> Self {
        path.as_os_str().as_bytes().into()
    }
}

impl From<&NodeName> for Text {
    fn from(name: &NodeName) -> Self {
        name.as_bytes().into()
    }
}

impl PartialEq<str> for Text {
    fn eq(&self, other: &str) -> bool {
        self.0 == other.as_bytes()
    }
}

/// Data as text, with `\xNN` for each byte that isn't UTF-8.
pub(crate) fn escaped(data: &[u8]) -> String {
    let mut text = String::with_capacity(data.len());
    for chunk in data.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            // Writing to a `String` can't fail.
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// A value in an error message.
pub(crate) fn quoted(value: impl Display) -> String {
    let mut text = String::new();
    for character in value.to_string().chars() {
        // The message must stay one line.
        if character.is_control() { text.extend(character.escape_default()) } else { text.push(character) }
    }
    if text.contains('\'') && !text.contains('"') { format!("\"{text}\"") } else { format!("'{text}'") }
}

/// The items, separated by commas.
pub(crate) fn listed(items: impl IntoIterator<Item = impl Display>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

pub(crate) fn to_base64(data: &[u8]) -> String {
    STANDARD.encode(data)
}

pub(crate) fn from_base64(text: impl AsRef<[u8]>) -> Option<Vec<u8>> {
    // RFC 4648, 3.5, lets a decoder ignore the unused bits of the last character.
    const LENIENT: GeneralPurpose =
        GeneralPurpose::new(&alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));
    LENIENT.decode(text).ok()
}

pub(crate) fn to_hex(data: &[u8]) -> String {
    data.iter().map(|byte| format!("{byte:02x}")).collect()
}
