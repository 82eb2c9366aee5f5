//! A topic gets a load that plain first-in-first-out service answers in time, perhaps after some trouble.
//!
//! The trial draws more requests than fit, and leaves out those that a model of such a service would answer too late.
//! So the load often comes close to the limit. All times are in ticks.

use std::ops::Range;
use std::time::Duration;

use gossip_core::sim::HostId;

use crate::findings::{Check, Findings};
use crate::load::service::{Handler, Service, TICK};

/// So many timeouts after trouble has ended, a topic refuses nothing again.
pub const RECOVERY: u32 = 8;

/// The same after a relapse (rule 5 of overload).
const RECOVERY_FROM_RELAPSE: u32 = 29;

/// The requests of one tick, and how long each keeps a handler busy.
type Shape = fn(&mut Service, &Setup, u32) -> Vec<u32>;

const SHAPES: [(&str, Shape); 6] = [
    ("long polls", long_polls),
    ("polls that may end early", mixed_polls),
    ("handlers that slow down", slowing),
    ("bursts", bursts),
    ("cold starts", cold_starts),
    ("waves", waves),
];

#[derive(Debug)]
struct Setup {
    handler: Handler,
    timeout: u32,
    /// The ticks of a usual request.
    work: u32,
    /// The distance between two bursts or waves.
    period: u32,
    /// When the server's program doesn't run.
    pauses: Vec<Range<u32>>,
}

pub fn trial(mut service: Service, findings: &mut Findings) {
    let [ada, bob] = service.spawn(Duration::ZERO);
    let index = service.draw(0..=5) as usize;
    let ((name, shape), timeout) = (SHAPES[index], service.draw(40..=100));
    let workers = if index < 3 { Handler::QUICK.workers } else { service.draw(1..=4) as usize };
    let handler = Handler { workers, hides_queue: service.draw(0..=2) == 0, ..Handler::QUICK };
    let (work, period) = (service.draw(2..=8), service.draw(timeout..=timeout * 3));
    let has_trouble = service.draw(0..=1) == 0;
    let pause = (service.draw(0..=2) == 0).then(|| service.draw(timeout / 4..=timeout * 3 / 4));
    let mut setup = Setup { handler, timeout, work, period, pauses: Vec::new() };
    service.serve(bob, "work", handler);
    let mut checked_from = 0;
    if has_trouble {
        cause_trouble(&mut service, [ada, bob], &setup);
        checked_from = timeout * if has_relapsed(&service) { RECOVERY_FROM_RELAPSE } else { RECOVERY };
    }
    let end = checked_from + timeout * 6;
    if let Some(length) = pause {
        setup.pauses.extend((1..end / period).map(|number| number * period..number * period + length));
    }

    let mut model = Model { free_from: vec![0; workers], setup: &setup };
    let (mut checked, has_patient_calls) = (Vec::new(), service.draw(0..=3) == 0);
    for tick in 0..end {
        service.set_paused(setup.pauses.iter().any(|pause| pause.contains(&(tick + 1))));
        for work in shape(&mut service, &setup, tick) {
            let timeout = if has_patient_calls && service.draw(0..=3) == 0 { timeout * 2 } else { timeout };
            if model.accept(tick, work, timeout) {
                let index = service.request(ada, &[bob], "work", 0, TICK * timeout);
                service.requests[index].work = Some(TICK * work);
                checked.extend((tick >= checked_from).then_some(index));
            }
        }
        service.run_for(TICK);
    }
    service.set_paused(false);
    service.run_for(TICK * timeout * 2);

    let check = if has_trouble { Check::Recovery } else { Check::Healthy };
    for request in checked.into_iter().map(|index| &service.requests[index]) {
        findings.check(check, request.has_reply(), || format!("{request:?} among {name} in {setup:?}"));
    }
    service.judge(findings);
}

/// The handlers hang, the program pauses, or the topic is overloaded. Then all unfinished requests end at once.
fn cause_trouble(service: &mut Service, [ada, bob]: [HostId; 2], setup: &Setup) {
    let kind = service.draw(0..=2);
    service.set_time(TICK * if kind == 0 { setup.timeout * 100 } else { setup.work });
    service.set_paused(kind == 1);
    for _ in 0..setup.timeout * service.draw(2..=5) {
        for _ in 0..service.draw(0..=3) {
            service.request(ada, &[bob], "work", 0, TICK * setup.timeout);
        }
        service.run_for(TICK);
    }
    service.set_paused(false);
    service.run_for(TICK);
    service.answer_all();
}

/// Whether six handlers in a row were late, and after a reply three more.
fn has_relapsed(service: &Service) -> bool {
    let handled: Vec<_> =
        service.requests.iter().filter(|it| it.result.is_some() && !it.is_not_taken()).collect();
    let mut rows = handled.split(|it| it.has_reply()).map(<[_]>::len);
    rows.any(|late| late >= 6) && rows.any(|late| late >= 3)
}

/// Workers that take requests in order, and refuse none.
struct Model<'a> {
    free_from: Vec<u32>,
    setup: &'a Setup,
}

impl Model<'_> {
    /// Adds a request if it is answered in time. It must begin before the last twentieth of its timeout, which a topic
    /// keeps for telling the caller that it wasn't taken.
    fn accept(&mut self, tick: u32, work: u32, timeout: u32) -> bool {
        let pauses = &self.setup.pauses;
        let after_pause = |at: u32| pauses.iter().find(|it| it.contains(&at)).map_or(at, |it| it.end);
        let worker = self.free_from.iter_mut().min().unwrap();
        // A new connection takes up to two ticks.
        let begin = after_pause((tick + 2).max(*worker));
        let end = after_pause(begin + work);
        let fits = begin < tick + timeout - timeout.div_ceil(20) && end < tick + timeout;
        if fits {
            *worker = end;
        }
        fits
    }
}

fn long_polls(service: &mut Service, setup: &Setup, _: u32) -> Vec<u32> {
    vec![setup.timeout - 3; service.draw(0..=1) as usize]
}

fn mixed_polls(service: &mut Service, setup: &Setup, _: u32) -> Vec<u32> {
    let work = service.draw(1..=setup.timeout * setup.work / 2).min(setup.timeout - 3);
    vec![work; service.draw(0..=1) as usize]
}

fn slowing(service: &mut Service, setup: &Setup, tick: u32) -> Vec<u32> {
    let count = if (tick + 1).is_multiple_of(setup.period) { 100 } else { service.draw(0..=1) };
    vec![1 + tick % setup.period * (setup.timeout - 4) / setup.period; count as usize]
}

fn bursts(service: &mut Service, setup: &Setup, tick: u32) -> Vec<u32> {
    let steady = u32::from(service.draw(0..=setup.work * 4) == 0);
    vec![setup.work; if tick.is_multiple_of(setup.period) { 200 } else { steady as usize }]
}

fn cold_starts(service: &mut Service, setup: &Setup, tick: u32) -> Vec<u32> {
    if !tick.is_multiple_of(setup.period) {
        return Vec::new();
    }
    let slow = service.draw(1..=4);
    let mut works = vec![setup.timeout * 3 / 4 / slow; slow as usize * setup.handler.workers];
    works.extend([1; 30]);
    works
}

/// Twice the capacity for up to a timeout, and then nothing.
fn waves(service: &mut Service, setup: &Setup, tick: u32) -> Vec<u32> {
    let chances = if tick % (setup.period * 2) < setup.timeout { 2 * setup.handler.workers } else { 0 };
    (0..chances).filter(|_| service.draw(1..=setup.work) == 1).map(|_| setup.work).collect()
}
