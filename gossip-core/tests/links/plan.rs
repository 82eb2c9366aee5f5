//! What a seed does: the settings of its pool, and its calls and faults.
//!
//! Each seed uses only some kinds of fault, so that rare combinations become common. A fault usually strikes two hosts
//! while they are calling each other.

use std::time::Duration;

use gossip_core::internal::base::rng::Rng;
use gossip_core::{BroadcastMode, Key, Keyring, MAX_REQUEST_LEN, PoolConfig};

use crate::forgery::Forgery;

pub const MILLISECOND: Duration = Duration::from_millis(1);
pub const SECOND: Duration = Duration::from_secs(1);

/// How long a stuck callback or handler takes.
pub const STUCK: Duration = Duration::from_secs(30);

/// The index of a host.
pub type Host = usize;

#[derive(Debug, Clone)]
pub struct Setup {
    pub hosts: Vec<HostSetup>,
    /// The longest one-way delay.
    pub latency: Duration,
    pub send_buffer: usize,
    pub has_key: bool,
    pub has_label: bool,
    /// Whether the pool has the preset for one machine, whose `tcp_timeout` is short.
    pub is_local: bool,
    pub is_plain: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct HostSetup {
    pub has_links: bool,
    pub descriptors: usize,
    /// How long its message callback takes.
    pub callback: Duration,
    pub refuses_messages: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    Fast,
    Slow,
    Stuck,
    Unserved,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    /// A reply of this length.
    Reply(usize),
    Fail,
    /// The application refuses the request without running its handler.
    Refuse,
}

#[derive(Debug, Clone, Copy)]
pub struct PlannedCall {
    pub from: Host,
    pub to: Host,
    /// `None` for a message.
    pub topic: Option<Topic>,
    pub len: usize,
    pub timeout: Duration,
    pub cancel_after: Option<Duration>,
    /// How long the handler of a request takes, and what it does.
    pub handling: Duration,
    pub response: Response,
}

#[derive(Debug, Clone, Copy)]
pub enum Step {
    Call(PlannedCall),
    Join {
        from: Host,
        to: Host,
    },
    Reset(Host, Host),
    Forget(Host, Host),
    /// Drops this share of the packets from one host to another, and perhaps of those back.
    Lose {
        from: Host,
        to: Host,
        share: f64,
        both_ways: bool,
        time: Duration,
    },
    Pause(Host, Duration),
    /// Kills the process. After a power loss, its peers get no reset.
    Kill {
        host: Host,
        is_power_loss: bool,
    },
    Restart {
        host: Host,
        toggles_links: bool,
    },
    Leave {
        host: Host,
        timeout: Duration,
        exits: bool,
    },
    StopAccepting(Host),
    /// Changes the key or the label on all hosts, with this time between the steps.
    Rotate {
        is_key: bool,
        interval: Duration,
    },
    Forge {
        from: Host,
        to: Host,
        forgery: Forgery,
    },
    /// Replays a recorded connection to this host.
    Replay(Host),
}

impl Setup {
    pub fn config(&self) -> PoolConfig {
        let mut config = if self.is_local { PoolConfig::local(1) } else { PoolConfig::lan(1) };
        if self.has_key {
            config.keyring = Keyring::new([key(0)], Some(key(0))).unwrap();
        }
        if self.has_label {
            config.label = "label".into();
        }
        if self.is_plain {
            config.broadcast_mode = BroadcastMode::Plain;
        }
        config
    }
}

impl HostSetup {
    pub fn has_few_descriptors(&self) -> bool {
        self.descriptors < 1024
    }
}

impl Topic {
    pub const SERVED: [Self; 3] = [Self::Fast, Self::Slow, Self::Stuck];

    pub fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Slow => "slow",
            Self::Stuck => "stuck",
            Self::Unserved => "unserved",
        }
    }

    pub fn limit(self) -> usize {
        match self {
            Self::Fast => 1024,
            Self::Slow => 8,
            Self::Stuck => 3,
            Self::Unserved => 0,
        }
    }
}

/// The key after `generation` rotations.
pub fn key(generation: u8) -> Key {
    Key::new(&[generation + 1; 32][..16 + 8 * usize::from(generation % 3)]).unwrap()
}

