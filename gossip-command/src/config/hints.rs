//! Suggests the intended setting for an unknown name. A similar spelling alone is not enough for a suggestion.

/// What other programs, most of them in Go, call these settings.
const OTHER_NAMES: [(&str, &str); 14] = [
    ("seeds", "join joins join_members join_addrs start_join retry_join peers seed_nodes"),
    ("key_file", "key keys secret_key keyring keyring_file encrypt encrypt_key"),
    ("name", "node_name"),
    ("bind_addr", "bind bind_address"),
    ("bind_port", "port"),
    ("advertise_addr", "advertise advertise_address"),
    ("meta", "metadata"),
    ("label", "cluster_label"),
    ("tcp_timeout", "stream_timeout"),
    ("retransmit_mult", "retransmit_factor"),
    ("push_pull_interval", "pull_push_interval"),
    ("reconnect_interval", "retry_interval rejoin_interval"),
    ("gossip_to_the_dead_time", "gossip_to_dead_nodes_time"),
    ("enable_compression", "compression compression_enabled"),
];

/// The setting that has this name in another style or program, or with one typing error.
pub(super) fn meant_by<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let given = letters(name.strip_suffix("_ms").unwrap_or(name));
    let has_other_name = |key: &str| {
        let others =
            OTHER_NAMES.iter().filter(|(own, _)| *own == key).flat_map(|(_, names)| names.split(' '));
        others.map(letters).any(|other| other == given)
    };
    let tests: [&dyn Fn(&str) -> bool; 3] =
        [&|key| letters(key) == given, &has_other_name, &|key| is_typing_error(&given, key)];
    tests.iter().find_map(|test| known.iter().copied().find(|key| test(key)))
}

/// The same for `probe_interval`, `probe-interval` and `ProbeInterval`.
fn letters(name: &str) -> Vec<char> {
    name.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Whether one letter is missing, added or wrong, or two are swapped.
fn is_typing_error(given: &[char], key: &str) -> bool {
    let right = letters(key);
    // With another first letter, it is usually another word: `reset`, `mode`.
    if given.first() != right.first() {
        return false;
    }
    let Some(same) = given.iter().zip(&right).position(|(one, other)| one != other) else {
        return given.len().abs_diff(right.len()) == 1;
    };
    // A short word with another letter is usually another word too: `max_size`.
    let spelt: String = given.iter().collect();
    let has_short_words = key.split('_').filter(|word| word.len() <= 3).all(|word| spelt.contains(word));
    let (given, right) = (&given[same..], &right[same..]);
    let is_swapped =
        matches!((given, right), ([a, b, one @ ..], [c, d, other @ ..]) if (a, b, one) == (d, c, other));
    (given[1..] == right[1..] && has_short_words)
        || given[1..] == *right
        || *given == right[1..]
        || is_swapped
}
