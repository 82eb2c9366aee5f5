//! AES keys. They come from files and the environment, and never from the command line.

use std::path::Path;

use gossip_core::internal::runtime::key_file::parse_keys;
use gossip_core::internal::runtime::worker::connect::spellings::parse_key_list;
use gossip_core::{Framing, Key, Keyring, PoolConfig};
use indexmap::{IndexMap, IndexSet};
use sha2::{Digest, Sha256};

use super::files::{exists, read_secret};
use crate::base::failure::{Failure, Result};
use crate::base::text::{listed, to_hex};

pub(crate) fn read_keys(path: &Path) -> Result<Keyring> {
    // `hide_keys` recognises a key by its capitals, but the output of `openssl rand -hex 16` is a valid key too.
    let ends_with_key = path.file_name().is_some_and(|name| parse_keys(name.as_encoded_bytes()).is_ok());
    if ends_with_key && !exists(path) {
        return Err(Failure::usage(
            "a key file cannot be found, and its name looks like an encryption key; save the key in a file, and \
             give the path of that file",
        ));
    }
    keys_in(&read_secret(path, "key file")?, &format!("key file {}", path.display()))
}

/// The keys in the content of a key file. An error never contains a key.
pub(crate) fn keys_in(data: &[u8], source: &str) -> Result<Keyring> {
    parse_keys(data).map_err(|flaw| Failure::usage(format!("{source} is invalid: {flaw}")))
}

pub(super) fn keys_of_variable(text: &str, name: &str) -> Result<Keyring> {
    parse_key_list(text)
        .map_err(|(number, flaw)| Failure::usage(format!("key {number} of {name} is invalid: {flaw}")))
}

/// Identifies a key without revealing it.
pub(crate) fn fingerprint(key: &Key) -> String {
    let digest =
        Sha256::new().chain_update(b"gossip key fingerprint\0").chain_update(key.as_bytes()).finalize();
    to_hex(&digest[..8])
}

/// A warning for each group of pools that would accept each other's packets, given the keys of each pool.
pub(crate) fn shared_keys<'a>(pools: impl IntoIterator<Item = (&'a PoolConfig, &'a [Key])>) -> Vec<String> {
    // Encryption authenticates the label of a packet, but not the pool id.
    let mut alike = IndexMap::<_, Vec<_>>::new();
    for (pool, keys) in pools {
        let label = match &pool.framing {
            Framing::Label(label) => label,
            _ => &pool.label,
        };
        for key in keys {
            alike.entry((key.as_bytes(), label)).or_default().push(pool.id.0);
        }
    }
    let groups: IndexSet<_> = alike.into_values().filter(|ids| ids.len() > 1).collect();
    let warning = |ids| {
        format!(
            "pools {} have the same key and are not configured with different labels, so a packet for one can be \
             replayed to another; give each pool its own key or label",
            listed(ids)
        )
    };
    groups.into_iter().map(warning).collect()
}
