//! Keeps encryption keys out of the messages about variables.
//!
//! A key in base64 ends with `=`. So a wrong line in an env file, such as `GOSSIP_KEY: c2VjcmV0=`, makes it a part of the
//! variable's name.

use crate::base::secrets::is_base64;

/// The characters of the shortest key, without its padding.
const KEY_LEN_MIN: usize = 22;

/// The name at the beginning of `name`, if a value follows it.
pub fn name_before_value(name: &str) -> Option<&str> {
    let name = name.trim_start_matches(|it: char| !it.is_alphanumeric());
    let name = name.strip_prefix("export ").unwrap_or(name);
    let separator = name.find(|it: char| !it.is_alphanumeric() && !"_.-".contains(it));
    let key = name.split(|it| !is_base64(it)).find(|word| may_be_key(word)).and_then(|word| {
        let kept = if word.to_ascii_uppercase().starts_with("KEY") { "KEY".len() } else { 0 };
        Some(name.find(word)? + kept)
    });
    // The alphabet for URLs has `-` and `_`, which divide such a key into short words.
    let plain = &name[..separator.unwrap_or(name.len())];
    let after_key = plain.find("KEY").map(|at| at + "KEY".len()).filter(|&at| may_be_key(&plain[at..]));
    let (before, value) = name.split_at([separator, key, after_key].into_iter().flatten().min()?);
    value.contains(char::is_alphanumeric).then(|| before.trim_end_matches(['_', '.', '-']))
}

fn may_be_key(text: &str) -> bool {
    text.len() >= KEY_LEN_MIN
        && text.contains(char::is_lowercase)
        && text.contains(|it: char| it.is_uppercase() || it.is_numeric())
}
