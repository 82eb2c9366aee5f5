//! Counters, warnings, the doctor and explanations name the member and the topic whose calls fail.

use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::pool::api::request::Rejection;
use gossip_core::sim::{HostId, World};
use gossip_core::{CheckKind, Diagnosis, Explanation, Finding, Outcome, PoolConfig, TopicStats};

use crate::capture;

const TIMEOUT: Duration = Duration::from_millis(500);
const TICK: Duration = Duration::from_millis(50);
const MINUTE: Duration = Duration::from_secs(60);

/// A caller, a member that serves `orders`, and one that only watches.
struct Scene {
    world: World,
    caller: HostId,
    server: HostId,
    observer: HostId,
}

impl Scene {
    fn new(limit: usize) -> Self {
        let mut world = World::new(1);
        let hosts = world.spawn(3, &PoolConfig::lan(1));
        world.join_all(&hosts);
        world.run_until_agreed();
        world.run_for(MINUTE);
        world.serve(hosts[1], "orders", limit).unwrap();
        capture::begin();
        Self { world, caller: hosts[0], server: hosts[1], observer: hosts[2] }
    }

    fn request(&mut self, topic: &str) {
        self.world.request(self.caller, self.world.target(self.server), topic, "", TIMEOUT).unwrap();
        self.world.run_for(TICK);
    }

    /// Makes requests one after the other. The handler needs the time `takes` for each.
    fn call(&mut self, count: usize, takes: Duration, response: &Result<Bytes, Rejection>) {
        for _ in 0..count {
            self.request("orders");
            let requests = self.world.take_requests(self.server);
            self.world.run_for(takes);
            for request in requests {
                self.world.respond(self.server, request.id, response.clone());
            }
            self.world.run_for(TICK);
        }
    }

    /// Makes a request with a long timeout, and cancels it after `wait`.
    fn cancel_after(&mut self, wait: Duration) {
        let task =
            self.world.request(self.caller, self.world.target(self.server), "orders", "", MINUTE).unwrap();
        self.world.run_for(wait);
        self.world.cancel_call(self.caller, task);
        self.world.run_for(TICK);
    }

