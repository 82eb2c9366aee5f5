//! Keeps encryption keys out of the messages about variables.
//!
//! A key in base64 ends with `=`. So a wrong line in an env file, such as `GOSSIP_KEY: c2VjcmV0=`, makes it a part of the
//! variable's name.

use crate::base::secrets::is_base64;

/// The characters of the shortest key, without its padding.
const KEY_LEN_MIN: usize = 22;

/// The name at the beginning of `name`, if a value follows it.
pub(super) fn name_before_value(name: &str) -> Option<&str> {
    let name = name.trim_start_matches(|it: char| !it.is_alphanumeric());
    let name = name.strip_prefix("export ").unwrap_or(name);
    let separator = name.find(|it: char| !it.is_alphanumeric() && !"_.-".contains(it));
    let key = name.split(|it| !is_base64(it)).find(|word| word.len() >= KEY_LEN_MIN).and_then(|word| {
        let kept = if word.to_ascii_uppercase().starts_with("KEY") { "KEY".len() } else { 0 };
        Some(name.find(word)? + kept)
    });
    let (before, value) = name.split_at(separator.into_iter().chain(key).min()?);
    value.contains(char::is_alphanumeric).then(|| before.trim_end_matches(['_', '.', '-']))
}
