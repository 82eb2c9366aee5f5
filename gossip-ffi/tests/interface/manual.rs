//! The statuses in the header, and the configuration keys in the manual, are those of the library.

use std::collections::BTreeSet;
use std::ffi::{CStr, c_char};
use std::fs;
use std::mem::MaybeUninit;

use gossip::calls::config::{gossip_config_key_at, gossip_config_key_count};
use gossip::calls::pool_config::{gossip_pool_config_key_at, gossip_pool_config_key_count};
use gossip::values::status::{gossip_status_at, gossip_status_count, gossip_status_name};

use crate::support::{include_dir, root};

/// A static text of the library.
fn text(pointer: *const c_char) -> &'static str {
    // SAFETY: the texts of statuses and keys are static C strings.
    unsafe { CStr::from_ptr(pointer) }.to_str().expect("the texts are UTF-8")
}

/// Every status as C finds it: code and name.
fn statuses() -> Vec<(i32, &'static str)> {
    let code = |index| {
        let mut code = MaybeUninit::uninit();
        assert_eq!(gossip_status_at(index, Some(&mut code)), 0);
        // SAFETY: written on success.
        unsafe { code.assume_init() }
    };
    (0..gossip_status_count()).map(code).map(|code| (code, text(gossip_status_name(code)))).collect()
}

/// The enumerators of `gossip_status_code_t` in the header: name and number.
fn enumerators() -> Vec<(String, i32)> {
    let header = fs::read_to_string(include_dir().join("gossip/gossip.h")).expect("the header is there");
    let end = header.find("} gossip_status_code_t;").expect("the header has the statuses");
    let begin = header[..end].rfind("typedef enum {").expect("they begin");
    let mut found = Vec::new();
    for line in header[begin..end].lines().skip(1).map(str::trim) {
        if !line.starts_with("///")
            && let Some((name, number)) = line.trim_end_matches(',').split_once(" = ")
        {
            let number = number.parse().expect("a status is a number");
            found.push((name.to_owned(), number));
        }
    }
    found
}

#[test]
fn the_statuses_of_header_and_library_are_the_same() {
    let declared: Vec<_> = enumerators().into_iter().map(|(name, number)| (number, name)).collect();
    let known: Vec<_> = statuses().into_iter().map(|(code, name)| (code, name.to_owned())).collect();

    assert_eq!(declared, known);
}

/// A function that describes the key at an index.
type KeyAt = extern "C-unwind" fn(
    usize,
    Option<&mut MaybeUninit<*const c_char>>,
    Option<&mut MaybeUninit<i32>>,
    Option<&mut MaybeUninit<*const c_char>>,
    Option<&mut MaybeUninit<*const c_char>>,
) -> i32;

/// The rows of the generated table `part` in `docs/reference/PAGE`.
fn rows(page: &str, part: &str) -> BTreeSet<String> {
    let page = fs::read_to_string(root().join("docs/reference").join(page)).expect("the page is there");
    let (_, rest) = page.split_once(&format!("<!-- generated: {part} -->\n")).expect("it has the table");
    let (table, _) = rest.split_once("<!-- end -->").expect("the table ends");
    table.lines().filter(|line| line.starts_with("| `")).map(str::to_owned).collect()
}

/// Removes the row of the setting `key`, and returns it.
fn take_row(rows: &mut BTreeSet<String>, key: &str) -> Option<String> {
    let row = rows.iter().find(|row| row.starts_with(&format!("| `{key}` |")))?.clone();
    rows.take(&row)
}

#[test]
fn the_manual_lists_every_key_that_c_finds_with_its_range_and_meaning() {
    let mut first = rows("settings.md", "first");
    let tables: [(&str, usize, KeyAt); 2] = [
        ("node", gossip_config_key_count(), gossip_config_key_at),
        ("pool", gossip_pool_config_key_count(), gossip_pool_config_key_at),
    ];
    for (part, count, key_at) in tables {
        let mut listed = rows("advanced-settings.md", part);
        for index in 0..count {
            let (mut name, mut range, mut about) =
                (MaybeUninit::uninit(), MaybeUninit::uninit(), MaybeUninit::uninit());
            assert_eq!(key_at(index, Some(&mut name), None, Some(&mut range), Some(&mut about)), 0);
            // SAFETY: written on success.
            let [name, range, about] = [name, range, about].map(|it| text(unsafe { it.assume_init() }));
            // In C a duration has its unit in its name; the table has it in the range.
            let key = name.strip_suffix("_ms").unwrap_or(name);
            let row = take_row(&mut listed, key).or_else(|| take_row(&mut first, key));
            let row = row.unwrap_or_else(|| panic!("the manual does not list {name}"));
            assert_eq!(name != key, row.contains("| 1 ms to "), "{name}: {row}");
            assert!(row.contains(range) || range.is_empty(), "{name}: {range} is not in {row}");
            assert!(
                row.replace("\\|", "|").ends_with(&format!("| {about} |")),
                "{name}: {about} is not in {row}"
            );
        }
        assert!(listed.is_empty(), "C does not find {listed:?}");
    }
    // These belong to the call that starts the node.
    for key in ["keys", "preset"] {
        assert!(take_row(&mut first, key).is_some(), "the manual does not list {key}");
    }
    assert!(first.is_empty(), "C does not find {first:?}");
}
