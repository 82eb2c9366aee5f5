//! The checks, and the counts of how often each was armed or broken.
//!
//! A check is *armed* when the situation arises in which it could fail. The campaign fails if one never is.

use std::collections::BTreeMap;

use crate::campaign::Outcome;

macro_rules! checks {
    ($($name:ident: $text:literal,)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Check { $($name,)+ }

        pub const CHECKS: &[(Check, &str)] = &[$((Check::$name, $text),)+];
    };
}

// The numbers are those of the invariants in `LINKS.md`.
checks! {
    Once: "1. no call is delivered twice, or to two processes",
    Order: "2. no call is delivered after a later one of its kind and link, even after a timeout",
    Acknowledged: "3. an acknowledged message was delivered, and its callback has returned",
    NotTaken: "3. a call that wasn't taken is never delivered",
    Deadline: "4. every call ends by its deadline, and doesn't time out before it",
    Contents: "4. calls arrive unchanged, and results match their requests",
    Headers: "4. a handler gets exactly the caller's headers, also after a resumption or a failover, and on its own node",
    Death: "4. a member's death ends the requests to it",
    Cause: "5. a call fails only for one of the listed causes",
    Latency: "5. without a fault, calls and results take a few round trips",
    AfterReset: "5. a call resumes after a reset",
    AfterSilence: "5. a call resumes after its connection has gone silent",
    AfterOutage: "5. a call resumes after a pause, a cut or heavy loss",
    AfterRotation: "5. a call resumes after keys or labels have changed",
    StopAccepting: "5. stop_accepting doesn't affect an existing connection",
    Leave: "5. a leave serves what it has accepted, and loses no reply",
    Forgery: "6. a connection delivers nothing after a replayed, reflected, reordered or spliced frame",
    Replay: "6. a replayed connection delivers nothing",
    OtherTopics: "7. a stuck callback or handler delays no other topic",
    Join: "7. a stuck callback or handler delays no join",
    TopicLimit: "8. a topic has at most its limit of unfinished requests",
    MessageLimit: "8. the application has at most 256 messages",
    Descriptors: "8. links open at most half as many connections as there are file descriptors",
    Counters: "8. the counters of requests match their results",
    Idle: "8. an idle pool has no links, and holds no bytes of calls",
    Memory: "8. the bytes of calls stay near their limit",
    Modest: "9. a modest call between healthy members to a healthy topic succeeds",
    Unwanted: "10. no handler begins a request that has expired or was cancelled",
    Freed: "10. queued requests and stored replies are freed at their deadlines",
    Goodput: "11. an overloaded topic answers 90 % of what it can, except when it misses again",
    Shedding: "11. the excess is refused within half of its time while refusals go on, and at once under a cap",
    Burst: "11. a burst that fits its timeout is served, in order",
    MessagesWait: "12. messages wait for room, in order, and a leave waits for them",
    Failover: "13. a second after a member goes silent, requests to a list succeed at the next one",
    StuckOwner: "13. requests to a list soon pass over a member whose handlers hang",
    Healthy: "14. if first-in-first-out service would answer every request in time, none is refused",
    Recovery: "14. that holds again 8 timeouts after trouble has ended, or 29 after a relapse",
    Fairness: "15. a caller that floods a topic doesn't crowd out a quiet one with a like timeout",
    Simulator: "the simulator's own checks hold, and nothing panics",
}

/// The results of one seed.
#[derive(Debug, Default)]
pub struct Findings {
    armed: BTreeMap<Check, u64>,
    /// The first violation of each check.
    broken: BTreeMap<Check, String>,
}

impl Findings {
    pub fn arm(&mut self, check: Check, is_armed: bool) {
        if is_armed {
            *self.armed.entry(check).or_default() += 1;
        }
    }

    pub fn require(&mut self, check: Check, holds: bool, what: impl FnOnce() -> String) {
        if !holds {
            self.broken.entry(check).or_insert_with(what);
        }
    }

    /// Arms a check and applies it.
    pub fn check(&mut self, check: Check, holds: bool, what: impl FnOnce() -> String) {
        self.arm(check, true);
        self.require(check, holds, what);
    }

    pub fn outcome(self) -> Outcome<Check> {
        let describe = |(check, what): (Check, _)| (format!("{check:?}"), CHECKS[check as usize].1, what);
        Outcome { steps: 0, armed: self.armed, broken: self.broken.into_iter().map(describe).collect() }
    }
}
