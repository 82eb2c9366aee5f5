//! A topic gets more requests than its workers can answer: for a long time, or in one burst.
//!
//! The numbers of the rules are those under "Overload" in `LINKS.md`.

use std::ops::Range;
use std::time::Duration;

use gossip_core::Time;
use gossip_core::sim::HostId;

use crate::findings::{Check, Findings};
use crate::load::service::{Handler, Request, Service, TICK, TRANSIT};

/// The part of its capacity that a topic answers although it misses again. No rule gives this figure: it guards
/// against regressions, and the lowest measured part is 0.71.
const WITH_MISSES: f64 = 2.0 / 3.0;

/// A caller and a server, whose handler takes between a fifth and a twentieth of the timeout.
fn start(service: &mut Service) -> ([HostId; 2], Handler, Duration) {
    let hosts = service.spawn(Duration::ZERO);
    let (workers, time) = (service.draw(1..=3) as usize, TICK * service.draw(8..=15));
    let handler = Handler { workers, time, hides_queue: service.draw(0..=2) == 0, ..Handler::QUICK };
    service.serve(hosts[1], "work", handler);
    // A hidden queue can't be steered if a timeout has room for only a few requests; see bench/overload.md.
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
    // The first relapse comes within seven timeouts, and the calm after it must be seen too.
    let end = measured_from + if handler.hides_queue { timeout * 20 } else { handler.time * 40 };
    while service.world.now() < end {
        offer(&mut service);
    }
    service.run_for(timeout);

    let setup = format!("{factor} times the capacity of {handler:?}, within {timeout:?}");
    let overload =
        Overload { requests: &service.requests, measured: measured_from..end, capacity, timeout, setup };
    if handler.hides_queue {
        overload.judge_cap(findings, handler);
    } else {
        overload.judge_queue(findings, factor < 2.0);
    }
    service.judge(findings);
}

struct Overload<'a> {
    requests: &'a [Request],
    measured: Range<Time>,
    /// Requests a second.
    capacity: f64,
    timeout: Duration,
    setup: String,
}

impl Overload<'_> {
    /// The part of the capacity that the `events` have used during a `period`.
    fn usage(&self, events: impl Iterator<Item = Time>, period: &Range<Time>) -> f64 {
        let possible = self.capacity * period.end.since(period.start).as_secs_f64();
        events.filter(|at| period.contains(at)).count() as f64 / possible
    }

    fn ends(&self, is_meant: fn(&Request) -> bool) -> impl Iterator<Item = Time> {
        self.requests.iter().filter(move |it| is_meant(it)).map(|it| it.ended)
    }

    /// Rules 1 and 2. In a mild overload, refusals can pause, and the queue then grows until it misses again.
    fn judge_queue(&self, findings: &mut Findings, is_mild: bool) {
        let mut useful = Vec::new();
        for request in self.requests {
            // A refusal this early shortens the request's wait, and a review before half of its time notices that.
            let early = request.begun + TICK..request.begun + self.timeout * 3 / 8;
            let is_shedding = self.ends(Request::is_not_taken).any(|at| early.contains(&at));
            let waited = request.runs.first().map_or(request.ended, |run| run.1).since(request.begun);
            let longest = if is_shedding { self.timeout / 2 } else { self.timeout * 19 / 20 };
            let may_be_late = !is_shedding && !request.runs.is_empty();
            let holds = waited <= longest + TICK * 2 && (may_be_late || !request.is_in_doubt());
            findings.arm(Check::Shedding, is_shedding);
            findings.require(Check::Shedding, holds, || format!("{request:?} at {}", self.setup));
            useful
                .extend(request.runs.first().filter(|_| request.has_reply() || may_be_late).map(|run| run.1));
        }
        let busy = self.usage(useful.into_iter(), &self.measured);
        let replies = self.usage(self.ends(Request::has_reply), &self.measured);
        findings.check(
            Check::Goodput,
            busy >= 0.9 && replies >= if is_mild { WITH_MISSES } else { 0.9 },
            || format!("handlers use {busy:.2} of the capacity, and replies {replies:.2}, at {}", self.setup),
        );
    }

    /// Rules 3 to 5. The cap widens until it relapses, and then holds for longer.
    fn judge_cap(&self, findings: &mut Findings, handler: Handler) {
        let replies = |period: &Range<Time>| self.usage(self.ends(Request::has_reply), period);
        let all = replies(&self.measured);
        findings
            .require(Check::Goodput, all >= WITH_MISSES, || format!("{all:.2} in all, at {}", self.setup));

        // Late handlers keep the workers busy for up to a timeout. Over three timeouts, rounding costs less than 10 %.
        let starts = (0..).map(|timeouts| self.measured.start + self.timeout * timeouts);
        let periods = starts.map(|start| start..start + self.timeout * 3);
        for period in periods.take_while(|period| period.end <= self.measured.end) {
            if !self.ends(Request::is_in_doubt).any(|at| period.start < at + self.timeout && at < period.end)
            {
                let part = replies(&period);
                findings.check(Check::Goodput, part >= 0.9, || {
                    format!("{part:.2} in {period:?}, at {}", self.setup)
                });
            }
        }

        let (refused, taken): (Vec<_>, Vec<_>) = self.requests.iter().partition(|it| it.is_not_taken());
        let is_at_once = refused.iter().all(|it| it.ended <= it.begun + TRANSIT);
        findings.check(Check::Shedding, is_at_once, || format!("a refusal has waited, at {}", self.setup));

        // A reply can be too late for its caller although its handler wasn't late, so the results don't show a relapse.
        let (mut free_from, mut are_late) = (vec![Time::ZERO; handler.workers], Vec::new());
        for (index, request) in taken.iter().enumerate() {
            let free = &mut free_from[index % handler.workers];
            *free = request.runs[0].1.max(*free) + handler.time;
            are_late.push(*free > request.deadline);
        }

        // Six timeouts after a relapse, the cap has widened to 0.5 + 0.7 * 6 / 28 = 0.65 timeouts. Its two further
        // requests and rounding add at most three ninths, so all that it has admitted until then is answered in time.
        for (row, are_late) in taken.windows(4).zip(are_late.windows(4)) {
            if are_late == [false, true, true, true] && self.measured.contains(&row[0].ended) {
                let calm = row[3].ended + TRANSIT..row[3].ended + self.timeout * 6;
                let lost = taken.iter().find(|it| calm.contains(&it.begun) && !it.has_reply());
                findings.check(Check::Shedding, lost.is_none(), || {
                    format!("{lost:?} after a relapse, at {}", self.setup)
                });
            }
        }
    }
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
