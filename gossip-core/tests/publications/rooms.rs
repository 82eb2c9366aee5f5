//! Members that want few of the subjects, and change their subscriptions under load. Their hints may be late or lost.

use std::sync::mpsc;
use std::time::Duration;

use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, Received, SubscriptionId, TURN_TIME_MAX, World};
use gossip_core::{State, Subjects, Time};

use crate::checks::{Check, Findings};
use crate::process::{DATA_LEN, Fate, ROOM, Reading};
use crate::run::{Act, Run};
use crate::scenarios::{count_bytes_to, publish, subscribe};

const SECOND: Duration = Duration::from_secs(1);
pub static ROOMS: [&str; 12] =
    ["a/1", "a/2", "a/3", "b/1", "b/2", "b/3", "c/1", "c/2", "c/3", "d/1", "d/2", "d/3"];

const AT_ONCE: (Duration, usize) = (Duration::ZERO, 1);

/// The time for so many messages in a row. Each waits for the end of its sender's turn, and then crosses the network.
fn trips(count: u32, latency: Duration) -> Duration {
    count * (TURN_TIME_MAX + latency)
}

pub fn changes(run: &mut Run, findings: &mut Findings) {
    (run.reactions, run.batch) = (&[Act::Nothing], 4 * ROOM);
    let (latency, loses_hints) = (run.millis(&[1, 1, 30, 120]), run.world.rng().chance(0.3));
    run.world.set_quality(Quality::lan().with_latency(Latency::Fixed(latency)));
    let members = [(); 4].map(|()| run.spawn());
    run.run_for(3 * SECOND);
    for member in members {
        enter_room(run, member);
    }
    let [publisher, second, listeners @ ..] = members;
    for member in [publisher, second] {
        run.processes[member].subjects = &ROOMS;
        run.processes[member].steady = (run.world.now(), &[20, 100, 400]);
    }
    run.run_for(6 * SECOND);
    if loses_hints {
        // The publisher's own links connect again, but those of its listeners can't.
        let host = run.processes[publisher].host;
        run.world.stop_accepting(host);
        for listener in listeners {
            run.world.reset_connections(host, run.processes[listener].host);
        }
    }
    let settled = run.world.now();
    let (recorder, hellos) = mpsc::channel();
    run.world.intercept(move |write| {
        if write.is_outbound && !write.is_frame {
            let _ = recorder.send(((write.from, write.to), write.at));
        }
        write.bytes
    });
    for _ in 0..16 {
        let (member, pause) = (run.choose(&members), run.millis(&[0, 10, 100, 1000, 3000]));
        let former = run.processes[member].readings.len() - 1;
        // The checks allow an ending subscription only the delays of a healthy pool.
        if !loses_hints && run.world.rng().chance(0.7) {
            run.processes[member].unsubscribe(&mut run.world, former);
        }
        enter_room(run, member);
        run.run_for(pause);
    }
    run.calm_down();
    run.run_for(20 * SECOND);

    findings.judge(run, true);
    let hellos: Vec<_> = hellos.try_iter().collect();
    for (process, reading) in run.processes.iter().flat_map(|it| it.readings.iter().map(move |one| (it, one)))
    {
        for (at, (sender, index)) in reading.events.iter().filter_map(|(at, key)| Some((*at, (*key)?))) {
            let made = run.processes[sender].made[index].ended.max(settled);
            let what =
                || format!("{:?} from {made:?} comes at {at:?}, for {:?}", (sender, index), reading.called);
            if loses_hints && sender == publisher {
                findings.expect(Check::LostHintOnlyDelays, at <= made + 5 * SECOND, what);
            } else {
                let link = (process.host, run.processes[sender].host);
                let announced = |it: &Reading| announced_at(it.called, link, &hellos, latency);
                // A batch may first have to wait for the acknowledgement of the one before it. One that crosses a new
                // filter of its member is built again, and perhaps the batch before it too.
                let is_crossed = |it: &Reading| it.called < at && made < announced(it) + trips(5, latency);
                let count = if process.readings.iter().any(is_crossed) { 5 } else { 3 };
                let due = made.max(announced(reading) + trips(1, latency)) + trips(count, latency);
                findings.expect(Check::WantedComesAtOnce, at <= due, what);
            }
        }
    }
}

/// The host that has connected, and the one that has accepted.
type Link = (HostId, HostId);

/// When a member sends the hint for a new filter. If its idle link has closed, it first needs a round trip to connect, and
/// another for the response to its hello.
fn announced_at(called: Time, link: Link, hellos: &[(Link, Time)], latency: Duration) -> Time {
    let earlier =
        hellos.iter().filter(|(hosts, hello)| *hosts == link && *hello <= called + trips(2, latency));
    earlier.map(|(_, hello)| *hello + trips(2, latency)).fold(called, Time::max)
}

