//! Calls that return at once, and report their results to a function.

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::pool::core::Task;
use crate::runtime::call::{Call, Request, Response, Running};
use crate::runtime::driver::input::Command;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};
use crate::runtime::node::outcome::OutcomeReader;

impl Pool {
    /// Begins `request` and returns at once. Requests reach the pool in the order of the calls, except joins, `Doctor`
    /// and those that have to resolve a host name.
    ///
    /// Unless this function fails, `done` is called exactly once: with the result, or with [`Error::Cancelled`] if the
    /// [`Call`] is dropped. It runs on a network thread or on the thread that shuts down the node, so it must not block
    /// or call this library.
    pub fn call(
        &self,
        request: Request,
        timeout: Duration,
        done: impl FnOnce(Result<Response, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        let request = match request {
            Request::SendReliable(to, message) => return self.call_send(to, message, timeout, done),
            Request::SendReliableTo(text, message) => match self.shared().member_named(&text) {
                Some(to) => return self.call_send(to, message, timeout, done),
                None => Request::SendReliableTo(text, message),
            },
            other => other,
        };
        let pool = self.to_async();
        self.begin(async move { answer(&pool, request, timeout).await }, done)
    }

    /// A reliable message needs no task, which would cost more than the message.
    fn call_send(
        &self,
        to: Target,
        message: Bytes,
        timeout: Duration,
        done: impl FnOnce(Result<Response, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        let task = Task::Send(to, message);
        let reader = OutcomeReader::new(&task, timeout);
        self.shared().call(
            |reply| Command::Task { task, timeout, progress: None, reply },
            move |result| done(result.and_then(|outcome| reader.read(&outcome?))),
        )
    }

    /// Runs `work` on the node's threads; `done` is called as by [`call`](Self::call).
    pub(crate) fn begin<T: Send + 'static>(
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

/// Rare requests with large futures are boxed, because each call copies this future several times.
async fn answer(pool: &AsyncPool, request: Request, timeout: Duration) -> Result<Response, Error> {
    let done = |()| Response::Done;
    match request {
        Request::Join(seeds) => Box::pin(pool.join(&seeds, timeout)).await.map(Response::Joined),
        Request::Ping(to) => pool.ping(to, timeout).await.map(Response::Pinged),
        Request::PingTo(to) => pool.ping(to, timeout).await.map(Response::Pinged),
        Request::LookUp(text) => Ok(Response::Found(pool.look_up(&text, timeout).await?.0)),
        Request::SendReliable(to, bytes) => {
            pool.send_bytes(to.into(), bytes, timeout).await.map(Response::Sent)
        }
        Request::SendReliableTo(to, bytes) => {
            pool.send_bytes(to.into(), bytes, timeout).await.map(Response::Sent)
        }
        Request::SendBestEffortTo(to, bytes) => {
            pool.send_datagram(pool.look_up(&to, timeout).await?.0, bytes).await.map(done)
        }
        Request::Doctor(text) => {
            Ok(Response::Examined(Box::new(Box::pin(pool.doctor(&text, timeout)).await?)))
        }
        Request::Migrate(to, options, progress) => {
            Box::pin(pool.migrate(to, options, timeout, progress)).await.map(Response::Migrated)
        }
        Request::Broadcast(name, bytes) => pool.broadcast_bytes(name, bytes, timeout).await.map(done),
        Request::Leave => pool.leave(timeout).await.map(done),
        Request::UpdateNode(meta) => pool.update_node(&meta, timeout).await.map(done),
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
