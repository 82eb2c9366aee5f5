//! The parsers of the files that users edit, for the fuzzers in `gossip-core/fuzz`. They must never panic.

use std::path::Path;

use crate::cli::saved_map::read_saved_map;
use crate::config::encoding::{decode, decode_lossy};
use crate::config::file::ConfigFile;
use crate::config::tokens::parse_token;

/// Reads the content of a configuration file, and of a token file. Returns whether it is a valid configuration.
pub fn parse_configuration(data: &[u8]) -> bool {
    let _ = parse_token(&decode_lossy(data), "the token file");
    decode(data).is_ok_and(|text| {
        ConfigFile::parse(&text, Path::new("agent.toml")).is_ok_and(ConfigFile::has_valid_pools)
    })
}

/// Reads the content of a dump, and returns the number of its entries if it is valid.
pub fn parse_dump(mut data: &[u8]) -> Option<usize> {
    let read = |limit: usize| Ok(data.split_off(..limit.min(data.len())).unwrap_or_default().to_vec());
    read_saved_map(read, "the dump", 1 << 20, false).ok().map(|saved| saved.entries.len())
}
