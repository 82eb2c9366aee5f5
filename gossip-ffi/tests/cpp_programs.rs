//! C++ programs against the library: each of `tests/cpp`, the examples, and `gossip.hpp` alone in its dialects.

mod support;

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use support::chatter::{Chatter, WorkerHost, check_rejoin_example};
use support::compile::compile_stale;
use support::{has, has_header, include_dir, library_dir, programs, progress_of_programs, root, run};

/// Where programs are put: apart from those in C.
fn program_dir() -> &'static Path {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| {
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cpp");
        fs::create_dir_all(&dir).expect("the folder can be made");
        dir
    })
}

/// A source that a test makes up.
fn written(name: &str, text: &str) -> PathBuf {
    let source = program_dir().join(name);
    fs::write(&source, text).expect("the folder takes a file");
    source
}

/// Warnings that are none here.
const WARNINGS: [&str; 6] = ["-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-pedantic", "-Werror"];

/// Compiles a program and links it to the library; programs of several tests must not meet, so
/// `name` is the test's own.
fn compile(compiler: &str, source: &str, name: &str, flags: &[&str]) -> PathBuf {
    let dir = library_dir();
    let program = program_dir().join(name);
    let mut command = Command::new(compiler);
    // Full debug information would add half to the time of each compilation.
    command.arg("-g1").args(WARNINGS).args(flags).arg("-I").arg(include_dir());
    command.arg(root().join(source)).arg("-L").arg(dir).args(["-lgossip", "-pthread"]);
    compile_stale(command.arg(format!("-Wl,-rpath,{}", dir.display())), &program);
    program
}

/// The flags of `plain.cpp`.
const PLAIN: [&str; 2] = ["-fno-exceptions", "-fno-rtti"];

/// Precompiles a header that includes `check.hpp`, so that the compiler parses `gossip.hpp` only once.
fn precompile(name: &str, flags: &[&str]) -> String {
    let header = program_dir().join(name);
    // Rewriting the file would make all programs stale.
    if !header.exists() {
        written(name, "#include \"check.hpp\"\n");
    }
    let mut command = Command::new("g++");
    command.args(["-g1", "-pthread"]).args(flags).args(WARNINGS).arg("-I").arg(include_dir());
    command.arg("-iquote").arg(root().join("tests/cpp")).arg(&header);
    compile_stale(&mut command, &program_dir().join(format!("{name}.gch")));
    header.to_str().expect("the path is text").to_owned()
}

/// The flags that use such a header. Without -fpch-deps, a change of `gossip.hpp` wouldn't make the program stale.
fn including(header: &str) -> [&str; 4] {
    ["-include", header, "-fpch-deps", "-Winvalid-pch"]
}

/// Compiles a program of `tests/cpp` as C++17, and runs it.
fn passes_with(name: &str, flags: &[&str]) {
    if has("g++", name) {
        let flags = [&["-std=c++17"], flags].concat();
        run(&mut Command::new(compile("g++", &format!("tests/cpp/{name}.cpp"), name, &flags)));
    }
}

/// The same with the precompiled header, for a program that begins by including `check.hpp`.
fn passes(name: &str) {
    static HEADER: OnceLock<String> = OnceLock::new();
    if has("g++", name) {
        passes_with(name, &including(HEADER.get_or_init(|| precompile("precompiled.hpp", &["-std=c++17"]))));
    }
}

#[test]
#[ignore = "needs clang: make test-release"]
fn every_program_passes_as_cpp20_with_clang() {
    if !has("clang++", "C++20") {
        return;
    }
    let names = programs("cpp");
    let progress = progress_of_programs(names.len());
    for name in names {
        progress.begin(&name);
        let flags = [&["-std=c++20"][..], if name == "plain" { &PLAIN } else { &[] }].concat();
        run(&mut Command::new(compile(
            "clang++",
            &format!("tests/cpp/{name}.cpp"),
            &format!("{name}-clang"),
            &flags,
        )));
    }
}

#[test]
#[ignore = "slow"]
fn errors() {
    passes("errors");
}

#[test]
#[ignore = "slow"]
fn exit_in_a_callback() {
    passes_with("exits", &[]);
}

#[test]
#[ignore = "slow"]
fn asynchronous_calls_and_events() {
    passes("async");
}

#[test]
fn requests() {
    passes("requests");
}