/// Bursts turn the log over within a round trip, directly after a `subscribe`, or while subscriptions change all the time.
pub fn bursts(run: &mut Run, findings: &mut Findings) {
    (run.reactions, run.batch) = (&[Act::Nothing], ROOM / 16);
    let (latency, has_faults) = (run.millis(&[1, 1, 30, 120]), run.world.rng().chance(0.4));
    run.world.set_quality(Quality::lan().with_latency(Latency::Fixed(latency)));
    let members = [(); 4].map(|()| run.spawn());
    run.run_for(3 * SECOND);
    for member in members {
        enter_room(run, member);
    }
    let [publisher, second, listeners @ ..] = members;
    for member in [publisher, second] {
        run.processes[member].subjects = &ROOMS;
        run.processes[member].steady = (run.world.now(), &[20, 100, 400]);
    }
    run.run_for(6 * SECOND);
    for _ in 0..8 {
        let (member, source) = (run.choose(&listeners), run.choose(&[publisher, second]));
        let (host, from) = (run.processes[member].host, run.processes[source].host);
        run.processes[source].burst += run.choose(&[0, 20, 150]);
        for _ in 0..run.choose(&[1, 1, 4, 150]) {
            // The first subscription stays, so that the checks see each loss that its node reports.
            let former = run.processes[member].readings.len() - 1;
            if former > 0 && (former > 4 || run.world.rng().chance(0.5)) {
                run.processes[member].unsubscribe(&mut run.world, former);
            }
            enter_room(run, member);
            run.run_for(Duration::from_millis(20));
        }
        enter_room(run, member);
        run.run_for(Duration::ZERO);
        run.processes[source].burst += run.choose(&[3, 150]);
        let (delay, span) = (run.world.rng().up_to(4 * latency), run.millis(&[700, 3000, 12_000]));
        run.run_for(delay);
        let fault = run.choose(&[Act::Nothing, Act::Freeze, Act::Isolate, Act::Loss]);
        match fault {
            _ if !has_faults => {}
            Act::Freeze => {
                run.pause(host, span);
                run.run_for(span + SECOND / 100);
            }
            Act::Isolate => {
                let _cut = run.world.cut(host, from);
                run.run_for(span);
            }
            Act::Loss => run.world.reset_connections(host, from),
            _ => {}
        }
        let pause = run.millis(&[100, 3000, 6000]);
        run.run_for(pause);
    }
    if run.world.rng().chance(0.5) {
        // The goodbye may omit what the newest subscription wants.
        run.run_for(10 * SECOND);
        enter_room(run, listeners[0]);
        run.run_for(Duration::ZERO);
        (run.processes[second].burst, run.processes[second].will_leave) = (10, true);
    }
    run.calm_down();
    run.run_for(SECOND * if has_faults { 60 } else { 30 });
    findings.judge(run, !has_faults);
}

/// A publisher, a member that wants only `b/1` and has told it so, and a reader of `a/1`.
fn hinted_pool(run: &mut Run) -> [usize; 3] {
    (run.reactions, run.batch) = (&[Act::Nothing], ROOM);
    run.config.enable_compression = false;
    let members @ [publisher, member, reader] = [(); 3].map(|()| run.spawn());
    run.processes[member].subscribe(&mut run.world, Subjects::Exact("b/1"), AT_ONCE);
    run.processes[reader].subscribe(&mut run.world, Subjects::Exact("a/1"), AT_ONCE);
    run.run_for(3 * SECOND);
    (run.processes[publisher].subjects, run.processes[publisher].burst) = (&["a/1"], 20);
    run.run_for(5 * SECOND);
    members
}

/// A member enters a room while it takes the publisher for dead, or afterwards. The publisher recovers, and crashes later.
pub fn false_death(run: &mut Run, findings: &mut Findings) {
    let [publisher, member, _] = hinted_pool(run);
    let (from, to) = (run.processes[publisher].host, run.processes[member].host);
    run.processes[publisher].subscribe(&mut run.world, Subjects::Exact("b/1"), AT_ONCE);
    run.processes[member].subjects = &["b/1"];
    run.processes[member].steady = (run.world.now(), &[1000]);
    run.run_for(2 * SECOND);
    run.world.pause(from);
    while run.world.state(to, from) != Some(State::Dead) {
        run.run_for(SECOND);
    }
    run.pause(from, SECOND);
    let delay = run.millis(&[0, 15_000]);
    run.run_for(delay);
    run.processes[member].subscribe(&mut run.world, Subjects::Exact("c/1"), AT_ONCE);
    run.run_for(20 * SECOND - delay);

    (run.processes[publisher].subjects, run.processes[publisher].burst) = (&["c/1"], 1);
    run.run_for(SECOND / 10);
    run.processes[publisher].end(run.world.now(), Fate::Crashed);
    run.world.kill(from);
    run.calm_down();
    run.run_for(30 * SECOND);

    findings.judge(run, false);
    let events = &run.processes[member].readings[1].events;
    let what = || format!("after a false death: {events:?}");
    findings.expect(Check::WantedComesAtOnce, events.iter().any(|(_, key)| key.is_some()), what);
    findings.expect(Check::LossIsReported, matches!(events.last(), Some((_, None))), what);
}

