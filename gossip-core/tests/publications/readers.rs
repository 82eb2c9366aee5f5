//! Rule 6: readers with any size of queue and any way of reading, and nodes with many readers that hang.

use std::time::Duration;

use gossip_core::Subjects;

use crate::checks::{Check, Findings};
use crate::process::{DATA_LEN, LARGE, ROOM};
use crate::rooms::ROOMS;
use crate::run::{Act, Run};

const SECOND: Duration = Duration::from_secs(1);
const ALL: Subjects<'_> = Subjects::Prefix("");

/// So many short publications fill the room, like 4 MiB on a real node.
const PER_ROOM: usize = 48;

/// A reader takes at least its room in a second, beside one that reads at once.
pub fn healthy(run: &mut Run, findings: &mut Findings) {
    (run.reactions, run.batch) = (&[Act::Nothing], ROOM / 16);
    let [reader, quick, one, other] = [(); 4].map(|()| run.spawn());
    let is_shared = run.world.rng().chance(0.5);
    let room = run.choose(&[ROOM / 4, ROOM / 2, ROOM, if is_shared { 2 * ROOM } else { 6 * ROOM }]);
    run.world.set_subscription_room(run.processes[reader].host, room);
    let pace = (SECOND / run.choose(&[PER_ROOM, PER_ROOM + 5, 2 * PER_ROOM]) as u32, 1);
    if is_shared {
        run.processes[reader].subscribe_to_each(&mut run.world, pace);
    } else {
        run.processes[reader].subscribe(&mut run.world, ALL, pace);
    }
    run.processes[reader].readings[0].at_once = run.choose(&[1, 20, usize::MAX, usize::MAX]);
    run.processes[quick].subscribe(&mut run.world, ALL, (Duration::ZERO, 1));
    run.run_for(3 * SECOND);

    // The reader takes one full queue, and a second one fills meanwhile.
    let bytes = ROOM + room * if is_shared { 3 } else { 1 };
    for publisher in [one, other] {
        let len = run.choose(&[DATA_LEN, ROOM / 12, ROOM / 7, LARGE]);
        (run.processes[publisher].data_len, run.processes[publisher].burst) = (len, bytes / len);
    }
    run.run_for(35 * SECOND);

    findings.judge(run, true);
}

/// A reader empties its queue again and again. That earns it time, but less than it needs.
pub fn too_slow(run: &mut Run, findings: &mut Findings) {
    (run.reactions, run.batch) = (&[Act::Nothing], ROOM / 16);
    let [publisher, reader] = [(); 2].map(|()| run.spawn());
    let pace = (SECOND / run.choose(&[24, 30]), 1);
    run.processes[reader].subscribe(&mut run.world, ALL, pace);
    run.processes[reader].readings[0].at_once = usize::MAX;
    run.run_for(3 * SECOND);
    run.processes[publisher].data_len = ROOM / 7;
    run.processes[publisher].steady = (run.world.now(), &[16]);
    run.run_for(9 * SECOND);

    let waited = run.world.machine(run.processes[publisher].host).stats().publish_wait_duration.total();
    // It is waited for twice, each time for the 1.14 s that a full queue earns. Before that, it can look healthy.
    findings.expect(Check::DelayedOnce, waited <= 3 * SECOND, || format!("waited {waited:?}"));
}

/// Ten readers of one node hang, and get a burst one after the other. Then a healthy reader of that node gets one.
pub fn hanging(run: &mut Run, findings: &mut Findings) {
    (run.reactions, run.batch) = (&[Act::Nothing], ROOM / 16);
    let [publisher, server] = [(); 2].map(|()| run.spawn());
    // Some take a publication before they hang. One has first read a long stream quickly.
    for (index, room) in ROOMS[..10].iter().enumerate() {
        let pace = (60 * SECOND, if index == 0 { 4 * PER_ROOM } else { run.choose(&[1, 2]) });
        run.processes[server].subscribe(&mut run.world, Subjects::Exact(room), pace);
    }
    run.processes[server].subscribe(&mut run.world, Subjects::Exact(ROOMS[10]), (SECOND / 60, 1));
    run.run_for(3 * SECOND);

    let (begun, mut took) = (run.world.now(), Duration::ZERO);
    for index in 0..=10 {
        took = run.world.now().since(begun);
        run.processes[publisher].subjects = &ROOMS[index..=index];
        run.processes[publisher].burst = if index == 0 { 6 * PER_ROOM } else { 2 * PER_ROOM };
        while run.processes[publisher].burst > 0 {
            run.run_for(SECOND / 1000);
        }
    }
    run.run_for(5 * SECOND);

    // The stream itself takes half a second.
    findings.expect(Check::DelayedOnce, took <= SECOND * 26 / 10, || format!("ten bursts took {took:?}"));
    let events = &run.processes[server].readings[10].events;
    let is_whole = events.len() == 2 * PER_ROOM && events.iter().all(|(_, key)| key.is_some());
    findings.expect(Check::OthersUnharmed, is_whole, || {
        format!("{} events beside hanging readers", events.len())
    });
}