#[test]
#[ignore = "slow"]
fn null_strings() {
    passes("null_strings");
}

#[test]
#[ignore = "slow"]
fn leaving() {
    passes("leaving");
}

#[test]
#[ignore = "slow"]
fn service_settings() {
    passes("service_settings");
}

#[test]
#[ignore = "slow"]
fn services() {
    passes("services");
}

#[test]
#[ignore = "slow"]
fn connect() {
    passes("connect");
}

#[test]
#[ignore = "slow"]
fn host_metrics() {
    passes("host_metrics");
}

#[test]
#[ignore = "slow"]
fn all_metrics() {
    passes("all_metrics");
}

#[test]
#[ignore = "slow"]
fn headers() {
    passes("headers");
}

#[test]
fn publications() {
    passes("publications");
}

#[test]
fn the_shared_map() {
    passes("map");
}

#[test]
#[ignore = "slow"]
fn the_registry_example_works() {
    if has("g++", "the example of the map") {
        let (program, host) =
            (compile("g++", "examples/cpp/map.cpp", "example-map", &["-std=c++17"]), WorkerHost::new());
        let mut ada = Chatter::of(host.command(&program, "ada").arg("http://ada"));
        assert_eq!(ada.hears(""), "web: http://ada");
        let mut bob = Chatter::of(host.command(&program, "bob").arg("http://bob"));
        assert_eq!(bob.hears(""), "web: http://ada http://bob");
        ada.ends();
        let is_gone = (0..100_000).any(|_| {
            bob.says("\n");
            bob.hears("") == "web: http://bob"
        });
        assert!(is_gone);
        bob.ends();
    }
}

#[test]
#[ignore = "needs valgrind"]
fn lifetime_also_under_valgrind() {
    passes("lifetime");
    if has("g++", "lifetime under valgrind") && has("valgrind", "lifetime under valgrind") {
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--quiet", "--fair-sched=try", "--error-exitcode=9", "--leak-check=full"]);
        run(valgrind.arg("--errors-for-leak-kinds=definite,indirect").arg(program_dir().join("lifetime")));
    }
}

#[test]
fn pools() {
    passes("pool");
}

#[test]
fn the_port() {
    passes("port");
}

#[test]
#[ignore = "slow"]
fn without_exceptions_and_type_information() {
    passes_with("plain", &PLAIN);
}

const SANITIZERS: [&str; 3] = ["-std=c++23", "-fsanitize=address,undefined", "-fno-sanitize-recover=all"];

/// The sanitizers look into the C++ side; that they are there is shown by a program that is
/// wrong.
#[test]
#[ignore = "slow"]
fn the_sanitizers_find_nothing() {
    if !has("g++", "programs under sanitizers") {
        return;
    }
    let wrong =
        written("wrong.cpp", "int main(int argc, char **) { int one[1] = {argc}; return one[argc]; }\n");
    let wrong = compile("g++", wrong.to_str().expect("the path is text"), "wrong", &SANITIZERS);
    assert!(!Command::new(wrong).output().expect("it starts").status.success());

    let header = precompile("sanitizers.hpp", &SANITIZERS);
    let names = programs("cpp");
    let progress = progress_of_programs(names.len());
    for name in names {
        progress.begin(&name);
        let mut flags = SANITIZERS.to_vec();
        match name.as_str() {
            "plain" => flags.extend(PLAIN),
            // It defines macros before it includes the header.
            "exits" => {}
            _ => flags.extend(including(&header)),
        }
        let program = compile("g++", &format!("tests/cpp/{name}.cpp"), &format!("{name}-sanitizers"), &flags);
        run(&mut Command::new(program));
    }
}