/// The setup of a seed, and its steps with their times.
pub fn plan(rng: &mut Rng) -> (Setup, Vec<(Duration, Step)>) {
    let setup = setup(rng);
    let faults = FAULTS.into_iter().filter(|_| rng.chance(0.3)).collect();
    let has_large_calls = rng.chance(0.1);
    let mut planner = Planner { rng, setup: &setup, faults, has_large_calls, steps: Vec::new() };
    // The hosts that call each other most.
    let pair = planner.pair();
    let mut start = SECOND;
    for _ in 0..4 + planner.rng.below(10) {
        let (from, to) = if planner.rng.chance(0.5) { pair } else { planner.pair() };
        planner.episode(start, from, to);
        let gap = pick(planner.rng, &[10, 300, 3_000, 3_000, 12_000]);
        start += planner.rng.up_to(MILLISECOND * gap);
    }
    let steps = planner.steps;
    (setup, steps)
}

fn setup(rng: &mut Rng) -> Setup {
    let (is_mixed, is_short_of_descriptors) = (rng.chance(0.15), rng.chance(0.15));
    let count = if is_short_of_descriptors { 4 + rng.below(2) } else { 2 + rng.below(3) };
    let mut hosts: Vec<_> = (0..count)
        .map(|_| HostSetup {
            has_links: !(is_mixed && rng.chance(0.4)),
            descriptors: if is_short_of_descriptors { pick(rng, &[2, 4, 1024]) } else { 1024 },
            callback: pick(
                rng,
                &[Duration::ZERO, Duration::ZERO, Duration::ZERO, MILLISECOND * 5, SECOND, STUCK],
            ),
            refuses_messages: false,
        })
        .collect();
    if rng.chance(0.1) {
        hosts[0] = HostSetup { callback: Duration::ZERO, refuses_messages: true, ..hosts[0] };
    }
    Setup {
        hosts,
        latency: MILLISECOND * pick(rng, &[1, 1, 10, 50]),
        send_buffer: pick(rng, &[16 << 10, 64 << 10, 256 << 10, 4 << 20]),
        has_key: rng.chance(0.6),
        has_label: rng.chance(0.3),
        is_local: rng.chance(0.2),
        is_plain: rng.chance(0.1),
    }
}

#[derive(Debug, Clone, Copy)]
enum FaultChoice {
    Reset,
    Forget,
    Loss,
    Cut,
    Pause,
    Restart,
    Leave,
    StopAccepting,
    Rotate,
    Forge,
}

const FAULTS: [FaultChoice; 10] = {
    use FaultChoice::{Cut, Forge, Forget, Leave, Loss, Pause, Reset, Restart, Rotate, StopAccepting};
    [Reset, Forget, Loss, Cut, Pause, Restart, Leave, StopAccepting, Rotate, Forge]
};

struct Planner<'a> {
    rng: &'a mut Rng,
    setup: &'a Setup,
    faults: Vec<FaultChoice>,
    has_large_calls: bool,
    steps: Vec<(Duration, Step)>,
}

