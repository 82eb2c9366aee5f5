//! Which characters a terminal may get, and how wide they are. A name from the network must not move the cursor.

use std::borrow::Cow;
use std::env;
use std::ops::Range;
use std::sync::LazyLock;

use unicode_general_category::{GeneralCategory, get_general_category};
use unicode_segmentation::UnicodeSegmentation;
use unicode_width::UnicodeWidthStr;

const JOINERS: [char; 2] = ['\u{200c}', '\u{200d}'];
/// It includes the emoji that are newer than the table of categories.
const EMOJI: Range<char> = '\u{1f000}'..'\u{1fb00}';
const TAGS: Range<char> = '\u{e0020}'..'\u{e0080}';
/// The flag of a region such as Scotland is a black flag, three to six tags, and a cancel tag (Unicode TS 51, annex C).
const BLACK_FLAG: char = '\u{1f3f4}';
const CANCEL_TAG: char = '\u{e007f}';

/// The characters that the user's locale can show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repertoire {
    Unicode,
    Ascii,
}

impl Repertoire {
    /// A locale without a codeset, such as `C`, counts as UTF-8, because containers rarely set another one.
    pub(crate) fn of_locale() -> Self {
        static FOUND: LazyLock<Repertoire> = LazyLock::new(|| {
            let values = ["LC_ALL", "LC_CTYPE", "LANG"].map(|name| env::var(name).unwrap_or_default());
            let locale = values.iter().find(|value| !value.is_empty()).map_or("", String::as_str);
            match locale.split_once('.').map(|(_, codeset)| codeset.to_ascii_lowercase().replace('-', "")) {
                Some(codeset) if !codeset.starts_with("utf8") => Repertoire::Ascii,
                _ => Repertoire::Unicode,
            }
        });
        *FOUND
    }

    /// The text with escapes for the other characters.
    pub(crate) fn encode(self, text: &str) -> Cow<'_, str> {
        if self == Self::Unicode || text.is_ascii() {
            return text.into();
        }
        text.chars()
            .map(|it| if it.is_ascii() { it.to_string() } else { escape(it) })
            .collect::<String>()
            .into()
    }

    /// The text as it appears on a terminal.
    pub(crate) fn shown(self, text: &str) -> String {
        self.encode(&clean(text)).into_owned()
    }
}

pub(crate) fn is_printable(character: char) -> bool {
    use GeneralCategory::{
        Control, Format, LineSeparator, ParagraphSeparator, PrivateUse, SpaceSeparator, Unassigned,
    };
    if character.is_ascii() {
        return !character.is_ascii_control();
    }
    let is_hidden = matches!(
        get_general_category(character),
        Control | Format | LineSeparator | ParagraphSeparator | PrivateUse | SpaceSeparator | Unassigned
    );
    !is_hidden || EMOJI.contains(&character)
}

/// The text with escapes for unprintable characters.
pub(crate) fn clean(text: &str) -> Cow<'_, str> {
    if text.chars().all(is_printable) {
        return text.into();
    }
    let characters: Vec<_> = text.chars().collect();
    let mut cleaned = String::with_capacity(text.len());
    for (index, &character) in characters.iter().enumerate() {
        if is_text(&characters, index) {
            cleaned.push(character);
        } else {
            cleaned.push_str(&escape(character));
        }
    }
    cleaned.into()
}

/// Several lines, each cleaned.
pub(crate) fn clean_lines(text: &str) -> String {
    text.split('\n').map(clean).collect::<Vec<_>>().join("\n")
}

/// Joiners are a part of emoji, and of words in Persian and Indic scripts. After ASCII they would only hide a difference
/// between two names.
fn is_text(characters: &[char], index: usize) -> bool {
    let character = characters[index];
    if JOINERS.contains(&character) {
        return characters[..index].last().is_some_and(|before| !before.is_ascii() && is_printable(*before));
    }
    if TAGS.contains(&character) {
        return (index.saturating_sub(7)..index)
            .any(|start| flag_length(&characters[start..]) > index - start);
    }
    is_printable(character)
}

/// The characters of the region's flag with which the text begins, or 0.
fn flag_length(text: &[char]) -> usize {
    let [BLACK_FLAG, rest @ ..] = text else { return 0 };
    let is_letter = |tag: &&char| matches!(tag, '\u{e0030}'..='\u{e0039}' | '\u{e0061}'..='\u{e007a}');
    let letters = rest.iter().take(7).take_while(is_letter).count();
    if (3..=6).contains(&letters) && rest.get(letters) == Some(&CANCEL_TAG) { letters + 2 } else { 0 }
}

fn escape(character: char) -> String {
    match (character, u32::from(character)) {
        ('\n', _) => "\\n".into(),
        ('\r', _) => "\\r".into(),
        ('\t', _) => "\\t".into(),
        (_, code @ ..0x100) => format!("\\x{code:02x}"),
        (_, code @ ..0x10000) => format!("\\u{code:04x}"),
        (_, code) => format!("\\U{code:08x}"),
    }
}

/// The columns that the text fills on a terminal.
pub(crate) fn width(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.graphemes(true).map(UnicodeWidthStr::width).sum() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_others_cannot_move_the_cursor() {
        assert_eq!(clean("plain é 日本"), "plain é 日本");
        assert_eq!(clean("\x1b[2J\r\n\u{9b}\u{202e}\0"), r"\x1b[2J\r\n\x9b\u202e\x00");
    }

    #[test]
    fn joined_characters_are_text() {
        let scotland = "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";
        let texts = [
            ("👩\u{200d}👩\u{200d}👧", 2),
            ("👩🏽\u{200d}💻", 2),
            ("🏳\u{fe0f}\u{200d}🌈", 2),
            ("🇩🇪🇫🇷", 4),
            ("می\u{200c}خواهم", 7),
            (scotland, 2),
        ];
        for (text, columns) in texts {
            assert_eq!((&*clean(text), width(text)), (text, columns));
        }
    }

    #[test]
    fn invisible_characters_that_join_nothing_are_escaped() {
        let text = "a\u{200d}b\u{202e}é\u{200c}\u{200c}\u{e0067}";
        assert_eq!(clean(text), "a\\u200db\\u202eé\u{200c}\\u200c\\U000e0067");
    }

    #[test]
    fn another_locale_gets_ascii() {
        assert_eq!(Repertoire::Ascii.shown("Zoë\x1b日"), r"Zo\xeb\x1b\u65e5");
    }
}
