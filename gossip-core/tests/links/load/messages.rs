//! Several members send more reliable messages than their slow receiver has room for, and one of them leaves at once.

use gossip_core::Outcome;

use crate::findings::{Check, Findings};
use crate::load::service::{Handler, LARGE, MEMORY, Service, TICK, number_of, numbered};
use crate::plan::SECOND;

pub fn trial(mut service: Service, findings: &mut Findings) {
    let callback = TICK * service.draw(1..=30);
    let [receiver, modest, senders @ ..] = service.spawn::<5>(callback);
    service.serve(receiver, "healthy", Handler::QUICK);
    let (count, len) = (service.draw(10..=30) as usize, LARGE * service.draw(2..=5) as usize);
    let mut tasks = Vec::new();
    for sender in senders {
        tasks.extend(
            (0..count)
                .map(|number| (sender, service.send(sender, receiver, numbered(number, len), SECOND * 30))),
        );
    }
    let leave = service.world.leave_within(senders[0], SECOND * 30);
    service.run_for(TICK * 2);
    service.send(modest, receiver, numbered(0, LARGE), SECOND * 30);
    service.request(modest, &[receiver], "healthy", 0, TICK * 8);
    service.run_for(TICK * 8);
    findings.require(Check::Modest, service.requests[0].has_reply(), || format!("{:?}", service.requests));

    while senders.iter().any(|&sender| service.world.tasks_in_progress(sender) > 0) {
        service.run_for(TICK * 2);
        let held = service.world.machine(receiver).stats().call_bytes_inbound as usize;
        findings.arm(Check::MessagesWait, held >= 2 * MEMORY);
        findings
            .require(Check::Memory, held <= MEMORY * 5 / 2, || format!("{held} bytes of messages are held"));
        if service.world.outcome(senders[0], leave).is_some() {
            let open = service.world.tasks_in_progress(senders[0]);
            findings.require(Check::MessagesWait, open == 0, || {
                format!("the leave has ended before {open} messages")
            });
        }
    }

    for outcome in tasks.into_iter().map(|(sender, task)| service.world.outcome(sender, task)) {
        findings.require(Check::MessagesWait, matches!(outcome, Some(Outcome::Sent(_))), || {
            format!("{outcome:?}")
        });
    }
    for name in senders.map(|sender| Some(service.world.name(sender))) {
        let messages = service.world.app(receiver).messages.iter().filter(|message| message.sender == name);
        let numbers: Vec<_> = messages.map(|message| number_of(&message.bytes)).collect();
        findings.require(Check::MessagesWait, numbers.iter().copied().eq(0..count), || {
            format!("{numbers:?} have arrived")
        });
    }
}
