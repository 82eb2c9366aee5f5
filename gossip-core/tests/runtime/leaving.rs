//! What a leave waits for on real threads, and what it reports. The simulator tests the rules.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::Duration;

use gossip_core::{Event, Gossip, Pool, PoolConfig};

use crate::support::{PATIENCE, eventually, join, node, quick};

/// A node with two pools.
fn start(name: &str) -> (Gossip, [Pool; 2]) {
    let node = node(name);
    // A leave waits only for `probe_timeout` until a member confirms broadcasts that it has already received.
    let config = |id| PoolConfig { probe_timeout: PATIENCE, probe_interval: 2 * PATIENCE, ..quick(id) };
    let register = |id| node.register_pool(config(id), None).unwrap();
    let pools = [1, 2].map(register);
    node.start().unwrap();
    (node, pools)
}

/// The server's node and pools, and those of a caller.
fn pair() -> [(Gossip, [Pool; 2]); 2] {
    let nodes = ["server", "caller"].map(start);
    nodes[1].1.iter().for_each(|pool| join(pool, &nodes[0].0));
    nodes
}

/// Runs `work` in a handler of the first pool after that has replied, and then sends its result.
fn serve<T: Send + 'static>(pool: &Pool, work: impl FnMut() -> T + Send + 'static) -> mpsc::Receiver<T> {
    let (work, (done, result)) = (Mutex::new(work), mpsc::channel());
    let handler = move |event| {
        let Event::Requested { responder, .. } = event else { return };
        responder.reply("").unwrap();
        done.send(work.lock().unwrap()()).unwrap();
    };
    pool.serve_on_threads("work", 1, handler).unwrap();
    result
}

#[test]
fn a_handler_can_use_all_pools_of_a_leaving_node_until_it_returns() {
    let [(server, pools), (_caller, theirs)] = pair();
    let (resume, resumed) = mpsc::channel();
    let own = pools.clone();
    let results = serve(&pools[0], move || {
        resumed.recv().unwrap();
        own.each_ref().map(|pool| pool.broadcast(b"paid", PATIENCE))
    });
    theirs[0].request("server", "work", "", PATIENCE).unwrap();

    thread::scope(|scope| {
        let leave = scope.spawn(|| server.leave(PATIENCE));
        eventually("the leave has begun", || {
            pools.iter().all(|pool| pool.wait_ready(Duration::ZERO).is_err())
        });
        resume.send(()).unwrap();
        leave.join().unwrap().unwrap();
    });

    assert!(matches!(results.recv().unwrap(), [Ok(()), Ok(())]));
    server.shutdown(PATIENCE).unwrap();
    assert!(pools.iter().all(Pool::leave_confirmed));
}

#[test]
fn a_pool_does_not_wait_for_the_handlers_of_one_that_stays() {
    let [(_server, pools), (_caller, theirs)] = pair();
    let (resume, resumed) = mpsc::channel();
    let results = serve(&pools[0], move || resumed.recv().unwrap());
    theirs[0].request("server", "work", "", PATIENCE).unwrap();
    let pool = pools[1].clone();

    let leave = thread::spawn(move || pool.leave(PATIENCE * 10));

    eventually("the leave has ended", || leave.is_finished());
    assert_eq!(pools.each_ref().map(Pool::leave_confirmed), [false, true]);
    assert_eq!(pools[1].why_not_ready().unwrap().as_deref(), Some("it has left the pool"));
    resume.send(()).unwrap();
    results.recv().unwrap();
}

#[test]
fn a_handler_that_leaves_after_its_response_does_not_wait_for_itself() {
    let [(server, pools), (_caller, theirs)] = pair();
    let node = server.clone();
    let results = serve(&pools[0], move || node.leave(PATIENCE));

    theirs[0].request("server", "work", "", PATIENCE).unwrap();

    results.recv_timeout(PATIENCE / 2).unwrap().unwrap();
    server.shutdown(PATIENCE).unwrap();
}

#[test]
fn two_pools_that_call_themselves_do_not_keep_each_other_from_leaving() {
    let (node, pools) = start("ada");
    let node = &node;
    let (is_over, replies) = (AtomicBool::new(false), [(); 2].map(|()| AtomicUsize::new(0)));
    for pool in &pools {
        let handler = |event| {
            // The calls must overlap.
            thread::sleep(Duration::from_millis(20));
            let Event::Requested { responder, .. } = event else { return };
            let _ = responder.reply("");
        };
        pool.serve_on_threads("work", 4, handler).unwrap();
    }

    let has_left = thread::scope(|scope| {
        for (pool, replies) in pools.iter().zip(&replies).cycle().take(6) {
            scope.spawn(|| {
                while !is_over.load(Relaxed) {
                    let end = pool.call_service("work", None, "", Duration::from_millis(500));
                    replies.fetch_add(usize::from(end.is_ok_and(|end| end.result.is_ok())), Relaxed);
                }
            });
        }
        eventually("both pools are busy", || replies.iter().all(|count| count.load(Relaxed) > 6));
        let (done, result) = mpsc::channel();
        scope.spawn(move || done.send(node.leave(PATIENCE * 10)));
        let has_left = result.recv_timeout(PATIENCE);
        is_over.store(true, Relaxed);
        has_left
    });

    has_left.unwrap().unwrap();
}
