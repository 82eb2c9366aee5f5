//! What callers see of a topic in trouble: one that is quiet beside a flood, and one whose first owner is stuck.

use std::time::Duration;

use crate::findings::{Check, Findings};
use crate::load::healthy::RECOVERY;
use crate::load::service::{Handler, Service, TICK, TRANSIT};

/// One or two callers flood a topic. It runs out of time, or reaches its limit long before that.
pub fn flood(mut service: Service, findings: &mut Findings) {
    let [quiet, server, first, second] = service.spawn(Duration::ZERO);
    let (workers, time) = (service.draw(1..=2) as usize, TICK * service.draw(2..=5));
    let (limit, timeout) = if service.draw(0..=2) == 0 { (20, 500) } else { (1024, service.draw(60..=100)) };
    service.serve(server, "work", Handler { workers, time, limit, ..Handler::QUICK });
    let flooders = &[first, second][..service.draw(1..=2) as usize];
    let per_tick = f64::from(service.draw(2..=6)) * workers as f64 * TICK.div_duration_f64(time);
    let (mut due, mut measured) = (0.0, Vec::new());
    for tick in 0..700 {
        due += per_tick;
        while due >= 1.0 {
            let flooder = flooders[service.requests.len() % flooders.len()];
            service.request(flooder, &[server], "work", 0, TICK * timeout);
            due -= 1.0;
        }
        if tick % 25 == 0 {
            let like = timeout * service.draw(8..=12) / 10;
            let index = service.request(quiet, &[server], "work", 0, TICK * like);
            measured.extend((tick >= 350).then_some(index));
        }
        service.run_for(TICK);
    }
    service.run_for(TICK * 120);

    let lost = measured.iter().filter(|&&index| !service.requests[index].has_reply()).count();
    findings.check(Check::Fairness, lost * 10 <= measured.len(), || {
        format!("{lost} of {} are lost at {per_tick} a tick, {workers} x {time:?}, {timeout}", measured.len())
    });
    service.judge(findings);
}

/// All handlers of the first owner hang, and later return. The caller makes one request at a time, or many.
pub fn stuck_owner(mut service: Service, findings: &mut Findings) {
    let [ada, first, second] = service.spawn(Duration::ZERO);
    let hides_queue = service.draw(0..=1) == 0;
    service.serve(first, "get", Handler { workers: 2, hides_queue, ..Handler::QUICK });
    service.set_time(Duration::from_secs(1000));
    service.serve(second, "get", Handler::QUICK);
    let (timeout, is_serial) = (TICK * service.draw(50..=100), service.draw(0..=1) == 0);
    let call_for = |service: &mut Service, timeouts: u32| {
        let (begin, end) = (service.requests.len(), service.world.now() + timeout * timeouts);
        while service.world.now() < end {
            if !is_serial || service.requests.last().is_none_or(|request| request.result.is_some()) {
                service.request(ada, &[first, second], "get", 0, timeout);
            }
            service.run_for(TICK * 4);
        }
        begin..service.requests.len()
    };

    call_for(&mut service, 4);
    let stuck = call_for(&mut service, 9);
    service.set_time(Duration::ZERO);
    service.answer_all();
    call_for(&mut service, RECOVERY);
    let recovered = call_for(&mut service, 1);
    service.run_for(timeout);

    // A handler that begins at once can't be tested without a request, so two in three timeouts are lost (rule 4 of
    // overload). A serial caller loses one in three, after the last two of the six that begin the cap (rule 3).
    let tests = if is_serial { 4 } else { 6 };
    let slow = (service.requests[stuck.clone()].iter())
        .filter(|it| !it.has_reply() || it.ended > it.begun + timeout / 8 + TRANSIT * 2)
        .count();
    findings.check(Check::StuckOwner, slow <= if hides_queue { tests } else { 0 }, || {
        format!("{slow} of {} were slow or lost; hidden: {hides_queue}, serial: {is_serial}", stuck.len())
    });
    for request in &service.requests[recovered] {
        findings.check(Check::Recovery, request.chosen == Some(0), || format!("{request:?} has moved on"));
    }
    service.judge(findings);
}
