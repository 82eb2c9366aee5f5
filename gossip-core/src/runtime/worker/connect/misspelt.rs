//! Recognises the variables that were meant for `connect`. A program may have `GOSSIP_` variables of its own, and
//! those get no warning.

use std::ffi::OsStr;

use crate::base::settings::trim;
use crate::pool::api::settings::KEYS as POOL_KEYS;
use crate::runtime::config::KEYS as NODE_KEYS;

/// Settings for which only the agent has a variable. It may share a file of variables with the workers.
const OF_THE_AGENT: [&str; 2] = ["GOSSIP_META", "GOSSIP_READY_TIMEOUT"];

/// A name with a word that begins like this probably means that variable. The first match counts.
const WORDS: [(&[&str], &str); 8] = [
    (&["UNENCRYPTED", "INSECURE"], "GOSSIP_ALLOW_UNENCRYPTED"),
    (&["KEY", "SECRET", "ENCRYPT"], "GOSSIP_KEY or GOSSIP_KEY_FILE"),
    (&["ADVERTI"], "GOSSIP_ADVERTISE"),
    (&["PORTS"], "GOSSIP_WORKER_PORTS"),
    (&["MIN"], "GOSSIP_MIN_HOSTS"),
    (&["SEED", "JOIN", "PEER", "HOSTS"], "GOSSIP_SEEDS"),
    (&["BIND", "PORT", "LISTEN"], "GOSSIP_BIND"),
    (&["MAP"], "GOSSIP_MAP_FILE"),
];

/// What to do about a variable that isn't one of the `known` ones. `None` if it belongs to something else.
pub(super) fn advice_for(name: &str, value: &OsStr, known: &[&str]) -> Option<String> {
    let name = trim(name).to_ascii_uppercase();
    // Docker and systemd don't read env files as a shell does.
    let name = name.strip_prefix("EXPORT ").unwrap_or(&name).to_owned();
    if name.len() > 64 || is_foreign(&name, value.as_encoded_bytes()) {
        return None;
    }
    let (distance, nearest) = known.iter().map(|known| (strsim::osa_distance(&name, known), known)).min()?;
    let rest = name.strip_prefix("GOSSIP_").unwrap_or_default();
    let setting = rest.trim_end_matches("_MS").to_ascii_lowercase();
    let is_setting =
        POOL_KEYS.iter().any(|key| key.name == setting) || NODE_KEYS.iter().any(|key| key.name == setting);
    let has_variable =
        distance == 0 || matches!(setting.as_str(), "bind_addr" | "bind_port" | "advertise_addr");
    if is_setting && !has_variable {
        return Some(format!("pass the setting {setting} to connect instead"));
    }
    // Two edits turn a short name into an unrelated one, such as GOSSIP_NAME into GOSSIP_HOME.
    if distance <= 1 || distance == 2 && nearest.len() > "GOSSIP_NAME".len() {
        return Some(format!("rename it to {nearest}"));
    }
    let has_word = |start: &&str| rest.split('_').any(|word| word.starts_with(start));
    let (_, meant) = WORDS.iter().find(|(starts, _)| starts.iter().any(has_word))?;
    Some(format!("set {meant} instead"))
}

fn is_foreign(name: &str, value: &[u8]) -> bool {
    let is_random_seed = name == "GOSSIP_SEED" && value.iter().all(u8::is_ascii_digit);
    belongs_to_kubernetes(name, value)
        || belongs_to_tests(name)
        || is_random_seed
        || OF_THE_AGENT.contains(&name)
}

/// Kubernetes adds these variables for each service whose name begins with "gossip":
/// <https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables>
pub fn belongs_to_kubernetes(name: &str, value: &[u8]) -> bool {
    let has_port_number =
        name.split("_PORT_").skip(1).any(|rest| rest.starts_with(|it: char| it.is_ascii_digit()));
    let is_link = name.ends_with("_PORT") && value.windows(3).any(|part| part == b"://");
    has_port_number || is_link || name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT")
}

/// Whether only tests and simulations read this variable.
pub fn belongs_to_tests(name: &str) -> bool {
    name.starts_with("GOSSIP_SIM_") || name.starts_with("GOSSIP_TEST_")
}
