//! Requests go to a list of members, and the first one goes silent.

use std::time::Duration;

use crate::findings::{Check, Findings};
use crate::load::service::{Handler, Service, TICK, TRANSIT};
use crate::plan::{MILLISECOND, SECOND};

pub fn trial(mut service: Service, findings: &mut Findings) {
    let [ada, first, unserved, next] = service.spawn(Duration::ZERO);
    let next = if service.draw(0..=3) == 0 { ada } else { next };
    let members = [first, unserved, next];
    service.serve(first, "get", Handler::QUICK);
    service.serve(next, "get", Handler::QUICK);
    let timeout = MILLISECOND * [300, 1000, 10_000, 60_000][service.draw(0..=3) as usize];
    let interval = TICK * service.draw(3..=20);
    let call_for = |service: &mut Service, time: Duration| {
        let (first, end) = (service.requests.len(), service.world.now() + time);
        while service.world.now() < end {
            service.request(ada, &members, "get", 0, timeout);
            service.run_for(interval);
        }
        first..service.requests.len()
    };

    let time = SECOND / 2 * service.draw(0..=2);
    let before = call_for(&mut service, time);
    service.run_for(TRANSIT);
    let recovers = service.draw(0..=1) == 0;
    if recovers {
        service.world.pause(first);
    } else {
        service.world.power_off(first);
    }
    call_for(&mut service, SECOND);
    let during = call_for(&mut service, if recovers { SECOND } else { SECOND * 6 });
    service.run_for(TRANSIT * 2);
    service.judge(findings);
    let mut phases = vec![(before, 0), (during, 2)];
    if recovers {
        service.world.resume(first);
        call_for(&mut service, SECOND * 2);
        phases.push((call_for(&mut service, SECOND / 2), 0));
        service.run_for(TRANSIT * 2);
    }

    for (phase, index) in phases {
        for request in &service.requests[phase] {
            let is_there =
                request.chosen == Some(index) && request.runs.iter().all(|(host, _)| *host == members[index]);
            let holds = request.has_reply() && is_there && request.ended <= request.begun + TRANSIT * 2;
            findings.check(Check::Failover, holds, || format!("{request:?} was for member {index}"));
        }
    }
    for request in &service.requests {
        findings.require(Check::Once, request.runs.len() <= 1, || format!("{request:?}"));
    }
}
