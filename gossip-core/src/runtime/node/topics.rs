//! The topics that a pool serves, as the program's threads see them. The driver has its own table, and never takes
//! this one's lock.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedSender;

use crate::pool::api::action::Asks;
use crate::pool::api::error::CommandError;
use crate::runtime::driver::input::{Input, TopicQueue};
use crate::runtime::error::Error;
use crate::runtime::events::queue::Events;
use crate::runtime::events::subscriber::{SubscribeOptions, Subscriber};

/// Changes are sent to the driver under the lock, so both tables see them in the same order.
#[derive(Debug, Default)]
pub(crate) struct Topics(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    served: BTreeMap<Arc<str>, Served>,
    last: u64,
}

#[derive(Debug)]
struct Served {
    /// The number of its server.
    number: u64,
    queue: Weak<Events>,
    has_stopped: Arc<AtomicBool>,
}

impl Topics {
    /// Begins to serve `topic`, and returns the number of its server.
    pub(crate) fn serve(
        &self,
        driver: &UnboundedSender<Input>,
        topic: &Arc<str>,
        limit: usize,
        events: &Arc<Events>,
        tag: u64,
    ) -> Result<u64, Error> {
        // Declared before the guard, because dropping the last reference to a queue runs the program's code.
        let earlier;
        let mut table = self.0.lock();
        earlier = table.served.get(topic).and_then(|served| served.queue.upgrade());
        if earlier.as_ref().is_some_and(|queue| !queue.is_closed()) {
            return Err(CommandError::TopicServed(topic.to_string()).into());
        }
        let options = SubscribeOptions { tag, ..SubscribeOptions::default() };
        let queue = Subscriber::new(Arc::clone(events), options, Asks::default());
        let has_stopped = Arc::<AtomicBool>::default();
        let server = Some(Box::new(TopicQueue { queue, limit, has_stopped: Arc::clone(&has_stopped) }));
        if events.is_closed() || driver.send(Input::Serve(Arc::clone(topic), server)).is_err() {
            return Err(Error::Closed);
        }
        table.last += 1;
        let number = table.last;
        table.served.insert(Arc::clone(topic), Served { number, queue: Arc::downgrade(events), has_stopped });
        Ok(number)
    }

    /// Stops serving `topic`, but with a `number` only if that server still has it. Returns whether it has stopped.
    pub(crate) fn stop(&self, driver: &UnboundedSender<Input>, topic: &str, number: Option<u64>) -> bool {
        let mut table = self.0.lock();
        let is_meant = |served: &&Served| number.is_none_or(|number| number == served.number);
        let Some(served) = table.served.get(topic).filter(is_meant) else { return false };
        served.has_stopped.store(true, Relaxed);
        table.served.remove(topic);
        // A driver that has ended serves nothing.
        let _ = driver.send(Input::Serve(topic.into(), None));
        true
    }
}
