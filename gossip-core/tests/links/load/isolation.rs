//! Two healthy members call each other, while other members and topics use up all the memory that they can get.

use std::time::Duration;

use gossip_core::Outcome;
use gossip_core::sim::HostId;

use crate::findings::{Check, Findings};
use crate::load::service::{Handler, LARGE, MEMORY, Service, TICK, TRANSIT, numbered};
use crate::plan::{MILLISECOND, SECOND};

pub fn trial(mut service: Service, findings: &mut Findings) {
    let [ada, bob, bad_server, bad_caller] = service.spawn(Duration::ZERO);
    service.serve(bob, "healthy", Handler::QUICK);
    service.serve(bob, "stuck", Handler { workers: 0, ..Handler::QUICK });
    service.serve(bob, "download", Handler { time: TICK * 10, reply: LARGE, ..Handler::QUICK });
    service.serve(bad_server, "upload", Handler::QUICK);
    let timeout = MILLISECOND * service.draw(2000..=4000);
    let len = LARGE * service.draw(1..=3) as usize;
    let troubles = service.draw(1..=15);
    let [uploads, sends, sticks, downloads] = [1, 2, 4, 8].map(|bit| troubles & bit != 0);

    service.request(ada, &[bad_server], "upload", 0, timeout);
    for _ in 0..70 * usize::from(downloads) {
        service.request(bad_caller, &[bob], "download", 0, timeout);
    }
    service.run_for(TRANSIT);
    strike(&mut service, bad_server);
    strike(&mut service, bad_caller);

    let (mut requests, mut messages) = (Vec::new(), Vec::new());
    for _ in 0..10 {
        for _ in 0..10 {
            if uploads {
                service.request(ada, &[bad_server], "upload", len, timeout);
            }
            if sends {
                service.send(ada, bad_server, numbered(0, len), timeout);
            }
            if sticks {
                service.request(ada, &[bob], "stuck", len, timeout);
            }
        }
        for topic in ["healthy", "healthy", "download"] {
            requests.push(service.request(ada, &[bob], topic, LARGE, SECOND / 2));
        }
        messages.push(service.send(ada, bob, numbered(0, LARGE), SECOND / 2));
        service.run_for(TICK * 10);
    }

    let held = |service: &Service| {
        let [caller, receiver] = [ada, bob].map(|host| service.world.machine(host).stats());
        [caller.call_bytes_outbound as usize, receiver.call_bytes_inbound as usize]
    };
    let [outbound, inbound] = held(&service);
    findings.arm(Check::Modest, outbound.max(inbound) >= MEMORY);
    // Messages wait at their sender, however many there are. The receiver has a limit for requests and one for replies.
    let is_bounded = (sends || outbound <= MEMORY * 3 / 2) && inbound <= MEMORY * 5 / 2;
    findings.check(Check::Memory, is_bounded, || format!("{outbound} and {inbound} bytes are held"));

    service.run_for(timeout + TRANSIT);
    let [outbound, inbound] = held(&service);
    // Each result that its caller never confirms leaves a blank.
    findings.check(Check::Freed, outbound == 0 && inbound <= 70 * 256, || {
        format!("{outbound} and {inbound} bytes are left")
    });
    for request in requests.into_iter().map(|index| &service.requests[index]) {
        findings.require(Check::Modest, request.has_reply(), || format!("{request:?}"));
    }
    for outcome in messages.into_iter().map(|task| service.world.outcome(ada, task)) {
        findings.require(Check::Modest, matches!(outcome, Some(Outcome::Sent(_))), || format!("{outcome:?}"));
    }
    for request in service.requests.iter().filter(|request| request.topic == "stuck") {
        findings.require(Check::Shedding, request.is_not_taken(), || format!("{request:?}"));
    }
    service.judge(findings);
}

fn strike(service: &mut Service, host: HostId) {
    match service.draw(0..=2) {
        0 => service.world.pause(host),
        1 => service.world.power_off(host),
        _ => service.world.kill(host),
    }
}
