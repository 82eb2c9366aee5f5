//! The header says of each function all that it must.

use std::fs;
use std::path::Path;
use std::process::Command;

#[test]
fn the_header_without_macros_is_read_without_a_preprocessor() {
    const PROGRAM: &str = r#"
        local ffi = require("ffi")
        ffi.cdef(io.open(arg[1]):read("*a"))
        local text = io.open(arg[2]):read("*a")
        local count = 0
        for name, value in text:gmatch('"(GOSSIP_[%w_]+)": (-?%d+)') do
            if not name:find("^GOSSIP_VERSION") then
                assert(tonumber(ffi.C[name]) == tonumber(value), name)
                count = count + 1
            end
        end
        assert(count > 100, count)
        local library = ffi.load(arg[3])
        local delegate = ffi.new("gossip_delegate_t")
        assert(library.gossip_delegate_init(delegate, ffi.sizeof(delegate)) == ffi.C.GOSSIP_OK)
        assert(delegate.struct_size == ffi.sizeof("struct gossip_delegate_t"))
    "#;
    if !crate::support::has("luajit", "the header without macros") {
        return;
    }
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("plain.lua");
    fs::write(&program, PROGRAM).expect("the folder takes a file");
    let headers = crate::support::include_dir().join("gossip");

    let mut luajit = Command::new("luajit");
    luajit.arg(program).arg(headers.join("gossip.cdef.h")).arg(headers.join("gossip.constants.json"));
    crate::support::run(luajit.arg(crate::support::library_dir().join("libgossip.so")));
}

/// What a comment says behind `label`, up to the next label or its end.
fn said<'a>(comment: &'a str, label: &str) -> Option<&'a str> {
    let (_, rest) = comment.split_once(label)?;
    let end = ["Memory:", "Threads:", "Blocks:", "Status:"].iter().filter_map(|next| rest.find(next)).min();
    Some(rest[..end.unwrap_or(rest.len())].trim())
}

#[test]
fn every_function_says_who_owns_which_threads_and_whether_it_blocks() {
    for function in crate::support::functions() {
        for label in ["Memory:", "Threads:", "Blocks:"] {
            let text = said(&function.comment, label).unwrap_or_default();
            assert!(text.len() > 1, "{} does not say {label}\n{}", function.name, function.comment);
        }
    }
}

#[test]
fn every_function_that_can_fail_names_statuses_that_exist() {
    let status = |name: &str| {
        (0..gossip::values::status::gossip_status_count()).any(|index| {
            let code = -i32::try_from(index).expect("there are few");
            let full = gossip::values::status::gossip_status_name(code);
            // SAFETY: the names are static C strings.
            let full = unsafe { std::ffi::CStr::from_ptr(full) }.to_str().expect("names are ASCII");
            full.strip_prefix("GOSSIP_ERR_") == Some(name)
        })
    };
    for function in crate::support::functions().iter().filter(|function| function.can_fail()) {
        let text = said(&function.comment, "Status:");
        let text = text.unwrap_or_else(|| panic!("{} does not say Status:", function.name));
        let names: Vec<_> = text
            .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
            .filter(|word| word.len() > 1 && word.bytes().all(|letter| !letter.is_ascii_lowercase()))
            .collect();
        for name in names.iter().filter(|name| !name.bytes().all(|letter| letter.is_ascii_digit())) {
            assert!(status(name), "{}: there is no status {name}", function.name);
        }
    }
}
