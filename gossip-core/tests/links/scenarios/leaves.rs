//! A leave serves the requests that the node has accepted, while their handlers make progress and its time allows.

use std::time::Duration;

use gossip_core::sim::{HostId, RequestError, RequestId, World, for_each_seed};
use gossip_core::{Outcome, PoolConfig, Refusal, TaskId, Time};

use super::{MINUTE, two};
use crate::plan::{MILLISECOND, SECOND};

const TICK: Duration = Duration::from_millis(5);

/// Longer than any of these tests.
const HANGS: Duration = Duration::from_secs(3600);

/// A topic whose threads take requests from a queue.
struct Topic {
    caller: HostId,
    server: HostId,
    threads: usize,
    handling: Duration,
    running: Vec<(Time, RequestId)>,
    requests: Vec<TaskId>,
}

impl Topic {
    fn new(world: &mut World, threads: usize, handling: Duration) -> Self {
        let (caller, server) = two(world, &PoolConfig::lan(1), Duration::ZERO);
        world.serve_queued(server, "work", 1024).unwrap();
        Self { caller, server, threads, handling, running: Vec::new(), requests: Vec::new() }
    }

    fn request(&mut self, world: &mut World, count: usize, timeout: Duration) {
        for _ in 0..count {
            self.requests
                .push(world.request(self.caller, world.target(self.server), "work", "", timeout).unwrap());
        }
        self.run_for(world, TICK * 4);
    }

    fn run_for(&mut self, world: &mut World, span: Duration) {
        let end = world.now() + span;
        while world.now() < end {
            let now = world.now();
            for (_, id) in self.running.extract_if(.., |(end, _)| *end <= now) {
                world.respond(self.server, id, Ok("done".into()));
            }
            while self.running.len() < self.threads
                && let Some(request) = world.next_request(self.server, "work")
            {
                self.running.push((now + self.handling, request.id));
            }
            world.run_for(TICK);
        }
    }

    /// Returns how long the leave took. It must succeed.
    fn leave(&mut self, world: &mut World, timeout: Option<Duration>) -> Duration {
        let (begun, leave) = (world.now(), world.leave_within(self.server, timeout));
        while world.outcome(self.server, leave).is_none() {
            assert!(world.now() < begun + MINUTE * 2, "the leave is open");
            self.run_for(world, TICK);
        }
        assert!(matches!(world.outcome(self.server, leave), Some(Outcome::Left)));
        world.now().since(begun)
    }

    /// How many requests have a reply, and how many were refused because of the leave.
    fn results(&self, world: &World) -> (usize, usize) {
        let results = || self.requests.iter().filter_map(|&task| world.request_result(self.caller, task));
        let refusals = results().filter(|result| **result == Err(RequestError::NotTaken(Refusal::Leaving)));
        (results().filter(|result| result.is_ok()).count(), refusals.count())
    }
}

#[test]
fn a_leave_serves_the_queue_of_quick_and_of_slow_handlers() {
    for timeout in [Some(MINUTE), None] {
        for (threads, handling) in [(1, MILLISECOND * 100), (1, SECOND * 7), (3, SECOND * 2)] {
            for_each_seed(1, |world| {
                let mut topic = Topic::new(world, threads, handling);
                topic.request(world, 7, MINUTE);

                topic.leave(world, timeout);

                assert_eq!(topic.results(world), (7, 0));
            });
        }
    }
}

#[test]
fn a_leave_refuses_the_requests_that_it_has_no_time_for_and_succeeds() {
    // The last two numbers are how long the first handlers have run, and the fewest replies.
    let loads =
        [(1, 200, 0, 18), (4, 1500, 0, 8), (1, 3000, 600, 1), (1, 4000, 3900, 1), (8, 2000, 1000, 16)];
    for (threads, handling, head_start, replies_min) in loads {
        for_each_seed(1, |world| {
            let mut topic = Topic::new(world, threads, MILLISECOND * handling);
            topic.request(world, 60, MINUTE);
            topic.run_for(world, MILLISECOND * head_start);

            topic.leave(world, Some(SECOND * 5));

            let (replies, refusals) = topic.results(world);
            assert!(replies >= replies_min, "{replies} replies by {threads} threads in {handling} ms each");
            assert_eq!(replies + refusals, 60);
        });
    }
}

#[test]
fn threads_that_reply_in_turn_do_not_look_quicker_than_they_are() {
    for_each_seed(1, |world| {
        let mut topic = Topic::new(world, 10, SECOND * 3);
        for _ in 0..10 {
            topic.request(world, 1, MINUTE);
            topic.run_for(world, MILLISECOND * 280);
        }
        topic.request(world, 100, MINUTE);
        topic.run_for(world, SECOND * 6);

        topic.leave(world, Some(SECOND * 8));

        let (replies, refusals) = topic.results(world);
        assert!(replies >= 40, "{replies} replies");
        assert_eq!(replies + refusals, 110);
    });
}

#[test]
fn a_topic_that_is_not_read_delays_a_leave_by_a_second_at_most() {
    for timeout in [None, Some(MINUTE), Some(SECOND), Some(MILLISECOND * 50)] {
        for_each_seed(1, |world| {
            let mut topic = Topic::new(world, 0, HANGS);
            topic.request(world, 500, MINUTE * 5);

            let took = topic.leave(world, timeout);

            assert!(took < MILLISECOND * 1100, "{took:?}");
            assert_eq!(topic.results(world), (0, 500));
        });
    }
}

#[test]
fn a_hung_handler_whose_caller_has_given_up_does_not_hold_up_a_leave() {
    for_each_seed(1, |world| {
        let mut topic = Topic::new(world, 1, HANGS);
        topic.request(world, 1, SECOND);
        topic.request(world, 5, MINUTE * 5);
        topic.run_for(world, SECOND * 2);

        let took = topic.leave(world, None);

        assert!(took < MILLISECOND * 100, "{took:?}");
        assert_eq!(topic.results(world), (0, 5));
    });
}

#[test]
fn the_requests_behind_a_hung_handler_are_refused_while_their_callers_can_fail_over() {
    for (leave_timeout, request_timeout) in [(Some(SECOND * 10), MINUTE), (None, SECOND * 10)] {
        for_each_seed(1, |world| {
            let mut topic = Topic::new(world, 1, HANGS);
            topic.request(world, 6, request_timeout);

            world.leave_within(topic.server, leave_timeout);
            topic.run_for(world, SECOND * 5 + TICK * 4);

            assert_eq!(topic.results(world), (0, 5));
        });
    }
}

#[test]
fn a_topic_that_is_not_read_does_not_cut_short_another() {
    for_each_seed(1, |world| {
        let mut topic = Topic::new(world, 1, SECOND * 2);
        world.serve_queued(topic.server, "unread", 8).unwrap();
        let unread = world.request(topic.caller, world.target(topic.server), "unread", "", MINUTE).unwrap();
        topic.request(world, 4, MINUTE);

        topic.leave(world, Some(SECOND * 20));

        assert_eq!(topic.results(world), (4, 0));
        let refusal = Err(RequestError::NotTaken(Refusal::Leaving));
        assert_eq!(world.request_result(topic.caller, unread), Some(&refusal));
    });
}
