//! Hides encryption keys that have slipped into other settings, before a message quotes those.

pub(crate) fn is_base64(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '+' | '/')
}

/// Replaces each word that is a key of 16, 24 or 32 bytes in base64.
pub(crate) fn hide_keys(text: &str) -> String {
    let mut shown = String::new();
    for piece in text.split_inclusive(|it| !is_base64(it)) {
        let (word, end) = piece.split_at(piece.find(|it| !is_base64(it)).unwrap_or(piece.len()));
        let is_key = match word.len() {
            22 | 43 => end == "=",
            // This size has no padding. Paths and host names have few capitals, and a key has 13 on average.
            32 => word.bytes().filter(u8::is_ascii_uppercase).count() >= 4,
            _ => false,
        };
        shown.extend([if is_key { "<an encryption key>" } else { word }, end]);
    }
    shown
}
