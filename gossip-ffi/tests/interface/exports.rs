//! The symbols that the library exports, and a generated program that calls each of them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::{compile_c, has, library_dir, run};

#[test]
fn the_library_exports_exactly_the_functions_of_the_header() {
    if !has("nm", "the exported symbols") {
        return;
    }
    let library = library_dir().join("libgossip.so");

    let listing = run(Command::new("nm").args(["-D", "--defined-only", "--format=posix"]).arg(library));

    let exported: BTreeSet<_> = listing.lines().filter_map(|line| line.split(' ').next()).collect();
    let functions = crate::support::functions();
    let declared: BTreeSet<_> = functions.iter().map(|function| function.name.as_str()).collect();
    assert_eq!(exported, declared);
    assert!(declared.iter().all(|name| name.starts_with("gossip_")), "{declared:?}");
    assert!(declared.len() > 80, "only {} functions were found", declared.len());
}

#[cfg(target_os = "linux")]
#[test]
fn the_library_is_named_by_its_version_and_stays_loaded() {
    if has("readelf", "how the library is linked") {
        let library = library_dir().join("libgossip.so");

        let dynamic = run(Command::new("readelf").args(["--dynamic", "--wide"]).arg(library));

        let soname = format!(
            "[libgossip.so.{}.{}]",
            crate::support::version("MAJOR"),
            crate::support::version("MINOR")
        );
        assert!(dynamic.contains(&soname), "{dynamic}");
        assert!(dynamic.contains("NODELETE"), "{dynamic}");
    }
}

/// A program that calls every function of the header with nothing but NULL, then 0, -1 and
/// the largest numbers. What begins with a pointer must say that it is NULL, unless its comment says that it may be
/// or that the function always succeeds.
fn nothing_program() -> String {
    let mut program = String::from(
        "#include <gossip/gossip.h>\n#include <stdio.h>\n#include <stdlib.h>\n\n\
         static void check(const char *name, gossip_status_t status, int is_null, int allows_null)\n{\n    \
         if (status <= 0 && (!is_null || status == (allows_null ? GOSSIP_OK : GOSSIP_ERR_NULL_ARG)))\n        \
         return;\n    \
         printf(\"%s: %s\\n\", name, gossip_status_name(status));\n    exit(1);\n}\n\nint main(void)\n{\n",
    );
    for function in crate::support::functions() {
        for number in ["0", "-1", "0x7fffffff"] {
            let pointer = |parameter: &&String| {
                parameter.contains('*') || parameter.ends_with(']') || parameter.contains("_cb_t ")
            };
            let argument = |parameter: &String| {
                let kind = parameter.rsplit_once(' ').map_or("", |(kind, _)| kind);
                if pointer(&parameter) { "NULL".to_owned() } else { format!("({kind}){number}") }
            };
            let arguments: Vec<_> = function.parameters.iter().map(argument).collect();
            let call = format!("{}({})", function.name, arguments.join(", "));
            let must_be_given = |first: &String| {
                let name = first.trim_end_matches("[]").rsplit([' ', '*']).next().unwrap_or_default();
                pointer(&first) && !function.comment.contains(&format!("`{name}`, which may be NULL"))
            };
            let is_null = i32::from(function.parameters.first().is_some_and(must_be_given));
            let allows_null = i32::from(function.comment.contains("it always succeeds"));
            program += &match function.returns.as_str() {
                // The status of no error is success.
                "gossip_status_t" if function.name != "gossip_error_code" => {
                    format!("    check(\"{}\", {call}, {is_null}, {allows_null});\n", function.name)
                }
                "void" => format!("    {call};\n"),
                _ => format!("    (void){call};\n"),
            };
        }
    }
    program + "    return 0;\n}\n"
}

#[test]
fn every_function_survives_null_and_extreme_arguments() {
    if has("cc", "calls with NULL") {
        let source = Path::new(env!("CARGO_TARGET_TMPDIR")).join("nothing.c");
        fs::write(&source, nothing_program()).expect("the folder takes a file");
        run(&mut Command::new(compile_c(&source)));
    }
}
