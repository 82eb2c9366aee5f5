//! Hides encryption keys that have slipped into other settings, before a message quotes those.

pub(crate) fn is_base64(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '+' | '/')
}

/// Replaces each key of 16, 24 or 32 bytes in base64.
pub fn hide_keys(text: &str) -> String {
    let mut shown = String::new();
    for piece in text.split_inclusive(|it| !is_base64(it)) {
        let (word, end) = piece.split_at(piece.find(|it| !is_base64(it)).unwrap_or(piece.len()));
        match start_of_key(word, end) {
            Some(start) => shown.extend([&word[..start], "<an encryption key>", end.trim_start_matches('=')]),
            None => shown.push_str(piece),
        }
    }
    shown
}

/// A key that was taken for a relative path follows its folder, and has lost any doubled slash.
fn start_of_key(word: &str, end: &str) -> Option<usize> {
    // Paths and host names have few capitals. A key of 24 bytes, which has no padding, has 13 on average.
    let (lengths, capitals): (&[usize], _) = match end {
        "=" => (&[43, 42, 22, 21], 1),
        "." => return None,
        _ => (&[32, 31], 6),
    };
    let starts = lengths.iter().filter_map(|len| word.len().checked_sub(*len));
    let mut starts =
        starts.filter(|&start| word[start..].bytes().filter(u8::is_ascii_uppercase).count() >= capitals);
    if end == "=" {
        return starts.next();
    }
    // The letters are those of an escaped line break or tab.
    starts.find(|&start| matches!(&word[..start], "" | "n" | "r" | "t") || word[..start].ends_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_hidden_and_paths_are_not() {
        for key in ["q7+Zk1/Tn0pXw9LmB4sYc2Hd8RfVg6Ju", "hT3mQ9xLw2+Vb7Kc0ZrN5yPd/8GfJ1sAe4UoX6iCtRk="] {
            assert_eq!(hide_keys(&format!("\"/srv/{key}\"")), "\"/srv/<an encryption key>\"");
        }
        assert_eq!(hide_keys(r"web1\nMDEyMzQ1Njc4OWFiY2RlZg=="), r"web1\n<an encryption key>=");
        for text in [
            "/Users/Ann/Library/Caches/Shop12",
            "/var/lib/0123456789abcdef0123456789abcdef",
            "/Users/Alice/Projects/MYAPP/shop.key",
            "größe=1",
        ] {
            assert_eq!(hide_keys(text), text);
        }
    }
}
