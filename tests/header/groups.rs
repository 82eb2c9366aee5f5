//! Sorts the functions of the header into groups with headings.

use std::fs;
use std::path::Path;

/// Each heading, and the files of `gossip-ffi/src` whose functions follow it.
const GROUPS: &[(&str, &[&str])] = &[
    ("Statuses and errors", &["values/status", "values/error"]),
    ("Versions", &["values/version"]),
    ("Addresses", &["values/addr"]),
    ("Node configuration", &["calls/config"]),
    ("Pool configuration", &["calls/pool_config"]),
    ("Nodes", &["calls/connect", "calls/open", "calls/node", "calls/register", "calls/sockets"]),
    ("Pools", &["calls/pool"]),
    ("Joining", &["calls/join", "values/joined"]),
    ("Members", &["values/members", "values/owners"]),
    ("Sending messages and pings", &["calls/send"]),
    ("Received messages", &["values/message"]),
    ("Requests", &["calls/requests"]),
    ("Services", &["calls/services"]),
    ("Publish and subscribe", &["calls/publications"]),
    ("Headers", &["calls/headers"]),
    ("The shared map", &["calls/map", "values/entries"]),
    ("Callbacks", &["calls/delegate", "calls/callbacks", "values/buffer"]),
    ("Event queues", &["calls/queue"]),
    ("Events", &["values/event_type", "values/event", "values/reply"]),
    ("Asynchronous calls", &["calls/asynchronous", "values/result"]),
    ("Interrupting blocked calls", &["calls/interrupt"]),
    ("Keys and labels", &["calls/keyring", "calls/labels", "calls/migration", "values/migration"]),
    ("Your own TCP protocols", &["calls/listener", "calls/listener_list", "calls/dial"]),
    ("Your own UDP protocols", &["calls/packets"]),
    ("Troubleshooting", &["calls/diagnose", "values/explanation", "values/diagnosis"]),
    ("Counters and metrics", &["calls/stats", "values/stats"]),
    ("Logging", &["calls/log", "values/record"]),
];

/// `header` as cbindgen writes it, with its functions in groups.
pub(crate) fn with_headings(header: &str, source: &Path) -> String {
    const OPEN: &str = "extern \"C\" {\n#endif // __cplusplus\n\n";
    const CLOSE: &str = "#ifdef __cplusplus";

    let (front, rest) = header.split_once(OPEN).expect("the header has functions");
    let (functions, back) = rest.split_once(CLOSE).expect("the functions end");
    let mut functions: Vec<_> = functions.split_inclusive("\n\n").collect();
    let mut contents = heading("Functions by group");
    let mut text = String::new();
    for (title, files) in GROUPS {
        text += &heading(title);
        let mut names = Vec::new();
        for file in *files {
            let code = fs::read_to_string(source.join(format!("{file}.rs"))).expect(file);
            for function in
                functions.extract_if(.., |function| code.contains(&format!("fn {}(", name(function))))
            {
                names.push(name(function));
                text += function;
            }
        }
        contents += &listing(title, &names);
    }
    let types = contents + "\n" + &heading("Constants and types") + "///";
    let left: Vec<_> = functions.into_iter().map(name).collect();
    assert!(left.is_empty(), "add the file of {left:?} to tests/header/groups.rs");
    front.replacen("///", &types, 1) + OPEN + &text + CLOSE + back
}

/// A group in the table of contents.
fn listing(title: &str, names: &[&str]) -> String {
    const INDENT: &str = "//    ";
    const WIDTH: usize = 100;

    let mut text = format!("// {title}\n");
    let mut line = INDENT.to_owned();
    for name in names {
        if line.len() + 1 + name.len() > WIDTH {
            text += &(line + "\n");
            line = INDENT.to_owned();
        }
        line += &format!(" {name}");
    }
    text + &line + "\n"
}

fn heading(title: &str) -> String {
    let rule = "=".repeat(97);
    format!("// {rule}\n// {title}\n// {rule}\n\n")
}

fn name(function: &str) -> &str {
    let (_, declaration) = function.split_once("GOSSIP_API").expect("it is a function");
    declaration.split('(').next().and_then(|head| head.rsplit([' ', '*']).next()).expect("it has a name")
}