/// A client subscribes to a new subject for each reply. The server's other publications may pay for the hints.
pub fn reply_subjects(run: &mut Run, findings: &mut Findings) {
    let (latency, others) = (run.millis(&[1, 3]), run.choose(&[0, 1, 3, 6]));
    run.world.set_quality(Quality::lan().with_latency(Latency::Fixed(latency)));
    let [server, client, _] = hinted_pool(run).map(|number| run.processes[number].host);
    let world = &mut run.world;
    let jobs = subscribe(world, server, Subjects::Exact("jobs"));
    publish(world, client, "first", b"");
    for number in 0..30 {
        let (begun, subject) = (world.now(), format!("reply:{number}"));
        let (replies, _) = world.subscribe(client, &*subject).unwrap();
        world.publish(client, "jobs", b"", SECOND).unwrap();
        receive(world, server, jobs);
        for _ in 0..others {
            world.publish(server, "other", b"", SECOND).unwrap();
        }
        world.publish(server, &subject, b"", SECOND).unwrap();
        receive(world, client, replies);
        world.unsubscribe(client, replies);

        let took = world.now().since(begun);
        findings.expect(Check::WantedComesAtOnce, took <= trips(6, latency), || {
            format!("{subject} took {took:?}")
        });
    }
}

/// Returns at the moment at which the subscription has a publication.
fn receive(world: &mut World, host: HostId, id: SubscriptionId) {
    let end = world.now() + 10 * SECOND;
    while !matches!(world.next_publication(host, id), Some(Received::Publication(_))) {
        assert!(world.now() < end, "no publication has come");
        world.run_some(end, 1);
    }
}

/// A member gets next to nothing of a stream that it doesn't want. It then freezes, and the publisher leaves.
pub fn bystander(run: &mut Run, findings: &mut Findings) {
    let [publisher, member, _] = hinted_pool(run);
    let host = run.processes[member].host;
    let received = count_bytes_to(&mut run.world, host);
    run.processes[publisher].steady = (run.world.now(), &[10]);
    run.run_for(SECOND);
    run.calm_down();
    let bytes = received();
    findings.expect(Check::UnwantedCostsLittle, bytes < 100 * DATA_LEN / 8, || format!("{bytes} bytes"));

    run.pause(host, 15 * SECOND);
    (run.processes[publisher].burst, run.processes[publisher].will_leave) = (run.choose(&[1, 70]), true);
    run.run_for(40 * SECOND);

    findings.judge(run, false);
    let fate = run.processes[publisher].fate;
    findings.expect(Check::UnwantedCostsLittle, fate == Some(Fate::Left), || format!("{fate:?}"));
}

/// A distant member adds a filter in each round trip, beside a stream of which it wants a quarter. Then it stops adding them.
pub fn restless_member(run: &mut Run, findings: &mut Findings) {
    let [publisher, member, _] = hinted_pool(run);
    let (from, to) = (run.processes[publisher].host, run.processes[member].host);
    let latency = run.millis(&[20, 30]);
    let distant = Quality::lan().with_latency(Latency::Fixed(latency));
    run.world.set_quality_between(from, to, distant.clone());
    run.world.set_quality_between(to, from, distant);
    run.processes[publisher].subjects = &ROOMS[..4];
    run.processes[publisher].steady = (run.world.now(), &[8]);
    run.run_for(SECOND);
    for number in 0..60 {
        subscribe(&mut run.world, to, Subjects::Exact(&format!("user:{number}")));
        run.run_for(Duration::from_millis(35));
    }
    let calm = run.world.now() + trips(6, latency);
    run.run_for(SECOND);
    run.calm_down();
    run.run_for(20 * SECOND);

    findings.judge(run, true);
    let waited = run.world.machine(from).stats().publish_wait_duration.total();
    findings.expect(Check::UnwantedCostsLittle, waited.is_zero(), || format!("waited {waited:?}"));
    for &(at, key) in &run.processes[member].readings[0].events {
        let made = key.map_or(at, |(sender, index)| run.processes[sender].made[index].ended);
        let is_prompt = at <= made.max(calm) + trips(3, latency);
        findings
            .expect(Check::WantedComesAtOnce, is_prompt, || format!("{key:?} from {made:?} comes at {at:?}"));
    }
}

fn enter_room(run: &mut Run, member: usize) {
    let room = run.choose(&ROOMS);
    let subjects =
        if run.world.rng().chance(0.2) { Subjects::Prefix(&room[..2]) } else { Subjects::Exact(room) };
    run.processes[member].subscribe(&mut run.world, subjects, AT_ONCE);
}
