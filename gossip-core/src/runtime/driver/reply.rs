//! The two ways in which the result of a command reaches its caller.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use tokio::sync::oneshot::Sender;

/// Receives the result of one command. If it is dropped instead, the caller learns that the pool has ended.
pub(crate) enum ReplyTo<T> {
    /// A future waits for the result.
    Channel(Sender<T>),
    /// The driver calls a function, so that the call needs no task.
    Callback(Callback<T>),
}

/// Calls a function exactly once: with the result, or with `None` when this value is dropped.
pub(crate) struct Callback<T>(Option<Arc<dyn OnResult<T>>>);

/// The function. It shares one allocation with the handle that cancels its command.
pub(crate) trait OnResult<T>: Send + Sync {
    fn call(&self, result: Option<T>);
}

impl<T> ReplyTo<T> {
    pub(crate) fn callback(function: Arc<impl OnResult<T> + 'static>) -> Self {
        Self::Callback(Callback(Some(function)))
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
        if let Some(function) = self.0.take() {
            // A panic in the program's function must not end the pool. The panic hook has reported it.
            let _ = catch_unwind(AssertUnwindSafe(|| function.call(result)));
        }
    }
}

impl<T> Drop for Callback<T> {
    fn drop(&mut self) {
        self.call(None);
    }
}