    fn doctor(&mut self, at: HostId, of: HostId) -> Diagnosis {
        let target = self.world.target(of);
        let task = self.world.task(at, |machine, now| machine.doctor(now, target, TIMEOUT * 10));
        self.world.run_until(MINUTE, |world| world.outcome(at, task).is_some());
        match self.world.outcome(at, task) {
            Some(Outcome::Examined(diagnosis)) => (**diagnosis).clone(),
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    fn assert_topic_is(&mut self, state: &str) {
        let found = self.doctor(self.observer, self.server);
        let detail = &found.check(CheckKind::Topics).unwrap().detail;
        assert!(detail.starts_with(&format!("topic \"orders\" is {state}:")), "{found}");
        assert_eq!(found.findings, [if state == "ok" { Finding::Healthy } else { Finding::TopicTrouble }]);
    }

    fn explain(&mut self, at: HostId, of: HostId) -> Explanation {
        let name = self.world.target(of).name.unwrap();
        self.world.command(at, |machine, now| machine.explain(now, &name)).unwrap()
    }

    fn called(&mut self) -> Vec<TopicStats> {
        self.world.command(self.caller, |machine, _| machine.stats().topics_called)
    }

    fn served(&mut self) -> Vec<TopicStats> {
        self.world.command(self.server, |machine, _| machine.stats().topics_served)
    }
}

/// Replied, failed, not taken, late and unfinished.
fn figures(TopicStats { counts, unfinished, .. }: &TopicStats) -> [u64; 5] {
    [counts.replied, counts.failed, counts.not_taken, counts.late, *unfinished]
}

const REPLY: Result<Bytes, Rejection> = Ok(Bytes::new());
const FAILURE: Result<Bytes, Rejection> = Err(Rejection::Failed(String::new()));

#[test]
fn a_slow_handler_is_named_everywhere_and_forgiven_after_a_minute() {
    let mut scene = Scene::new(8);
    let Scene { caller, server, observer, .. } = scene;

    scene.call(2, TICK, &REPLY);
    scene.call(6, TIMEOUT * 2, &REPLY);

    let warnings = capture::take("WARN");
    let [of_caller, of_server] = &warnings[..] else { panic!("{warnings:#?}") };
    assert!(of_caller.contains(&format!("keep failing member={} topic=orders", scene.world.name(server))));
    assert!(of_server.contains("after its callers have given up topic=orders"));
    assert_eq!([figures(&scene.called()[0]), figures(&scene.served()[0])], [[2, 0, 0, 6, 0]; 2]);
    let stats = scene.world.command(server, |machine, _| machine.stats());
    assert_eq!((stats.served_replied, stats.served_late), (2, 6));
    scene.assert_topic_is("late");
    assert_eq!(scene.doctor(caller, server).findings, [Finding::TopicTrouble, Finding::CallsFail]);
    assert_eq!(scene.doctor(observer, caller).findings, [Finding::ItsCallsFail]);
    assert!(scene.doctor(caller, observer).is_healthy());
    for (at, of) in [(caller, server), (caller, caller), (server, server)] {
        let why = scene.explain(at, of);
        assert!(why.calls_fail && why.to_string().contains("\"orders\""), "{why}");
    }

    scene.world.run_for(MINUTE);
    assert!(scene.doctor(caller, server).is_healthy() && !scene.explain(caller, server).calls_fail);
}

#[test]
fn a_few_failures_are_no_trouble_but_a_tenth_is() {
    let mut scene = Scene::new(8);

    scene.call(36, TICK, &REPLY);
    scene.call(3, TICK, &FAILURE);
    scene.assert_topic_is("ok");
    assert_eq!(capture::take("WARN"), [""; 0]);

    scene.call(1, TICK, &FAILURE);
    scene.assert_topic_is("failing");
    let warnings = capture::take("WARN").concat();
    assert!(
        warnings.contains("calls to a member keep failing")
            && warnings.contains("keeps failing topic=orders error=")
    );
}

#[test]
fn rejections_raise_no_alarm_and_hide_no_failures() {
    let mut scene = Scene::new(64);
    let rejection = Err(Rejection::Rejected("sold out".into()));

    scene.call(10, TICK, &rejection);
    assert_eq!([figures(&scene.called()[0]), figures(&scene.served()[0])], [[0, 10, 0, 0, 0]; 2]);
    assert!(scene.doctor(scene.caller, scene.server).is_healthy());
    assert_eq!(capture::take("WARN"), [""; 0]);

    // A new connection gets all results in one batch.
    (0..6).for_each(|_| scene.request("orders"));
    let requests = scene.world.take_requests(scene.server);
    scene.world.reset_connections(scene.caller, scene.server);
    for (request, response) in requests.iter().zip([FAILURE, rejection].iter().cycle()) {
        scene.world.respond(scene.server, request.id, response.clone());
    }
    scene.world.run_for(TICK * 3);
    assert_eq!([scene.called(), scene.served()].map(|topics| topics[0].counts.rejected), [13; 2]);
    assert_eq!(
        scene.doctor(scene.caller, scene.server).findings,
        [Finding::TopicTrouble, Finding::CallsFail]
    );
}

#[test]
fn a_member_that_always_loses_a_quorum_read_is_healthy() {
    for is_queued in [false, true] {
        let mut scene = Scene::new(8);
        let Scene { caller, server, observer, .. } = scene;
        scene.world.serve(observer, "orders", 8).unwrap();
        scene.world.stop_serving(server, "orders");
        scene.world.serve_queued(server, "orders", 8).unwrap();

        for round in 0..40 {
            let [slow, _] = [server, observer]
                .map(|to| scene.world.request(caller, scene.world.target(to), "orders", "", MINUTE).unwrap());
            scene.world.run_for(TICK * 4);
            let begun =
                (!is_queued || round % 2 == 0).then(|| scene.world.next_request(server, "orders").unwrap());
            let quick = scene.world.take_requests(observer)[0].id;
            scene.world.respond(observer, quick, REPLY);
            scene.world.run_for(TICK);
            scene.world.cancel_call(caller, slow);
            scene.world.run_for(TICK);
            begun.into_iter().for_each(|request| scene.world.respond(server, request.id, REPLY));
        }

        assert_eq!(scene.served()[0].counts.cancelled, 40);
        assert!(scene.doctor(caller, server).is_healthy() && scene.doctor(observer, caller).is_healthy());
        assert_eq!(capture::take("WARN"), [""; 0]);
    }
}

#[test]
fn a_hung_topic_is_reported_although_its_callers_cancel_long_before_the_deadline() {
    for is_queued in [false, true] {
        let mut scene = Scene::new(64);
        if is_queued {
            scene.world.stop_serving(scene.server, "orders");
            scene.world.serve_queued(scene.server, "orders", 64).unwrap();
        }

        (0..12).for_each(|_| scene.cancel_after(TIMEOUT));

        let warnings = capture::take("WARN").concat();
        assert!(warnings.contains("keep failing") && warnings.contains("does not respond"), "{warnings}");
        scene.assert_topic_is("stuck");
    }
}

#[test]
fn a_full_topic_is_overloaded_while_its_program_responds_and_stuck_otherwise() {
    let mut scene = Scene::new(2);

    (0..5).for_each(|_| scene.request("orders"));
    assert_eq!([figures(&scene.called()[0]), figures(&scene.served()[0])], [[0, 0, 3, 0, 2]; 2]);
    scene.call(1, TICK, &REPLY);
    scene.world.run_for(TIMEOUT * 10);
    scene.assert_topic_is("overloaded");
    assert_eq!(capture::take("WARN a topic is full, requests are not taken topic=orders").len(), 1);

    (0..100).for_each(|_| scene.request("orders"));
    scene.assert_topic_is("stuck");
    assert_eq!(capture::take("WARN a topic does not respond to its requests topic=orders").len(), 1);
}

#[test]
fn a_handler_that_never_returns_is_stuck_without_further_requests() {
    let mut scene = Scene::new(8);

    scene.request("orders");
    assert_eq!(scene.world.take_requests(scene.server).len(), 1);
    scene.assert_topic_is("ok");
    scene.world.run_for(MINUTE * 2);

    scene.assert_topic_is("stuck");
    scene.call(1, TICK, &REPLY);
    assert_eq!(capture::take("WARN a topic does not respond").len(), 1);
    scene.world.run_for(TIMEOUT * 20);
    scene.assert_topic_is("ok");
}

#[test]
fn a_long_job_within_its_timeout_is_not_stuck() {
    let mut scene = Scene::new(1);
    scene.world.request(scene.caller, scene.world.target(scene.server), "orders", "", MINUTE).unwrap();

    (0..100).for_each(|_| scene.request("orders"));

    scene.assert_topic_is("overloaded");
    assert_eq!(capture::take("WARN a topic does not respond"), [""; 0]);
}

#[test]
fn a_busy_topic_does_not_hide_one_that_always_fails() {
    let mut scene = Scene::new(8);

    scene.call(60, TICK, &REPLY);
    (0..3).for_each(|_| scene.request("missing"));

    let found = scene.doctor(scene.caller, scene.server);
    assert_eq!(found.findings, [Finding::CallsFail]);
    assert!(found.check(CheckKind::Calls).unwrap().detail.starts_with("topic \"missing\""), "{found}");
}

#[test]
fn warnings_beyond_the_limit_count_as_suppressed() {
    let mut scene = Scene::new(8);

    (0..33).for_each(|number| scene.request(&format!("t{}", number / 3)));
    assert_eq!(capture::take("WARN").len(), 8);
    scene.world.run_for(MINUTE);
    (0..3).for_each(|_| scene.request("last"));

    assert!(capture::take("WARN")[0].contains("suppressed=3 "));
}

#[test]
fn the_number_of_topics_is_bounded_and_callers_add_none_at_a_server() {
    let mut scene = Scene::new(8);

    (0..200).for_each(|number| scene.request(&format!("t{number}")));
    let called = scene.called();
    assert_eq!((called.len(), &*called[0].topic, figures(&called[0])), (129, "", [0, 0, 72, 0, 0]));
    assert_eq!(scene.served().iter().map(figures).collect::<Vec<_>>(), [[0; 5]]);

    (0..200).for_each(|number| scene.world.serve(scene.server, &format!("t{number}"), 1).unwrap());
    ["t198", "t199", "t199", "unknown"].into_iter().for_each(|topic| scene.request(topic));
    let served = scene.served();
    assert_eq!((served.len(), &*served[0].topic, figures(&served[0])), (129, "", [0, 0, 1, 0, 2]));
}

#[test]
fn a_request_for_the_report_is_counted_nowhere() {
    let mut scene = Scene::new(8);

    assert!(scene.doctor(scene.caller, scene.server).check(CheckKind::Topics).is_some());

    for host in [scene.caller, scene.server] {
        let mut rows = scene.world.command(host, |machine, _| machine.stats().rows());
        rows.retain(|(name, count)| {
            *count > 0 && (name.starts_with("request") || name.starts_with("served"))
        });
        assert_eq!(rows, []);
    }
    assert_eq!(scene.called(), []);
    assert_eq!(scene.explain(scene.caller, scene.server).calls, [""; 0]);
}

#[test]
fn a_restarted_member_has_a_clean_record() {
    let mut scene = Scene::new(8);
    scene.call(3, TICK, &FAILURE);
    assert!(scene.explain(scene.caller, scene.server).calls_fail);

    scene.world.kill(scene.server);
    scene.world.restart(scene.server);
    scene.world.join(scene.server, scene.caller);
    scene.world.run_for(TIMEOUT * 10);

    assert!(!scene.explain(scene.caller, scene.server).calls_fail);
}

#[test]
fn a_request_that_moves_on_counts_once_for_its_topic_and_against_the_member_that_refused() {
    let mut scene = Scene::new(8);
    let Scene { caller, server, observer, .. } = scene;

    for _ in 0..3 {
        let members = [observer, server].map(|host| scene.world.target(host));
        scene.world.request_first(caller, members, "orders", "", TIMEOUT).unwrap();
    }
    scene.call(1, TICK, &REPLY);

    assert_eq!(figures(&scene.called()[0]), [4, 0, 0, 0, 0]);
    assert!(scene.explain(caller, observer).calls_fail && !scene.explain(caller, server).calls_fail);
}
