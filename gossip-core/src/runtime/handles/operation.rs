//! The one path for calls that return at once, and report their results to a function.
//!
//! ```text
//!   Events::call, C, Python --Operation--> Pool::call --Output--> done
//! ```

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;

use crate::pool::api::migration::{Migration, MigrationOptions};
use crate::pool::api::publication::OutgoingPublication;
use crate::pool::api::request::{OutgoingRequest, RequestToAll};
use crate::pool::machine::Task;
use crate::runtime::call::{Call, Output, Running};
use crate::runtime::driver::input::{Command, Progress};
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};
use crate::runtime::handles::publications::{NewSubscription, Subscription};
use crate::runtime::handles::recipient::Recipient;
use crate::runtime::node::outcome::OutcomeReader;

/// A call that waits, with the arguments of the function of [`Pool`] that has the same name. Pass it to
/// [`Pool::call`] or [`Events::call`](crate::Events::call).
#[non_exhaustive]
#[expect(missing_docs, reason = "the functions document them")]
pub enum Operation {
    Join(Vec<String>),
    WaitReady,
    Leave,
    UpdateNode(Bytes),
    Broadcast {
        name: Bytes,
        message: Bytes,
    },
    SendBestEffort(Recipient, Bytes),
    SendReliable(Recipient, Bytes),
    #[doc(hidden)]
    Request(OutgoingRequest),
    #[doc(hidden)]
    RequestAll(RequestToAll),
    Dial(String, Option<u16>),
    Ping(Recipient),
    LookUp(String),
    Explain(Bytes),
    Doctor(String),
    Migrate(Migration, MigrationOptions, Option<Progress>),
    #[doc(hidden)]
    Publish(OutgoingPublication),
    #[doc(hidden)]
    Subscribe(NewSubscription),
    HostMetrics,
    AllMetrics,
}

