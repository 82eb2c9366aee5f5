//! Records the messages of a scenario, and checks at its end that each has arrived once, or that its sender got an
//! error.

use std::sync::{Arc, Mutex};

use gossip_core::internal::base::ids::TaskId;
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Delivery, Outcome};
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::world::World;

/// Clones share what was sent.
#[derive(Clone, Default)]
pub(crate) struct Outbox(Arc<Mutex<Sent>>);

#[derive(Default)]
struct Sent {
    messages: Vec<Message>,
    broadcasts: Vec<Broadcast>,
}

/// One run of a host's process.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Life(HostId, u32);

impl Life {
    fn of(world: &World, host: HostId) -> Self {
        Self(host, world.life(host))
    }

    fn goes_on(self, world: &World) -> bool {
        self == Self::of(world, self.0)
    }
}

/// A reliable message that was accepted.
struct Message {
    from: Life,
    to: Life,
    task: TaskId,
    text: String,
}

/// A broadcast that a host accepted, and the `members` that must get it: every running host knew them then.
struct Broadcast {
    from: Life,
    at: Time,
    text: String,
    pool: Vec<HostId>,
    members: Vec<Life>,
}

impl Outbox {
    /// Sends some reliable messages at once.
    pub(crate) fn send(&self, world: &mut World, from: HostId, to: HostId) {
        if !world.is_up(from) || from == to {
            return;
        }
        for _ in 0..20 {
            let mut sent = self.0.lock().unwrap();
            let text = format!("message {}", sent.messages.len());
            let (sender, receiver) = (Life::of(world, from), Life::of(world, to));
            let task = world.send_reliable(from, to, text.clone());
            sent.messages.push(Message { from: sender, to: receiver, task, text });
        }
    }

    /// Broadcasts a message in `pool`, unless the queue is full.
    pub(crate) fn broadcast(&self, world: &mut World, from: HostId, pool: &[HostId]) {
        if !world.is_up(from) || world.machine(from).has_left() || world.machine(from).stats().relay_deaf > 0
        {
            return;
        }
        let mut sent = self.0.lock().unwrap();
        let text = format!("broadcast {}", sent.broadcasts.len());
        let up: Vec<_> = pool.iter().copied().filter(|&host| world.is_up(host)).collect();
        let holds = |one, other| world.state(one, other).is_some_and(|state| state.is_live());
        // A node that has just restarted is listed because of its former process, and is not a member yet.
        let is_member =
            |&host: &HostId| host != from && holds(host, from) && up.iter().all(|&other| holds(other, host));
        let members = up.iter().copied().filter(is_member).map(|host| Life::of(world, host)).collect();
        let (from, at) = (Life::of(world, from), world.now());
        if world.broadcast(from.0, text.as_bytes()).is_ok() {
            sent.broadcasts.push(Broadcast { from, at, text, pool: pool.to_vec(), members });
        }
    }

    /// Fails if a receiver lacks a message and the sender was not notified.
    pub(crate) fn check(&self, world: &World) {
        let sent = self.0.lock().unwrap();
        sent.messages.iter().for_each(|message| message.check(world));
        sent.broadcasts.iter().for_each(|broadcast| broadcast.check(world));
    }
}

fn count(world: &World, host: HostId, text: &str) -> usize {
    world.app(host).messages.iter().filter(|got| got.bytes == text.as_bytes()).count()
}

impl Message {
    fn check(&self, world: &World) {
        let Self { from, to, task, text } = self;
        let arrived = count(world, to.0, text);
        assert!(arrived <= 1, "{text} arrived {arrived} times");
        if !from.goes_on(world) {
            return;
        }
        match world.outcome(from.0, *task) {
            Some(Outcome::Sent(Delivery::Acknowledged)) => {
                assert!(arrived == 1 || !to.goes_on(world), "{text} is acknowledged and lost");
            }
            Some(Outcome::Failed(_)) => {}
            outcome => panic!("{text}: {outcome:?}"),
        }
    }
}

impl Broadcast {
    /// If the sender stayed a member, every receiver that stayed one has the message, once.
    fn check(&self, world: &World) {
        let stays = |life: Life| life.goes_on(world) && !self.was_gone(world, life.0);
        if !stays(self.from) {
            return;
        }
        for &member in self.members.iter().filter(|&&member| stays(member)) {
            let (arrived, name) = (count(world, member.0, &self.text), world.name(member.0));
            assert_eq!(
                arrived,
                1,
                "{} of {} at {:?}, at {name}",
                self.text,
                world.name(self.from.0),
                self.at
            );
        }
    }

    /// Whether any application has since been notified that `host` is gone.
    fn was_gone(&self, world: &World, host: HostId) -> bool {
        let name = world.name(host);
        let mut events = self.pool.iter().flat_map(|&other| &world.app(other).events);
        events.any(|event| event.at >= self.at && event.name == name && matches!(event.news, News::Left(_)))
    }
}
