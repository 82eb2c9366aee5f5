//! Quotes the path of a key file in a message. People often set the key itself where its path belongs.

use std::path::Path;

/// A key of 16 bytes has 22 characters in base64. It loses one for each doubled slash.
const KEY_LENGTH_MIN: usize = 20;

/// The path in quotes. If the part of it that doesn't exist may be a key, that part is hidden.
pub(super) fn shown_path(path: &Path) -> String {
    let existing =
        path.ancestors().find(|folder| folder.symlink_metadata().is_ok()).unwrap_or_else(|| Path::new(""));
    match path.strip_prefix(existing) {
        Ok(rest) if may_be_keys(&rest.to_string_lossy()) => {
            format!("{:?}", existing.join("<an encryption key>"))
        }
        _ => format!("{path:?}"),
    }
}

/// Base64 of either alphabet, with or without padding, or hexadecimal digits. Names of files have few capitals, and most
/// have a dot.
fn may_be_keys(text: &str) -> bool {
    let is_of_keys = |it: char| it.is_ascii_alphanumeric() || it.is_whitespace() || "+/-_=,\"'".contains(it);
    let capitals = text.bytes().filter(u8::is_ascii_uppercase).count();
    let is_hexadecimal = text.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.len() >= KEY_LENGTH_MIN && text.chars().all(is_of_keys) && (capitals >= 4 || is_hexadecimal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_hidden_and_names_of_files_are_not() {
        for key in [
            "hT3mQ9xLw2+Vb7Kc0ZrN5yPd/8GfJ1sAe4UoX6iCtRk",
            "hT3mQ9xLw2-Vb7Kc0ZrN5yPd_8GfJ1sAe4UoX6iCtRk=",
            "h//mQ9xLw2+Vb7Kc0Z//5yPd/8GfJ1sAe4UoX6iCtRk=",
            "q7+Zk1/Tn0pXw9LmB4sYc2,MDEyMzQ1Njc4OWFiY2RlZg==",
            "0123456789abcdef0123456789abcdef",
        ] {
            assert_eq!(shown_path(&Path::new("/dev").join(key)), "\"/dev/<an encryption key>\"");
        }
        for path in ["/dev/Shop/Production/Keys/Main.key", "/dev/secrets/shop-production-key", "/dev/null"] {
            assert_eq!(shown_path(Path::new(path)), format!("{path:?}"));
        }
    }
}