impl Pool {
    /// Begins `operation` and returns at once. Operations reach the pool in the order of the calls, except joins, `Doctor`
    /// and those that have to resolve a host name.
    ///
    /// Unless this function fails, `done` is called exactly once: with the result, or with [`Error::Cancelled`] if the
    /// [`Call`] is dropped. It runs on a network thread or on the thread that shuts down the node, so it must not block
    /// or call this library.
    pub fn call(
        &self,
        mut operation: Operation,
        timeout: Duration,
        done: impl FnOnce(Result<Output, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        if let Operation::SendReliable(to, _) = &mut operation
            && let Recipient::Text(text) = to
            && let Some(member) = self.shared().member_named(text)
        {
            *to = member.into();
        }
        // Requests and reliable messages need no task, which would cost more than they do.
        match operation {
            Operation::Request(request) => {
                let output = if request.has_choice() { Output::ChosenEnd } else { Output::RequestEnd };
                self.call_outgoing(request, timeout, move |end| done(end.map(output)))
            }
            Operation::SendReliable(Recipient::Target(to), message) => {
                let task = Task::Send(to, message);
                let reader = OutcomeReader::new(&task, timeout);
                self.shared().call(
                    |reply| Command::Task { task, timeout, progress: None, reply },
                    move |result| done(result.and_then(|outcome| reader.read(&outcome?))),
                )
            }
            _ => self.begin(perform(self.to_async(), operation, timeout), done),
        }
    }

    /// Runs `work` on the node's threads; `done` is called as by [`call`](Self::call).
    pub(super) fn begin<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Error>> + Send + 'static,
        done: impl FnOnce(Result<T, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        let runtime = self.shared().runtime()?;
        let mut done = Done { pool: self.to_async(), report: Some(Box::new(done)) };
        // The first poll sends the command. Tasks start in any order, so it has to happen here.
        let mut work = Box::pin(work);
        let first = work.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        let call = runtime.spawn(async move {
            let result = match first {
                Poll::Ready(result) => result,
                Poll::Pending => work.await,
            };
            done.report(result);
        });
        Ok(Call(Running::Task(call.abort_handle())))
    }
}

/// Rare operations with large futures are boxed, because each call copies this future several times.
async fn perform(pool: AsyncPool, operation: Operation, timeout: Duration) -> Result<Output, Error> {
    let done = |()| Output::Done;
    match operation {
        Operation::Join(seeds) => Box::pin(pool.join(&seeds, timeout)).await.map(Output::Joined),
        Operation::WaitReady => Box::pin(pool.wait_ready(timeout)).await.map(Output::Readiness),
        Operation::Leave => pool.leave(timeout).await.map(done),
        Operation::UpdateNode(meta) => pool.update_node(&meta, timeout).await.map(done),
        Operation::Broadcast { name, message } => {
            pool.broadcast_bytes(name, message, timeout).await.map(done)
        }
        Operation::SendBestEffort(to, message) => {
            pool.send_datagram(pool.resolve(to, timeout).await?.0, message).await.map(done)
        }
        Operation::SendReliable(to, message) => pool.send_bytes(to, message, timeout).await.map(Output::Sent),
        Operation::Request(_) => Err(Error::Internal("a request was given to a task".to_owned())),
        Operation::RequestAll(request) => pool.run_to_all(request, timeout).await.map(Output::Replies),
        Operation::Dial(to, id) => pool.dial_blocking_socket(&to, id, timeout).await.map(Output::Connection),
        Operation::Ping(to) => pool.ping(to, timeout).await.map(Output::Pinged),
        Operation::LookUp(text) => Ok(Output::Found(pool.look_up(&text, timeout).await?.0)),
        Operation::Explain(name) => pool.explain(name).await.map(Box::new).map(Output::Explanation),
        Operation::Doctor(text) => {
            Box::pin(pool.doctor(&text, timeout)).await.map(Box::new).map(Output::Examined)
        }
        Operation::HostMetrics => Box::pin(pool.host_metrics(timeout)).await.map(Output::Metrics),
        Operation::AllMetrics => Box::pin(pool.all_metrics(timeout)).await.map(Output::Metrics),
        Operation::Publish(publication) => pool.publish_outgoing(publication, timeout).await.map(done),
        Operation::Subscribe(new) => pool.begin_subscription(new).await.map(Subscription::detach).map(done),
        Operation::Migrate(to, options, progress) => {
            Box::pin(pool.run_migration(to, options, timeout, progress)).await.map(Output::Migrated)
        }
    }
}

/// Calls the caller's function exactly once, even if the task is aborted.
struct Done<T> {
    pool: AsyncPool,
    report: Option<OnResult<T>>,
}

type OnResult<T> = Box<dyn FnOnce(Result<T, Error>) + Send>;

impl<T> Done<T> {
    fn report(&mut self, result: Result<T, Error>) {
        if let Some(report) = self.report.take() {
            report(result);
        }
    }
}

impl<T> Drop for Done<T> {
    fn drop(&mut self) {
        let why = self.pool.0.runtime().err().unwrap_or(Error::Cancelled);
        self.report(Err(why));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;
    use crate::pool::api::config::PoolConfig;
    use crate::runtime::config::Config;
    use crate::runtime::handles::gossip::Gossip;

    #[test]
    fn a_thread_that_is_suspended_in_a_call_holds_up_no_task() {
        let bind_addr = vec![[127, 0, 0, 1].into()];
        let node =
            Gossip::new(Config { name: "a".into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap();
        let pool = node.register_pool(PoolConfig::local(1), None).unwrap();
        node.start().unwrap();
        let (sender, results) = mpsc::channel::<Result<(), Error>>();
        let call = pool.begin(std::future::pending(), move |result| _ = sender.send(result)).unwrap();

        let result = pool.shared().running(|_| {
            drop(call);
            results.recv_timeout(Duration::from_secs(60))
        });

        assert!(matches!(result, Ok(Ok(Err(Error::Cancelled)))), "{result:?}");
    }
}
