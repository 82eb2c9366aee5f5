//! Escapes text from other nodes for logs and terminals.

use std::fmt::{self, Display, Write};

/// Displays `T` on one line. Characters that end a line, control a terminal or change the direction of writing
/// are escaped, so that a name cannot forge or hide a line.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Line<T>(pub T);

impl<T: Display> Display for Line<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(Escaping(f), "{}", self.0)
    }
}

struct Escaping<'a, 'f>(&'a mut fmt::Formatter<'f>);

impl Write for Escaping<'_, '_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        text.split_inclusive(is_unfit).try_for_each(|part| {
            let unfit = part.chars().next_back().filter(|last| is_unfit(*last));
            self.0.write_str(part.strip_suffix(is_unfit).unwrap_or(part))?;
            unfit.map_or(Ok(()), |unfit| write!(self.0, "{}", unfit.escape_default()))
        })
    }
}

/// Control characters, the line and paragraph separators, and the bidirectional formatting characters (Unicode Standard
/// Annex 9).
pub(crate) fn is_unfit(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{061C}' | '\u{200E}' | '\u{200F}' | '\u{2028}'..='\u{202E}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_characters_that_could_forge_a_line_are_escaped() {
        let cases = [
            ("web-1", "web-1"),
            ("", ""),
            ("büro 東京 \\ {x}", "büro 東京 \\ {x}"),
            ("b\nconclusion: fine", "b\\nconclusion: fine"),
            ("\u{1b}[2Jx\r\n", "\\u{1b}[2Jx\\r\\n"),
            ("a\u{202e}b\u{2028}\u{61c}", "a\\u{202e}b\\u{2028}\\u{61c}"),
        ];
        for (text, line) in cases {
            assert_eq!(Line(text).to_string(), line);
        }
    }
}
