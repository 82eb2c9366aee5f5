//! Programs that serve topics and call them. A handler replies at once, and callers ignore their results.

use std::time::Duration;

use gossip_core::internal::pool::api::request::IncomingRequest;

use crate::checks::servers;
use crate::manual::{millis, secs};
use crate::mix::pick;
use crate::process::Pid;
use crate::run::Run;
use crate::traffic::any_member;

pub const TOPICS: [&str; 2] = ["sessions", "prices"];

/// Spreads some calls and changes of the handlers over `time`.
pub fn plan(run: &mut Run, time: Duration) {
    if !run.mix.has_services {
        return;
    }
    for _ in 0..pick(&[2, 6, 20], &mut run.rng) {
        let delay = run.rng.up_to(time);
        run.after(delay, |run| {
            let Some(pid) = any_member(run) else { return };
            let topic = pick(&TOPICS, &mut run.rng);
            if run.rng.chance(0.3) { switch_handler(run, pid, topic) } else { call(run, pid, topic) }
        });
    }
}

/// A program has started, and has begun to join. It serves and calls without waiting until it is ready.
pub fn on_start(run: &mut Run, pid: Pid) {
    if !run.mix.has_services {
        return;
    }
    for topic in pick(&[&[][..], &[], &TOPICS[..1], &TOPICS, &TOPICS], &mut run.rng) {
        switch_handler(run, pid, topic);
    }
    // In a large pool, a few callers are enough.
    if run.rng.chance(3.0 / run.mix.size as f64) {
        let topic = pick(&TOPICS, &mut run.rng);
        call(run, pid, topic);
    }
    // The members may still list the former process as a server.
    if run.predecessor(pid).is_some() {
        for topic in TOPICS {
            if let Some(caller) = any_member(run) {
                call(run, caller, topic);
            }
        }
    }
}

fn switch_handler(run: &mut Run, pid: Pid, topic: &'static str) {
    let host = run.processes[pid].host;
    if run.processes[pid].handlers.insert(topic) {
        run.step(|run| format!("{} serves {topic}", run.processes[pid]));
        run.world.serve(host, topic, 64).unwrap();
    } else {
        run.step(|run| format!("{} stops serving {topic}", run.processes[pid]));
        run.processes[pid].handlers.remove(topic);
        run.world.stop_serving(host, topic);
    }
}

fn call(run: &mut Run, pid: Pid, topic: &'static str) {
    let host = run.processes[pid].host;
    let timeout = pick(&[millis(300), secs(3)], &mut run.rng);
    if run.rng.chance(0.3) {
        run.step(|run| format!("{} asks all servers of {topic}", run.processes[pid]));
        run.world.request_all(host, None, topic, "", timeout).unwrap();
    } else {
        let key = pick(&[None, Some("a"), Some("b"), Some("c")], &mut run.rng);
        run.step(|run| format!("{} calls {topic} with the key {key:?}", run.processes[pid]));
        run.world.call_service(host, topic, key.map(str::as_bytes), "", timeout).unwrap();
    }
}

pub fn on_request(run: &mut Run, pid: Pid, request: &IncomingRequest) {
    run.log(format_args!("    {}: request for {}", run.processes[pid], request.topic));
    servers::on_request(run, pid);
    run.world.respond(run.processes[pid].host, request.id, Ok("done".into()));
}
