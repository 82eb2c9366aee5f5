//! Compiles and runs each program of `tests/c`.

mod support;

use std::path::Path;
use std::process::Command;

use support::compile::compile_c;
use support::{has, include_dir, library_dir, root, run};

/// Compiles a program of `tests/c` and runs it.
fn passes(name: &str) {
    if has("cc", name) {
        run(&mut Command::new(compile_c(&format!("tests/c/{name}.c"))));
    }
}

#[test]
fn allocations() {
    passes("allocations");
}

#[test]
fn broadcast_and_heal() {
    passes("broadcast_and_heal");
}

#[test]
fn configuration() {
    passes("config");
}

#[test]
fn errors() {
    passes("errors");
}

#[test]
fn labels_and_keys() {
    passes("labels");
}

#[test]
fn lifecycle() {
    passes("lifecycle");
}

#[test]
fn logging() {
    passes("log");
}

#[test]
fn map_file() {
    passes("map_file");
}

#[test]
fn null_and_nonsense() {
    passes("nonsense");
}

#[test]
fn pools() {
    passes("pool");
}

#[test]
fn owners_of_keys() {
    passes("owners");
}

#[test]
fn the_port() {
    passes("port");
}

#[test]
fn the_process() {
    passes("process");
}

#[test]
fn signals_that_the_program_waits_for() {
    passes("sigwait");
}

#[test]
fn calls_in_a_constructor_do_not_wait_for_the_loader() {
    if !has("cc", "calls in a plugin's constructor") {
        return;
    }
    let sources = root().join("tests/c/plugins");
    let plugin = Path::new(env!("CARGO_TARGET_TMPDIR")).join("plugin.so");
    let host = plugin.with_file_name("plugin_host");
    run(Command::new("cc").args(["-shared", "-fPIC"]).arg(sources.join("plugin.c")).arg("-o").arg(&plugin));
    let mut cc = Command::new("cc");
    cc.args(["-std=c23", "-Wall", "-Wextra", "-Werror", "-rdynamic", "-I"]).arg(include_dir());
    cc.arg(sources.join("host.c")).arg("-o").arg(&host).arg("-L").arg(library_dir());
    run(cc.args(["-lgossip", "-ldl"]).arg(format!("-Wl,-rpath,{}", library_dir().display())));

    run(Command::new(host).arg(plugin));
}

#[test]
fn calls_that_do_not_wait() {
    passes("waiting");
}

/// With the code that other systems use instead of Linux's.
#[test]
fn signals_and_wake_pipes_without_linux() {
    for name in ["process", "queue"].into_iter().filter(|name| has("cc", name)) {
        run(Command::new(compile_c(&format!("tests/c/{name}.c"))).env("GOSSIP_TEST_PORTABLE", "1"));
    }
}

#[test]
fn asynchronous_calls() {
    passes("async");
}

#[test]
fn restarts_suspicions_and_room_for_broadcasts() {
    passes("events");
}

#[test]
fn the_shared_map() {
    passes("entries");
}

#[test]
fn connecting_workers() {
    passes("connect");
}

#[test]
fn workers_with_a_node_of_their_own() {
    passes("connect_config");
}

#[test]
fn opening_with_settings() {
    passes("open");
}

#[test]
fn services() {
    passes("services");
}

#[test]
fn leave_confirmed() {
    passes("leave_confirmed");
}

#[test]
fn headers() {
    passes("headers");
}

#[test]
fn publications() {
    passes("publications");
}

#[test]
fn publications_that_wait_or_are_lost() {
    passes("publication_waits");
}

#[test]
fn service_settings() {
    passes("service_settings");
}

#[test]
fn handlers_of_topics() {
    passes("handlers");
}

#[test]
fn requests() {
    passes("requests");
}

#[test]
fn cancelled_threads() {
    passes("cancel");
}

#[test]
fn exit_in_a_callback() {
    passes("exits");
}

#[test]
fn forked_children() {
    passes("forks");
}

#[test]
fn questions() {
    passes("questions");
}

#[test]
fn stats_and_metrics() {
    passes("stats");
}

#[test]
fn metrics_of_a_host() {
    passes("host_metrics");
}

#[test]
fn all_metrics_of_a_host() {
    passes("all_metrics");
}

#[test]
fn doctor() {
    passes("doctor");
}

#[test]
fn migration_of_a_whole_pool() {
    passes("migration");
}

#[test]
fn targets() {
    passes("targets");
}

#[test]
fn inherited_sockets() {
    passes("sockets");
}

#[test]
fn connections_as_descriptors() {
    passes("descriptors");
}

#[test]
fn shutdown() {
    passes("shutdown");
}

#[test]
fn callback_threads() {
    passes("callback_threads");
}

/// With GOSSIP_SOAK_CYCLES=10000 it takes minutes and says what it has measured.
#[test]
fn many_nodes_leave_nothing_behind() {
    if has("cc", "soak") {
        print!("{}", run(&mut Command::new(compile_c("tests/c/soak.c"))));
    }
}

#[test]
fn loading_the_library_does_nothing() {
    if !has("cc", "loading") {
        return;
    }
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("loading");
    let mut cc = Command::new("cc");
    cc.args(["-std=c23", "-Wall", "-Wextra", "-Werror", "-I"]).arg(include_dir());
    run(cc.arg(root().join("tests/c/loading.c")).arg("-o").arg(&program).arg("-ldl"));

    run(Command::new(program).arg(library_dir().join("libgossip.so")));
}

#[test]
fn queues() {
    passes("queue");
}

#[test]
fn senders_of_messages() {
    passes("messages");
}

#[test]
fn questions_by_a_queue() {
    passes("queue_questions");
}

#[test]
fn values_of_settings() {
    passes("values");
}

#[test]
fn a_child_that_returns_from_a_callback() {
    passes("embedding/fork_in_callback");
}

#[test]
fn a_thread_with_a_small_stack() {
    passes("embedding/small_stack");
}

#[test]
fn thread_local_destructors_that_hang() {
    passes("embedding/destructors");
}

#[test]
fn thread_local_destructors_without_linux() {
    if has("cc", "thread-local destructors") {
        run(Command::new(compile_c("tests/c/embedding/slow_destructor.c")).env("GOSSIP_TEST_PORTABLE", "1"));
    }
}

fn is_root(would_show: &str) -> bool {
    let is_root = run(Command::new("id").arg("-u")).trim() == "0";
    if !is_root {
        gossip_testing::skip(&format!("root, for {would_show}"));
    }
    is_root
}

#[test]
#[ignore = "needs root"]
fn calls_that_fail_at_the_limit_on_threads() {
    if is_root("a user with a limit on threads") {
        passes("embedding/thread_limit");
    }
}

#[test]
#[ignore = "needs root"]
fn a_static_program_in_an_empty_root() {
    if !has("cc", "a static program") || !is_root("chroot") {
        return;
    }
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("empty_root");
    let folder = program.with_extension("root");
    std::fs::create_dir_all(&folder).unwrap();
    let mut cc = Command::new("cc");
    cc.args(["-static", "-std=c23", "-Wall", "-Wextra", "-Werror", "-I"]).arg(include_dir());
    cc.arg(root().join("tests/c/embedding/empty_root.c")).arg(library_dir().join("libgossip.a"));
    run(cc.args(["-pthread", "-ldl", "-lm", "-Wl,--gc-sections", "-o"]).arg(&program));

    run(Command::new(program).arg(folder));
}
