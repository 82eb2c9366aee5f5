//! The two ways in which the result of a command reaches its caller.

use std::panic::{AssertUnwindSafe, catch_unwind};

use tokio::sync::oneshot::Sender;

/// Receives the result of one command. If it is dropped instead, the caller learns that the pool has ended.
pub(crate) enum ReplyTo<T> {
    /// A future waits for the result.
    Channel(Sender<T>),
    /// The driver calls a function, so that the call needs no task.
    Callback(Callback<T>),
}

/// A function that is called exactly once: with the result, or with `None` when this value is dropped.
pub(crate) struct Callback<T>(Option<OnResult<T>>);

type OnResult<T> = Box<dyn FnOnce(Option<T>) + Send>;

impl<T> ReplyTo<T> {
    pub(crate) fn callback(call: impl FnOnce(Option<T>) + Send + 'static) -> Self {
        Self::Callback(Callback(Some(Box::new(call))))
    }

    pub(crate) fn send(self, result: T) {
        match self {
            // The caller may have stopped waiting.
            Self::Channel(channel) => _ = channel.send(result),
            Self::Callback(mut callback) => callback.call(Some(result)),
        }
    }
}

impl<T> From<Sender<T>> for ReplyTo<T> {
    fn from(channel: Sender<T>) -> Self {
        Self::Channel(channel)
    }
}

impl<T> Callback<T> {
    fn call(&mut self, result: Option<T>) {
        if let Some(call) = self.0.take() {
            // A panic in the program's function must not end the pool. The panic hook has reported it.
            let _ = catch_unwind(AssertUnwindSafe(|| call(result)));
        }
    }
}

impl<T> Drop for Callback<T> {
    fn drop(&mut self) {
        self.call(None);
    }
}
