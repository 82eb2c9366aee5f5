//! The C++ header wraps every function of the C header.

use std::collections::BTreeSet;
use std::fs;

use crate::support::{self, include_dir};

/// What C++ has no use for: it has exceptions, categories and initialisers of its own.
const NOT_IN_CPP: [&str; 11] = [
    "gossip_abi_version",
    "gossip_delegate_init",
    "gossip_error_code",
    "gossip_members_owners",
    "gossip_open",
    "gossip_pool_serve_with",
    "gossip_pool_subscribe",
    "gossip_status_at",
    "gossip_status_count",
    "gossip_status_name",
    "gossip_version_number",
];

#[test]
fn every_function_of_the_c_header_is_in_the_cpp_header() {
    let read = |name| fs::read_to_string(include_dir().join(name)).expect("the header is there");
    let mut header = String::new();
    let whole = read("gossip/gossip.hpp");
    for name in whole.lines().filter_map(|line| line.strip_prefix("#include <")?.strip_suffix('>')) {
        if name.ends_with(".hpp") {
            header += &read(name);
        }
    }
    let words: BTreeSet<_> =
        header.split(|letter: char| !letter.is_alphanumeric() && letter != '_').collect();

    let missing: Vec<_> = support::functions().into_iter().map(|function| function.name).collect();
    let missing: Vec<_> = missing.iter().map(String::as_str).filter(|name| !words.contains(name)).collect();

    assert_eq!(missing.into_iter().collect::<BTreeSet<_>>(), BTreeSet::from(NOT_IN_CPP));
}
