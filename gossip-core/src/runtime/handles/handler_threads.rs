//! Threads that run the handler of a topic. They count as callbacks of the pool, so a shutdown waits for them.

use std::iter;
use std::sync::Arc;

use crossbeam_channel::bounded;

use crate::pool::api::request::DEFAULT_SERVE_LIMIT;
use crate::runtime::error::Error;
use crate::runtime::events::event::Event;
use crate::runtime::events::queue::Events;
use crate::runtime::events::responder::set_own_handler;
use crate::runtime::handles::pool::Pool;
use crate::runtime::node::pool::PoolInner;
use crate::runtime::threads::group::{ThreadGroup, UNDO_TIMEOUT};

type Handler = Arc<dyn Fn(Event) + Send + Sync>;

impl Pool {
    /// Serves `topic` by passing each [`Event::Requested`] to `handler`, on `threads` new threads. They end after
    /// [`stop_serving`](Self::stop_serving), when they have handled the queued requests, or with the pool. The last of
    /// them drops `handler`. After an error, it has already been dropped, and the threads are gone.
    #[doc(hidden)]
    pub fn serve_on_threads(
        &self,
        topic: &str,
        threads: usize,
        handler: impl Fn(Event) + Send + Sync + 'static,
    ) -> Result<(), Error> {
        let started = ThreadGroup::default();
        self.start_handlers(topic, threads, Arc::new(handler), &started).inspect_err(|_| {
            started.join(UNDO_TIMEOUT);
        })
    }

    /// After an error, the threads in `started` end by themselves.
    fn start_handlers(
        &self,
        topic: &str,
        threads: usize,
        handler: Handler,
        started: &ThreadGroup,
    ) -> Result<(), Error> {
        let pool = self.shared();
        let requests = Events::new(1);
        // The threads get the handler only when nothing can fail any more.
        let (give, given) = bounded::<Handler>(threads);
        for _ in 0..threads {
            let (own_pool, requests, given) = (Arc::clone(pool), Arc::clone(&requests), given.clone());
            let running = pool.resources.wait_group.enter();
            let work = move || {
                if let Ok(handler) = given.recv() {
                    handle_requests(&own_pool, &requests, handler);
                }
                drop((own_pool, requests));
                drop(running);
            };
            started.start("gossip-serve", work).map_err(Error::System)?;
        }
        let server = self.serve(topic, DEFAULT_SERVE_LIMIT, &requests, 0)?;
        pool.topics.close_when_stopped(topic, requests);
        server.detach();
        pool.resources.workers.handlers.adopt(started);
        for handler in iter::repeat_n(handler, threads) {
            // The channel has room for all, and this function holds a receiver.
            let _ = give.send(handler);
        }
        Ok(())
    }
}

fn handle_requests(pool: &PoolInner, requests: &Events, handler: Handler) {
    while let Ok(event) = requests.take_one(None) {
        let is_running = pool.running(|_| ()).is_ok();
        // The responses fail only if the pool has ended.
        match event {
            Event::Requested { responder, .. } if !is_running => drop(responder.refuse()),
            Event::Requested { responder, .. } if responder.time_left().is_zero() => {
                drop(responder.decline())
            }
            Event::Requested { ref responder, .. } => {
                set_own_handler(responder.begin_handler());
                pool.callbacks.guarded(|| handler(event));
                set_own_handler(None);
            }
            _ => {}
        }
    }
    pool.callbacks.guarded(move || drop(handler));
}