impl Planner<'_> {
    fn host(&mut self) -> Host {
        self.rng.below(self.setup.hosts.len())
    }

    /// Two different hosts.
    fn pair(&mut self) -> (Host, Host) {
        let (first, count) = (self.host(), self.setup.hosts.len());
        (first, (first + 1 + self.rng.below(count - 1)) % count)
    }

    /// Calls between two hosts, and the faults that strike them.
    fn episode(&mut self, start: Duration, a: Host, b: Host) {
        let is_burst = self.rng.chance(if self.setup.hosts[b].callback >= SECOND { 0.02 } else { 0.002 });
        let count = if is_burst { 280 + self.rng.below(100) } else { 1 + self.rng.below(16) };
        let length = self.setup.latency * pick(self.rng, &[1, 10, 100]) + SECOND * pick(self.rng, &[0, 0, 4]);
        let mut times = Vec::new();
        for _ in 0..count {
            let at = start + self.rng.up_to(length);
            let (from, to) = match self.rng.below(10) {
                0 => (a, self.host()),
                1 => (self.host(), b),
                2 | 3 => (b, a),
                _ => (a, b),
            };
            let mut call = self.call(from, to);
            if is_burst && self.rng.chance(0.95) {
                let timeout = if self.rng.chance(0.8) { call.timeout.max(SECOND * 2) } else { call.timeout };
                call = PlannedCall { from: a, to: b, topic: None, len: 20, timeout, ..call };
            }
            self.steps.push((at, Step::Call(call)));
            times.push(at);
        }
        if self.rng.chance(0.2) {
            self.steps.push((start + length, Step::Join { from: a, to: b }));
        }
        while !self.faults.is_empty() && self.rng.chance(0.5) {
            let delay = self.setup.latency * pick(self.rng, &[2, 6, 6, 200]);
            let at = pick(self.rng, &times) + self.rng.up_to(delay);
            let (host, other) = if self.rng.chance(0.65) { (b, a) } else { (a, b) };
            self.fault(at, host, other);
        }
    }

    fn call(&mut self, from: Host, to: Host) -> PlannedCall {
        let topic = match self.rng.below(20) {
            0..8 => None,
            8..14 => Some(Topic::Fast),
            14..17 => Some(Topic::Slow),
            17..19 => Some(Topic::Stuck),
            _ => Some(Topic::Unserved),
        };
        let handling = match topic {
            Some(Topic::Slow) => self.rng.up_to(SECOND * 6),
            Some(Topic::Stuck) => STUCK,
            _ => self.rng.up_to(MILLISECOND * 2),
        };
        let response = match self.rng.below(12) {
            0 => Response::Fail,
            1 => Response::Refuse,
            _ => Response::Reply(self.len()),
        };
        let timeout =
            MILLISECOND * pick(self.rng, &[3, 50, 400, 2_000, 2_000, 10_000, 10_000, 40_000, 100_000]);
        let cancel_within = self.setup.latency * pick(self.rng, &[2, 10, 1000]);
        let cancel_after = self.rng.chance(0.06).then(|| self.rng.up_to(cancel_within));
        // The first eight bytes identify the call.
        PlannedCall { from, to, topic, len: self.len().max(8), timeout, cancel_after, handling, response }
    }

    fn len(&mut self) -> usize {
        match self.rng.below(100) {
            0 if self.has_large_calls => MAX_REQUEST_LEN - self.rng.below(2),
            1..8 if self.has_large_calls => self.rng.below(300_000),
            // About as long as a frame.
            8 => (64 << 10) - 400 + self.rng.below(500),
            9..20 => self.rng.below(5_000),
            20..24 => 0,
            _ => self.rng.below(200),
        }
    }

    fn fault(&mut self, at: Duration, host: Host, other: Host) {
        let longest = pick(self.rng, &[50, 1_000, 1_000, 5_000, 5_000, 5_000, 15_000, 15_000, 90_000]);
        let time = self.rng.up_to(MILLISECOND * longest);
        let both_ways = self.rng.chance(0.6);
        let restart = Step::Restart { host, toggles_links: self.rng.chance(0.1) };
        let step = match pick(self.rng, &self.faults) {
            FaultChoice::Reset => Step::Reset(host, other),
            FaultChoice::Forget => Step::Forget(host, other),
            FaultChoice::Loss => {
                let share = pick(self.rng, &[0.02, 0.1, 0.3]);
                Step::Lose { from: host, to: other, share, both_ways, time: time.min(SECOND * 10) }
            }
            FaultChoice::Cut => Step::Lose { from: host, to: other, share: 1.0, both_ways, time },
            FaultChoice::Pause => Step::Pause(host, time),
            FaultChoice::Restart => {
                self.steps.push((at + time / 4 + MILLISECOND, restart));
                Step::Kill { host, is_power_loss: self.rng.chance(0.3) }
            }
            FaultChoice::Leave => {
                // A leave should have a reply to wait for, and sometimes a caller that must reconnect.
                let call =
                    PlannedCall { topic: Some(Topic::Slow), handling: time / 4, ..self.call(other, host) };
                self.steps.push((at.saturating_sub(self.setup.latency * 8), Step::Call(call)));
                if self.rng.chance(0.3) {
                    let trouble = pick(
                        self.rng,
                        &[Step::Reset(host, other), Step::Forget(host, other), Step::Pause(other, time)],
                    );
                    self.steps.push((at + self.rng.up_to(time / 4), trouble));
                }
                let timeout = SECOND * pick(self.rng, &[1, 10, 40]);
                self.steps.push((at + timeout + time / 4, restart));
                Step::Leave { host, timeout, exits: self.rng.chance(0.8) }
            }
            FaultChoice::StopAccepting => {
                self.steps.push((at + SECOND * 5 + time, restart));
                Step::StopAccepting(host)
            }
            FaultChoice::Rotate => Step::Rotate {
                is_key: self.setup.has_key && self.rng.chance(0.7),
                interval: self.setup.latency * pick(self.rng, &[1, 5, 50]),
            },
            // Without a key, nothing protects the frames.
            FaultChoice::Forge if !self.setup.has_key => Step::Reset(host, other),
            FaultChoice::Forge if self.rng.chance(0.3) => {
                return self.steps.push((at + time, Step::Replay(host)));
            }
            FaultChoice::Forge => {
                Step::Forge { from: other, to: host, forgery: pick(self.rng, &Forgery::ALL) }
            }
        };
        self.steps.push((at, step));
    }
}

pub fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.below(choices.len())]
}
