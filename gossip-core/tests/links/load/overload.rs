//! A topic gets more requests than its workers can answer: for a long time, or in one burst.

use std::time::Duration;

use gossip_core::sim::HostId;

use crate::findings::{Check, Findings};
use crate::load::service::{Handler, Service, TICK, TRANSIT};

/// A caller and a server, whose handler takes between a fifth and a twentieth of the timeout.
fn start(service: &mut Service) -> ([HostId; 2], Handler, Duration) {
    let hosts = service.spawn(Duration::ZERO);
    let (workers, time) = (service.draw(1..=3) as usize, TICK * service.draw(8..=15));
    let handler = Handler { workers, time, hides_queue: service.draw(0..=2) == 0, ..Handler::QUICK };
    service.serve(hosts[1], "work", handler);
    // A hidden queue can't be steered if a timeout has room for only a few requests; see bench/reliability.md.
    (hosts, handler, time * service.draw(if handler.hides_queue { 9..=20 } else { 5..=20 }))
}

pub fn lasting(mut service: Service, findings: &mut Findings) {
    let ([ada, bob], handler, timeout) = start(&mut service);
    let factor = [1.4, 1.4, 2.0, 2.0, 4.0, 10.0][service.draw(0..=5) as usize];
    let capacity = handler.workers as f64 / handler.time.as_secs_f64();
    let (start, mut due) = (service.world.now(), 0.0);
    let mut offer = |service: &mut Service| {
        due += capacity * factor * TICK.as_secs_f64() * f64::from(service.draw(0..=2));
        while due >= 1.0 {
            service.request(ada, &[bob], "work", 0, timeout);
            due -= 1.0;
        }
        service.run_for(TICK);
    };
    // The topic may refuse nothing before its first miss.
    while !service.requests.iter().any(|request| matches!(request.result, Some(Err(_)))) {
        offer(&mut service);
    }
    let measured_from = if handler.hides_queue {
        // Handlers that have begun can't be stopped. At N times the capacity, they need about N timeouts.
        start + Duration::from_secs_f64(service.requests.len() as f64 / capacity) + timeout
    } else {
        service.world.now() + timeout / 2
    };
    let end = measured_from + handler.time * 40;
    while service.world.now() < end {
        offer(&mut service);
    }
    service.run_for(timeout);

    let setup = format!("{factor} times the capacity of {handler:?}, within {timeout:?}");
    let replies = service
        .requests
        .iter()
        .filter(|it| it.has_reply() && (measured_from..end).contains(&it.ended))
        .count();
    let possible = 40 * handler.workers;
    findings.check(Check::Goodput, replies * 10 >= possible * 9, || {
        format!("{replies} of {possible} replies at {setup}")
    });
    let rest: Vec<_> =
        service.requests.iter().filter(|it| it.begun >= measured_from && !it.has_reply()).collect();
    let late =
        rest.iter().filter(|it| !it.is_not_taken() || it.ended > it.begun + timeout / 2 + TRANSIT).count();
    let what = || format!("{late} of {} refusals are late at {setup}", rest.len());
    findings.check(Check::Shedding, late <= rest.len().div_ceil(10), what);
    service.judge(findings);
}

/// Sends a burst that fits its timeout. Then it sends another, and cancels that or lets the server leave.
pub fn burst(mut service: Service, findings: &mut Findings) {
    let ([ada, bob], handler, timeout) = start(&mut service);
    let count = handler.workers * (timeout.mul_f64(0.9) - TICK * 3).div_duration_f64(handler.time) as usize;
    let gap = service.draw(0..=2);
    for _ in 0..count {
        service.request(ada, &[bob], "work", 0, timeout);
        service.run_for(TICK * gap);
    }
    service.run_for(timeout);
    for request in &service.requests {
        findings
            .check(Check::Burst, request.has_reply(), || format!("{request:?} of {count} for {handler:?}"));
    }
    let is_in_order = service.requests.is_sorted_by_key(|request| request.runs.first());
    findings.require(Check::Burst, is_in_order, || "the order has changed".to_owned());

    let second: Vec<_> = (0..count).map(|_| service.request(ada, &[bob], "work", 0, timeout * 100)).collect();
    service.run_for(TRANSIT);
    if service.draw(0..=1) == 0 {
        if service.draw(0..=1) == 0 {
            service.world.reset_connections(ada, bob);
        }
        second.into_iter().for_each(|index| service.cancel(index));
        service.run_for(timeout);
    } else {
        let leave = service.world.leave_within(bob, timeout * 100);
        service.run_for(timeout);
        findings.check(Check::Leave, service.world.outcome(bob, leave).is_some(), || {
            "the leave is open".to_owned()
        });
        for request in &service.requests[count..] {
            findings.require(Check::Leave, request.has_reply(), || format!("{request:?} during a leave"));
        }
    }
    service.judge(findings);
}

/// Handlers that run in parallel become slow. They have no queue, so they can still answer a burst.
pub fn parallel(mut service: Service, findings: &mut Findings) {
    let [ada, bob] = service.spawn(Duration::ZERO);
    service.serve(bob, "work", Handler::QUICK);
    let (slow, gap) = (TICK * service.draw(10..=80), TICK * service.draw(2..=10));

    for (time, count, gap) in [(TICK, 3, gap), (slow, 60, gap), (slow, 100, Duration::ZERO)] {
        service.set_time(time);
        for _ in 0..count {
            service.request(ada, &[bob], "work", 0, TICK * 100);
            service.run_for(gap);
        }
    }
    service.run_for(TICK * 100);

    for request in &service.requests {
        findings.check(Check::Burst, request.has_reply(), || format!("{request:?} takes {slow:?}"));
    }
}

/// Prints the table of bench/reliability.md.
#[test]
#[ignore = "slow"]
fn a_hidden_queue_costs_replies_when_an_overload_begins() {
    // The load in tenths of the capacity, for the first three seconds of each ten, and for the rest.
    for (name, wave, between) in [("2 times", 20, 20), ("10 times", 100, 100), ("waves", 30, 4)] {
        let [visible, hidden] = [false, true].map(|hides_queue| {
            let mut service = Service::new(gossip_core::sim::World::new(1).quiet());
            let [ada, bob] = service.spawn(Duration::ZERO);
            service.serve(bob, "work", Handler { workers: 1, time: TICK * 5, hides_queue, ..Handler::QUICK });
            let mut due = 0;
            for tick in 0..6000 {
                due += if tick % 1000 < 300 { wave } else { between };
                for _ in 0..due / 50 {
                    service.request(ada, &[bob], "work", 0, TICK * 100);
                }
                due %= 50;
                service.run_for(TICK);
            }
            service.requests.iter().filter(|request| request.has_reply()).count()
        });
        println!("| {name} | {visible} | {hidden} |");
        assert!(visible >= if wave == between { 1080 } else { 650 } && hidden * 2 >= visible);
    }
}
