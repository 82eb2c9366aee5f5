//! Delegates and event queues on simulated hosts.

use std::sync::Arc;
use std::time::Duration;

use gossip_core::sim::{HostHandle, World, for_each_seed};
use gossip_core::{Asks, Delegate, Event, Events, Notice, Outcome, PoolConfig, UserMessage};

use super::support::PATIENCE;

struct Echo(HostHandle);

impl Delegate for Echo {
    fn local_state(&self, _: bool) -> Option<Vec<u8>> {
        Some(b"state".to_vec())
    }

    fn asks(&self) -> Asks {
        Asks { local_state: true, ..Asks::default() }
    }

    fn notify_msg(&self, message: &UserMessage) {
        let (bytes, now) = (message.bytes.clone(), self.0.now());
        self.0.run(move |world, host| {
            assert_eq!(world.now(), now);
            world.broadcast(host, &bytes).unwrap();
        });
    }
}

#[test]
fn a_delegate_answers_and_acts_after_each_start_of_its_host() {
    for_each_seed(20, |world| {
        let (made, handles) = std::sync::mpsc::channel();
        let a = world.spawn(1, &PoolConfig::lan(1))[0];
        let b = world.spawn_delegate(&PoolConfig::lan(1), move |handle| {
            made.send(handle.clone()).unwrap();
            Arc::new(Echo(handle))
        });

        for message in ["first", "second"] {
            world.join(b, a);
            world.run_until_agreed();
            world.send_reliable(a, b, message);
            world.run_until(PATIENCE, |world| world.app(a).got(message.as_bytes()));
            world.restart(b);
            handles.try_recv().unwrap().run(|_, _| panic!("its host has crashed"));
        }
        assert_eq!(world.app(a).states[0], "state");
    });
}

#[test]
fn an_answer_can_be_kept_while_virtual_time_passes() {
    let (mut world, events, config) = (World::new(1), Events::new(64), PoolConfig::lan(1));
    let delegate = events.delegate(0, Asks { admit_merge: true, ..Asks::default() });
    let a = world.spawn_delegate(&config, move |_| Arc::clone(&delegate));
    let b = world.spawn(1, &config)[0];
    let join = world.join(b, a);
    world.run_until(PATIENCE, |world| world.app(a).questions == 1);
    let Some(Event::Asked { answer, .. }) = events.take(64, None).unwrap().pop() else {
        panic!("no question")
    };

    let (left, pause) = (answer.time_left(), Duration::from_millis(10));
    world.run_for(pause);
    assert_eq!(answer.time_left(), left - pause);
    answer.refuse("we are full");

    world.run_until(PATIENCE, |world| world.outcome(b, join).is_some());
    let Some(Outcome::Join(report)) = world.outcome(b, join) else { panic!("not a join") };
    assert!(report.failed[0].1.to_string().contains("we are full"), "{report:?}");
}

#[test]
fn a_refused_broadcast_is_followed_by_an_event() {
    let (mut world, events) = (World::new(1), Events::new(64));
    let config = PoolConfig { broadcast_queue_depth: 2, ..PoolConfig::lan(1) };
    let delegate = events.delegate(0, Asks::default());
    let hosts = [world.spawn_delegate(&config, move |_| Arc::clone(&delegate)), world.spawn(1, &config)[0]];
    world.join_all(&hosts);
    world.run_until_agreed();

    assert!((0..100_000).any(|_| world.broadcast(hosts[0], &[0; 1000]).is_err()));
    world.run_for(PATIENCE);

    let is_room = |event: &Event| matches!(event, Event::Told { notice: Notice::BroadcastRoom, .. });
    assert_eq!(events.take(1000, None).unwrap().into_iter().filter(is_room).count(), 1);
}
