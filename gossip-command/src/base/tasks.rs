//! Tasks of one thread, and limits on how many things run there at once.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use tokio::sync::Notify;
use tokio::task::JoinSet;

/// Tasks that end together.
#[derive(Default)]
pub(crate) struct Tasks(RefCell<JoinSet<()>>);

impl Tasks {
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        let mut tasks = self.0.borrow_mut();
        while tasks.try_join_next().is_some() {}
        tasks.spawn_local(task);
    }

    pub(crate) async fn cancel(&self) {
        let mut tasks = self.0.take();
        tasks.shutdown().await;
    }
}

/// Counts the things of one kind that are running.
#[derive(Clone, Default)]
pub(crate) struct Running(Rc<Count>);

#[derive(Default)]
struct Count {
    now: Cell<usize>,
    ended: Notify,
}

/// One of them, until it is dropped.
pub(crate) struct Slot(Rc<Count>);

impl Running {
    pub(crate) fn count(&self) -> usize {
        self.0.now.get()
    }

    pub(crate) fn add(&self) -> Slot {
        self.0.now.update(|count| count + 1);
        Slot(Rc::clone(&self.0))
    }

    pub(crate) fn add_within(&self, limit: usize) -> Option<Slot> {
        (self.count() < limit).then(|| self.add())
    }

    pub(crate) async fn all_ended(&self) {
        while self.count() > 0 {
            self.0.ended.notified().await;
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.now.update(|count| count - 1);
        self.0.ended.notify_waiters();
    }
}
