//! How variables spell paths, addresses and keys. `connect` and the command both read them with these functions.

use std::net::IpAddr;

use crate::base::settings::trim;
use crate::runtime::key_file::parse_keys;
use crate::wire::keyring::Keyring;

/// The rule that the text of an address must follow.
pub const ADDRESS_RULE: &str = "must be ADDRESS, :PORT or ADDRESS:PORT";

/// A shell removes comments and quotes from an environment file, but other readers don't. So the workers and an operator's
/// commands would use different files.
pub fn check_path(path: &str) -> Result<(), &'static str> {
    if path.split_whitespace().any(|word| word.starts_with('#')) {
        return Err(
            "has a comment, which systemd and docker --env-file keep as a part of the path; move the comment to a line of its own",
        );
    }
    if path.starts_with(['"', '\'']) || path.ends_with(['"', '\'']) {
        return Err("has quotes, which docker --env-file keeps as a part of the path; remove the quotes");
    }
    Ok(())
}

/// Splits `ADDRESS`, `:PORT` or `ADDRESS:PORT`, or a list of them, into the addresses and their port. Both may be empty.
pub fn split_port(text: &str) -> Result<(String, &str), &'static str> {
    let (mut hosts, mut common_port) = (Vec::new(), "");
    for item in text.split(',').map(trim) {
        let is_address = item.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        let host = match item.rsplit_once(':') {
            Some((host, port)) if !is_address => {
                if port.is_empty() {
                    return Err(ADDRESS_RULE);
                }
                if !common_port.is_empty() && common_port != port {
                    return Err("must have the same port for all addresses");
                }
                common_port = port;
                host
            }
            _ => item,
        };
        hosts.push(host.trim_matches(['[', ']']));
    }
    Ok((hosts.join(","), common_port))
}

/// Reads keys that are separated by commas. Each item must have one, so that an unset `$NEW` in `$NEW,$OLD` is noticed.
///
/// The error has the number of the item and its flaw, but never a key.
pub fn parse_key_list(text: &str) -> Result<Keyring, (usize, String)> {
    let mut keyring = Keyring::default();
    for (index, item) in text.split(',').enumerate() {
        for key in parse_keys(item.as_bytes()).map_err(|flaw| (index + 1, flaw))?.keys() {
            keyring.add(key.clone());
        }
    }
    Ok(keyring)
}