#[test]
#[ignore = "needs clang"]
fn the_header_is_clean_in_every_dialect() {
    let twice = written("twice.cpp", "#include <gossip/gossip.hpp>\n#include <gossip/gossip.hpp>\n");
    for compiler in ["g++", "clang++"] {
        if !has(compiler, "gossip.hpp in its dialects") {
            continue;
        }
        for flags in [&[][..], &["-fno-exceptions", "-fno-rtti"]] {
            for dialect in ["-std=c++17", "-std=c++20", "-std=c++2b"] {
                let mut check = Command::new(compiler);
                check.arg(dialect).args(flags).arg("-fsyntax-only").args(WARNINGS).arg("-Wundef");
                run(check.arg("-I").arg(include_dir()).arg(&twice));
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn files_with_and_without_exceptions_make_one_program() {
    if !has("g++", "files of both kinds") {
        return;
    }
    let plain = "#include <gossip/gossip.hpp>\nbool plain();\nbool plain() { std::error_code ec; \
                 gossip::config().set(\"name\", \"\\xff\", ec); return ec == gossip::errc::invalid_utf8; }\n";
    let throwing = "#include <gossip/gossip.hpp>\nbool plain();\nint main() { try { \
                    gossip::config().set(\"name\", \"\\xff\"); } catch (const gossip::error &) { \
                    return plain() ? 0 : 2; } return 1; }\n";
    let object = program_dir().join("plain.o");
    let mut part = Command::new("g++");
    part.args(["-std=c++17", "-fno-exceptions", "-c"]).arg("-I").arg(include_dir());
    run(part.arg(written("plain-part.cpp", plain)).arg("-o").arg(&object));
    let main = written("throwing-part.cpp", throwing);
    let flags = ["-std=c++17", object.to_str().expect("the path is text")];

    let program = compile("g++", main.to_str().expect("the path is text"), "both-parts", &flags);

    run(&mut Command::new(program));
}

/// Programs that must not compile, and what the compiler says instead.
#[test]
#[ignore = "slow"]
fn mistakes_are_found_by_the_compiler() {
    if !has("g++", "programs that must not compile") {
        return;
    }
    let mistakes = [
        ("(void)pool.members().find(\"ada\");", "deleted", true),
        ("(void)gossip::owners(\"key\", pool.members());", "deleted", true),
        ("gossip::node two = std::move(node), three = two;", "deleted", true),
        (
            "struct d : gossip::delegate { gossip::verdict allow_tcp_ping(std::string_view) override { return {}; } };\
          node.register_pool(gossip::pool_config(1), std::make_unique<d>());",
            "never asked",
            true,
        ),
        ("node.start();", "no matching function", false),
    ];
    for (index, (code, says, exceptions)) in mistakes.into_iter().enumerate() {
        let text = format!(
            "#include <gossip/gossip.hpp>\nvoid f(gossip::node &node, gossip::pool &pool);\n\
             void f(gossip::node &node, gossip::pool &pool) {{ (void)node, (void)pool; {code} }}\n"
        );
        let source = written(&format!("mistake{index}.cpp"), &text);
        let mut check = Command::new("g++");
        check.args(["-std=c++17", "-fsyntax-only"]).arg("-I").arg(include_dir()).arg(&source);
        if !exceptions {
            check.arg("-fno-exceptions");
        }
        let output = check.output().expect("the compiler runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(says), "{code}\n{said}");
    }
}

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

#[test]
#[ignore = "slow"]
fn the_example_in_the_header_compiles() {
    if !has("g++", "the example in gossip.hpp") {
        return;
    }
    let header = fs::read_to_string(include_dir().join("gossip/gossip.hpp")).expect("the header is there");
    let section =
        header.split(" * Overview\n").nth(1).and_then(|rest| rest.split(" * The function with").next());
    let lines = section.expect("it has an example").lines().filter_map(|line| line.strip_prefix(" *     "));
    let example = lines.collect::<Vec<_>>().join("\n").replace("int main()", "void serve(int);\nint main()");
    let source = written("header-example.cpp", &example);

    let mut check = Command::new("g++");
    run(check.args(["-std=c++17", "-fsyntax-only"]).args(WARNINGS).arg("-I").arg(include_dir()).arg(source));
    assert!(example.contains("node.start();"), "{example}");
}

#[test]
#[ignore = "slow"]
fn the_fragments_in_the_manual_compile() {
    if !has("g++", "the fragments in cpp.md") {
        return;
    }
    let pages = ["docs/cpp.md", "docs/callbacks.md"];
    let manual = pages.map(|page| fs::read_to_string(root().join(page)).expect("the page is there")).concat();
    let blocks = manual.split("```cpp\n").skip(1).filter_map(|rest| rest.split("```").next());
    // tests/pages runs the program, and loops.rs checks the fragment for asio.
    // The one for gRPC is part of its example.
    let elsewhere = ["int main", "async_wait", "grpc::"];
    let fragments = blocks.filter(|block| !elsewhere.iter().any(|word| block.contains(word)));
    let scopes: Vec<_> = fragments.map(|fragment| format!("{{\n{fragment}}}\n")).collect();
    assert!(scopes.len() > 2, "only {} fragments found", scopes.len());
    let text = format!(
        "#include <gossip/gossip.hpp>\n#include <iostream>\nusing namespace std::chrono_literals;\n\
         void f(gossip::node &node, gossip::pool &pool, gossip::texts &seeds) {{\n{}}}\n",
        scopes.concat()
    );

    let mut check = Command::new("g++");
    check.args(["-std=c++17", "-fsyntax-only"]).arg("-I").arg(include_dir());
    run(check.arg(written("manual.cpp", &text)));
}

#[test]
#[ignore = "slow"]
fn the_chat_tells_who_is_there_and_what_they_say() {
    if !has("g++", "the chat") {
        return;
    }
    let program = compile("g++", "examples/cpp/pool.cpp", "example-pool", &["-std=c++17"]);
    let mut blue = Chatter::start(&program, &["blue", "0"]);
    let addr = blue.hears("+ blue at ").replace("+ blue at ", "");
    let mut green = Chatter::start(&program, &["green", "0", &addr]);

    blue.hears("+ green at ");
    green.hears("+ blue at ");
    green.says("hello\n/who\n");
    assert_eq!(green.hears("blue at"), format!("blue at {addr} is alive"));
    assert_eq!(blue.hears("green: "), "green: hello");
    green.says("/quit\n");
    blue.hears("- green left");
    green.ends();
    blue.ends();
}

#[test]
#[ignore = "slow"]
fn the_rejoin_example_reconnects_and_explains_a_failure() {
    if has("g++", "the example rejoin") {
        let source = "examples/cpp/rejoin.cpp";
        check_rejoin_example(&compile("g++", source, "example-rejoin", &["-std=c++17"]));
    }
}

#[test]
#[ignore = "slow"]
fn one_port_serves_pools_http_and_a_service() {
    if !has("g++", "the example of one port") {
        return;
    }
    let program = compile("g++", "examples/cpp/one_port.cpp", "example-one-port", &["-std=c++17"]);
    let mut blue = Chatter::start(&program, &["blue", "0"]);
    let url = blue.hears("http://");
    let addr = url.trim_start_matches("http://").trim_end_matches('/').to_owned();
    let mut green = Chatter::start(&program, &["green", "0", &addr]);
    blue.hears("+ green");
    green.hears("+ blue");

    let mut http = TcpStream::connect(&addr).expect("it listens");
    http.write_all(b"GET / HTTP/1.1\r\n\r\n").expect("it listens");
    let mut page = String::new();
    http.read_to_string(&mut page).expect("it answers");

    assert!(page.contains("200 OK") && page.contains(&format!("blue at {addr}\n")), "{page}");
    green.hears("news: blue was asked by 127.0.0.1:");
}

#[test]
#[ignore = "needs gRPC"]
fn grpc_calls_of_any_size_share_the_port_with_gossip() {
    if !has_header("g++", "grpcpp/support/config.h", "gRPC") || !has("pkg-config", "gRPC") {
        return;
    }
    let grpc = run(Command::new("pkg-config").args(["--cflags", "--libs", "grpc++"]));
    // The libraries come before the source, where some linkers would drop them.
    let mut flags = vec!["-std=c++17", "-g0", "-Wl,--no-as-needed"];
    flags.extend(grpc.split_whitespace());
    let program = compile("g++", "examples/cpp/grpc/echo.cpp", "example-grpc", &flags);
    let mut ada = Chatter::start(&program, &["ada", "0"]);
    let addr = ada.hears("+ ada at ").replace("+ ada at ", "");
    let mut bob = Chatter::start(&program, &["bob", "0", &addr]);
    ada.hears("+ bob at ");
    bob.hears("+ ada at ");

    for size in [0, 1, 100_000, 1 << 20, 5 << 20, 16 << 20].repeat(2) {
        ada.says(&format!("bob {size}\n"));
        bob.says(&format!("ada {size}\n"));
        assert_eq!(ada.hears("bob "), format!("bob echoed {size} bytes"));
        assert_eq!(bob.hears("ada "), format!("ada echoed {size} bytes"));
    }
    ada.ends();
    bob.ends();
}

#[test]
#[ignore = "slow"]
fn durations() {
    passes("durations");
}
