//! Healthy pools in the shapes that real programs have. Batches are a sixteenth of the room, as on real nodes.

use std::time::Duration;

use gossip_core::Subjects;
use gossip_core::sim::link::{Latency, Quality};

use crate::checks::{Check, Findings};
use crate::process::{DATA_LEN, LARGE, ROOM};
use crate::run::{Act, Run};

const SECOND: Duration = Duration::from_secs(1);
const ALL: Subjects<'_> = Subjects::Prefix("");
const AT_ONCE: (Duration, usize) = (Duration::ZERO, 1);

/// Two and a half times the room, like 10 MiB on a real node.
const BURST: usize = 120;

const SHAPES: [fn(&mut Run, &mut Findings); 7] = [
    forwarding,
    many_subscriptions,
    distance,
    one_pause,
    many_publishers,
    long_beside_short,
    unlisted_subscriber,
];

pub fn play(run: &mut Run, findings: &mut Findings, number: u64) {
    (run.reactions, run.batch) = (&[Act::Nothing], ROOM / 16);
    SHAPES[number as usize % SHAPES.len()](run, findings);
}

fn subscriber(run: &mut Run, subjects: Subjects<'static>, pace: (Duration, usize)) -> usize {
    let number = run.spawn();
    run.processes[number].subscribe(&mut run.world, subjects, pace);
    number
}

fn publishers(run: &mut Run, counts: &[usize]) -> Vec<usize> {
    (0..run.choose(counts)).map(|_| run.spawn()).collect()
}

fn set_round_trip(run: &mut Run, one: usize, others: &[usize], round_trip: Duration) {
    let quality = Quality::lan().with_latency(Latency::Fixed(round_trip / 2));
    for other in others {
        let (one, other) = (run.processes[one].host, run.processes[*other].host);
        run.world.set_quality_between(one, other, quality.clone());
        run.world.set_quality_between(other, one, quality.clone());
    }
}

/// Lets the pool form, and then begins the bursts together.
fn begin_bursts(run: &mut Run, publishers: &[usize], count: usize) {
    run.run_for(5 * SECOND);
    for number in publishers {
        let process = &mut run.processes[*number];
        process.burst = if process.data_len == LARGE { count / 12 } else { count };
    }
}

fn finish(run: &mut Run, findings: &mut Findings, seconds: u32) {
    run.run_for(seconds * SECOND);
    findings.judge(run, true);
}

/// A worker publishes a result for each job, and may hear its own results.
fn forwarding(run: &mut Run, findings: &mut Findings) {
    let (heard, pause) = (run.choose(&[ALL, Subjects::Prefix("a/")]), run.millis(&[1, 2, 5]));
    let worker = subscriber(run, heard, (pause, 1));
    run.processes[worker].readings[0].forwards = true;
    run.processes[worker].subjects = &["b/1"];
    subscriber(run, Subjects::Exact("b/1"), AT_ONCE);
    let sources = publishers(run, &[3, 5]);
    for source in &sources {
        run.processes[*source].subjects = &["a/1", "a/2"];
    }
    begin_bursts(run, &sources, BURST);
    finish(run, findings, 25);
}

/// A server has hundreds of subscriptions, most of them in shared queues. More begin during the burst.
fn many_subscriptions(run: &mut Run, findings: &mut Findings) {
    let (server, sources) = (subscriber(run, ALL, AT_ONCE), publishers(run, &[1, 2]));
    begin_bursts(run, &sources, BURST / 2);
    for round in 0..70 {
        let pause = run.millis(&[0, 0, 100]);
        run.processes[server].subscribe_to_each(&mut run.world, (pause, 8));
        if round >= 40 {
            run.run_for(Duration::from_millis(1));
        }
    }
    finish(run, findings, 18);
}

fn distance(run: &mut Run, findings: &mut Findings) {
    let (publisher, near, far) = (run.spawn(), subscriber(run, ALL, AT_ONCE), subscriber(run, ALL, AT_ONCE));
    let round_trip = run.millis(&[70, 150, 300]);
    set_round_trip(run, far, &[publisher, near], round_trip);
    run.processes[publisher].data_len = run.choose(&[DATA_LEN, ROOM / 30, ROOM / 8, LARGE]);
    begin_bursts(run, &[publisher], BURST);
    finish(run, findings, 55);
}

/// A reader pauses once during a long stream.
fn one_pause(run: &mut Run, findings: &mut Findings) {
    let (publisher, reader) = (run.spawn(), subscriber(run, ALL, (Duration::from_millis(4), 1)));
    run.run_for(5 * SECOND);
    run.processes[publisher].steady = (run.world.now(), &[2]);
    let (delay, pause) = (run.world.rng().up_to(SECOND), run.millis(&[700, 1200, 2000]));
    run.run_for(delay);
    run.processes[reader].readings[0].resumes = run.world.now() + pause;
    run.run_for(pause + SECOND);
    run.calm_down();
    run.run_for(15 * SECOND);

    findings.judge(run, pause < SECOND);
    let losses = run.processes[reader].readings[0].events.iter().filter(|(_, key)| key.is_none()).count();
    findings.expect(Check::OnePauseOneLoss, losses <= 1, || format!("{losses} losses after {pause:?}"));
}

/// The reader takes one and a half times its room in a second, so a round over the publishers takes more than 2 s.
fn many_publishers(run: &mut Run, findings: &mut Findings) {
    let (reader, sources) = (subscriber(run, ALL, (SECOND / 6, 12)), publishers(run, &[15, 19]));
    if run.world.rng().chance(0.3) {
        set_round_trip(run, reader, &sources, Duration::from_millis(40));
    } else {
        for source in &sources {
            run.processes[*source].data_len = LARGE;
        }
    }
    begin_bursts(run, &sources, 72);
    finish(run, findings, 35);
}

/// Short publications, also those of the reader's own node, must leave room for long ones.
fn long_beside_short(run: &mut Run, findings: &mut Findings) {
    let (reader, long) = (subscriber(run, ALL, (SECOND / 20, 3)), run.spawn());
    let mut sources = publishers(run, &[2, 3]);
    sources.extend([reader, long]);
    run.processes[long].data_len = LARGE;
    begin_bursts(run, &sources, 2 * BURST);
    finish(run, findings, 35);
}

/// A client comes and goes while a subscriber is paused for longer than its first call waits. Only the seeds list that
/// subscriber meanwhile, so the client's leave must learn of it from them.
fn unlisted_subscriber(run: &mut Run, findings: &mut Findings) {
    publishers(run, &[2, 3]);
    let paused = subscriber(run, ALL, AT_ONCE);
    run.run_for(5 * SECOND);
    let span = run.millis(&[2200, 2500, 3000]);
    run.pause(run.processes[paused].host, span);
    let client = run.spawn();
    (run.processes[client].burst, run.processes[client].will_leave) = (3, true);
    finish(run, findings, 10);
}
