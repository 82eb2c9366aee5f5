//! Members that want few of the subjects, and change their subscriptions under load. Their hints may be late or lost.

use std::time::Duration;

use gossip_core::Subjects;
use gossip_core::sim::link::{Latency, Quality};

use crate::checks::{Check, Findings};
use crate::process::ROOM;
use crate::run::{Act, Run};

const SECOND: Duration = Duration::from_secs(1);
const ROOMS: [&str; 12] =
    ["a/1", "a/2", "a/3", "b/1", "b/2", "b/3", "c/1", "c/2", "c/3", "d/1", "d/2", "d/3"];

/// A new subscription's hint is sent within this time.
const ANNOUNCED_WITHIN: Duration = Duration::from_millis(50);

pub fn play(run: &mut Run, findings: &mut Findings) {
    // An eighth of a batch can be deferred.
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
    for reading in run.processes.iter().flat_map(|process| &process.readings) {
        for (at, (sender, index)) in reading.events.iter().filter_map(|(at, key)| Some((*at, (*key)?))) {
            let made = run.processes[sender].made[index].ended.max(settled);
            let what =
                || format!("{:?} from {made:?} comes at {at:?}, for {:?}", (sender, index), reading.called);
            if loses_hints && sender == publisher {
                findings.expect(Check::LostHintOnlyDelays, at <= made + 5 * SECOND, what);
            } else {
                // A batch may first have to wait for the acknowledgement of the one before it.
                let hinted = reading.called + ANNOUNCED_WITHIN + latency;
                findings.expect(Check::WantedComesAtOnce, at <= made.max(hinted) + 3 * latency, what);
            }
        }
    }
}

fn enter_room(run: &mut Run, member: usize) {
    let room = run.choose(&ROOMS);
    let subjects =
        if run.world.rng().chance(0.2) { Subjects::Prefix(&room[..2]) } else { Subjects::Exact(room) };
    run.processes[member].subscribe(&mut run.world, subjects, (Duration::ZERO, 1));
}
