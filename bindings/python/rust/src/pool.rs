//! `_core.Pool`: one pool of a node.

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::runtime::BatchProgress;
use gossip_core::internal::runtime::worker::connect::why_writes_may_be_lost;
use gossip_core::{
    Error, EventKinds, Events as CoreEvents, Key, Member, Pool as CorePool, SubscribeOptions, Target, Time,
    View as CoreView,
};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3::types::{PyBytes, PyDict, PyString, PyTuple};

use crate::convert::{self, Peer};
use crate::diagnosis;
use crate::errors;
use crate::fork::PerProcess;
use crate::headers;
use crate::kinds;
use crate::map::{self, MapView};
use crate::operation::{self, Operation};
use crate::payload::{Limit, Payload};
use crate::publications::Subject;
use crate::queue::Events;
use crate::server::Server;
use crate::stats;
use crate::tables::aes_key;
use crate::wait;

/// `put_many` reads about this many bytes at a time. It copies mutable buffers, and the map may have no room for the rest.
const BATCH_BYTES: usize = 4 << 20;

/// A snapshot of the members, for comparison with a later one.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct View(Arc<CoreView>);

/// The current members, the names of removed ones, and the fields of new or changed ones.
type Changed<'py> = (View, Vec<Bound<'py, PyString>>, Vec<Bound<'py, PyAny>>);

/// A pool.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Pool {
    pool: PerProcess<CorePool>,
}

impl Pool {
    pub(crate) fn new(pool: CorePool) -> Self {
        Self { pool: PerProcess::new(pool) }
    }

    pub(crate) fn core(&self) -> PyResult<&CorePool> {
        self.pool.get()
    }
}

#[pymethods]
impl Pool {
    /// Runs an operation, and returns its result. `progress` is called on this thread, and can abort it by raising.
    #[pyo3(signature = (operation, timeout, progress=None))]
    fn run<'py>(
        &self,
        py: Python<'py>,
        operation: &Operation,
        timeout: Option<f64>,
        progress: Option<Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let (pool, limit) = (self.pool.get()?, convert::limit(timeout));
        let result = wait::for_operation(py, pool, operation.take()?, limit, progress)?;
        operation::to_python(py, result.map_err(|error| operation.1.restore(error)))
    }

    fn add_seeds(&self, py: Python<'_>, seeds: Vec<String>) -> PyResult<()> {
        let pool = self.pool.get()?;
        wait::detached(py, || pool.add_seeds(&seeds))
    }

    fn leave(&self, py: Python<'_>, timeout: Option<f64>) -> PyResult<()> {
        let left = wait::for_leaves(py, slice::from_ref(self.pool.get()?), convert::limit(timeout), || ())?;
        left.into_iter().try_for_each(|left| left.map(drop).map_err(errors::to_python))
    }

    /// How the list of members differs from the one that was `known`; `None` if it is the same.
    fn members<'py>(
        &self,
        py: Python<'py>,
        known: Option<PyRef<'py, View>>,
    ) -> PyResult<Option<Changed<'py>>> {
        let pool = self.pool.get()?;
        let view = wait::attached(|| pool.members())?;
        let before = known.map_or_else(Arc::default, |known| Arc::clone(&known.0));
        if Arc::ptr_eq(&before, &view) {
            return Ok(None);
        }
        let gone = before.iter().filter(|member| view.find(member.name().as_bytes()).is_none());
        let gone: Vec<_> = gone.map(|member| convert::name(py, member.name())).collect();
        let is_same = |member: &Member| {
            before.find(member.name().as_bytes()).is_some_and(|old| {
                Arc::ptr_eq(&old.node, &member.node)
                    && (old.state, old.incarnation) == (member.state, member.incarnation)
            })
        };
        let others = view.iter().filter(|member| !is_same(member));
        let others = convert::members(py, others)?;
        Ok(Some((View(view), gone, others)))
    }

    /// The names of the members that serve `topic`, sorted.
    fn servers<'py>(&self, py: Python<'py>, topic: &str) -> PyResult<Vec<Bound<'py, PyString>>> {
        let pool = self.pool.get()?;
        let servers = wait::attached(|| pool.servers(topic))?;
        Ok(servers.iter().map(|member| convert::name(py, member.name())).collect())
    }

    /// Fills a queue with events of these kinds. With `snapshot` it begins with the members, and it
    /// closes with the pool.
    fn subscribe(
        &self,
        py: Python<'_>,
        events: PyRef<'_, Events>,
        kinds: Vec<String>,
        snapshot: bool,
    ) -> PyResult<()> {
        let (pool, events, kinds) = (self.pool.get()?, events.queue()?, kinds::named(&kinds)?);
        let options = SubscribeOptions { kinds, with_members: snapshot, closes_queue: true, tag: 0 };
        wait::detached(py, || subscribe(pool, events, options))
    }

    /// Ends the queue's subscriptions to publications that have these tags, and drops their queued publications.
    fn end_subscriptions(&self, py: Python<'_>, events: PyRef<'_, Events>, tags: Vec<u64>) -> PyResult<()> {
        let (pool, events) = (self.pool.get()?, events.queue()?);
        wait::detached(py, || tags.iter().try_for_each(|tag| pool.unsubscribe(events, *tag).map(drop)))
    }

    fn map(&self) -> PyResult<MapView> {
        let pool = self.pool.get()?;
        wait::attached(|| pool.map())?.map(MapView).map_err(errors::to_python)
    }

    fn is_map_complete(&self) -> PyResult<bool> {
        let pool = self.pool.get()?;
        wait::attached(|| pool.is_map_complete())?.map_err(errors::to_python)
    }

    fn put(
        &self,
        py: Python<'_>,
        key: &str,
        value: Payload<'_>,
        own: bool,
        ttl: Option<f64>,
    ) -> PyResult<()> {
        let (pool, value) = (self.pool.get()?, value.read(Limit::MAP_VALUE)?);
        wait::detached(py, || pool.put(key, &value, map::options(own, ttl)))
    }

    /// Returns how many entries were written, and the exception of the next one if it has failed.
    fn put_many(
        &self,
        py: Python<'_>,
        entries: Vec<map::NewEntry<'_>>,
        own: bool,
    ) -> PyResult<(usize, Option<PyErr>)> {
        let pool = self.pool.get()?;
        let (mut entries, mut progress) = (entries.iter(), BatchProgress::default());
        loop {
            let (mut read, mut size, mut refusal) = (Vec::new(), 0, None);
            while size < BATCH_BYTES
                && refusal.is_none()
                && let Some((key, value, ttl)) = entries.next()
            {
                size += value.len();
                match value.read(Limit::MAP_VALUE) {
                    Ok(value) => read.push((key, value, map::options(own, *ttl))),
                    Err(error) => refusal = Some(error),
                }
            }
            let part: Vec<_> = read.iter().map(|(key, value, put)| (&***key, &value[..], *put)).collect();
            progress = match wait::detached(py, || Ok::<_, Error>(pool.put_more(progress, &part)))? {
                Ok(progress) => progress,
                Err(batch) => return Ok((batch.written, Some(errors::to_python(batch.error)))),
            };
            if refusal.is_some() || entries.len() == 0 {
                return Ok((progress.applied, refusal));
            }
        }
    }

    fn remove(&self, py: Python<'_>, key: &str, own: bool) -> PyResult<bool> {
        let pool = self.pool.get()?;
        wait::detached(py, || pool.remove(key, own))
    }

    /// Returns how many keys are done, and the exception of the next one if it has failed.
    fn remove_many(
        &self,
        py: Python<'_>,
        keys: Vec<PyBackedStr>,
        own: bool,
    ) -> PyResult<(usize, Option<PyErr>)> {
        let pool = self.pool.get()?;
        let keys: Vec<&str> = keys.iter().map(|key| &**key).collect();
        Ok(match wait::detached(py, || Ok::<_, Error>(pool.remove_many(&keys, own)))? {
            Ok(()) => (keys.len(), None),
            Err(batch) => (batch.written, Some(errors::to_python(batch.error))),
        })
    }

    fn num_members(&self) -> PyResult<usize> {
        let pool = self.pool.get()?;
        wait::attached(|| pool.num_members())
    }

    fn local_node<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        let pool = self.pool.get()?;
        convert::member(py, &wait::detached(py, || pool.local_node())?)
    }

    /// Queues a broadcast without waiting for room.
    fn broadcast(&self, py: Python<'_>, name: Payload<'_>, message: Payload<'_>) -> PyResult<()> {
        let pool = self.pool.get()?;
        let (name, (message, excess)) = (name.copy(Limit::BROADCAST_NAME)?, message.copy_for_packet()?);
        wait::detached(py, || {
            pool.broadcast_named(&name, &message, Duration::ZERO).map_err(|error| excess.restore(error))
        })
    }

    fn max_broadcast_size(&self) -> PyResult<usize> {
        let pool = self.pool.get()?;
        wait::attached(|| pool.max_broadcast_size())
    }

    /// Sends a datagram if that is possible without waiting. Otherwise it returns false.
    fn send_at_once(&self, to: Peer, message: Payload<'_>) -> PyResult<bool> {
        let pool = self.pool.get()?;
        let (message, _) = message.copy_for_packet()?;
        wait::attached(|| pool.send_at_once(&to.into(), &message.into()))?.map_err(errors::to_python)
    }

    fn send_best_effort(&self, py: Python<'_>, to: Peer, message: Payload<'_>) -> PyResult<()> {
        let (message, excess) = message.copy_for_packet()?;
        let (pool, to, message) = (self.pool.get()?, Target::from(to), Bytes::from(message));
        if wait::attached(|| pool.send_at_once(&to, &message))?.map_err(errors::to_python)? {
            return Ok(());
        }
        wait::detached(py, || pool.send_best_effort(to, &message).map_err(|error| excess.restore(error)))
    }

    /// Publishes if that is possible without waiting. Otherwise it returns false.
    fn publish_at_once(
        &self,
        subject: Subject,
        data: Payload<'_>,
        headers: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<bool> {
        let pool = self.pool.get()?;
        let (data, headers) = (data.read(Limit::PUBLICATION)?, headers::from_python(headers)?);
        wait::attached(|| pool.publish_at_once(subject.as_str(), &data, &headers))?.map_err(errors::to_python)
    }

    fn serve(&self, py: Python<'_>, topic: &str, limit: usize) -> PyResult<Server> {
        let pool = self.pool.get()?;
        let queue = CoreEvents::new(limit);
        // The queue closes with the pool, however that ends, so that no reader waits for ever.
        let options = SubscribeOptions { kinds: EventKinds::NONE, closes_queue: true, ..Default::default() };
        wait::detached(py, || {
            let server = Server::new(pool, topic, limit, Arc::clone(&queue))?;
            subscribe(pool, &queue, options).map(|()| server)
        })
    }

    /// The time of day, in seconds since 1970, so many seconds after the start of the node.
    fn wall_clock(&self, received: f64) -> PyResult<f64> {
        let received = Duration::try_from_secs_f64(received)
            .map_err(|_| PyValueError::new_err(format!("received is {received}, must be 0 or more")))?;
        let time = self.pool.get()?.wall_clock(Time::ZERO + received);
        Ok(convert::unix_time(time))
    }

    fn explain<'py>(&self, py: Python<'py>, name: Payload<'_>) -> PyResult<Bound<'py, PyDict>> {
        let (pool, name) = (self.pool.get()?, name.copy(Limit::NAME)?);
        diagnosis::explanation(py, &wait::detached(py, || pool.explain(&name))?)
    }

    fn accept_label(&self, py: Python<'_>, label: Payload<'_>) -> PyResult<()> {
        let (pool, label) = (self.pool.get()?, label.copy(Limit::LABEL)?);
        wait::detached(py, || pool.accept_label(&label))
    }

    fn speak_label(&self, py: Python<'_>, label: Payload<'_>) -> PyResult<()> {
        let (pool, label) = (self.pool.get()?, label.copy(Limit::LABEL)?);
        wait::detached(py, || pool.speak_label(&label))
    }

    fn require_label(&self, py: Python<'_>, label: Payload<'_>) -> PyResult<()> {
        let (pool, label) = (self.pool.get()?, label.copy(Limit::LABEL)?);
        wait::detached(py, || pool.require_label(&label))
    }

    fn set_gossip_verify(&self, py: Python<'_>, incoming: bool, outgoing: bool) -> PyResult<()> {
        let pool = self.pool.get()?;
        wait::detached(py, || pool.set_gossip_verify(incoming, outgoing))
    }

    fn forget(&self, py: Python<'_>, name: Payload<'_>) -> PyResult<()> {
        let (pool, name) = (self.pool.get()?, name.copy(Limit::NAME)?);
        wait::detached(py, || pool.forget(&name))
    }

    fn disable_tcp_pings_for(&self, py: Python<'_>, names: Vec<Payload<'_>>) -> PyResult<()> {
        let pool = self.pool.get()?;
        let names: Vec<_> = names.into_iter().map(|name| name.copy(Limit::NAME)).collect::<PyResult<_>>()?;
        wait::detached(py, || pool.disable_tcp_pings_for(&names))
    }

    fn metrics(&self, py: Python<'_>) -> PyResult<String> {
        let pool = self.pool.get()?;
        wait::detached(py, || Ok::<_, Error>(pool.metrics()))
    }

    fn health_score(&self) -> PyResult<u32> {
        let pool = self.pool.get()?;
        wait::attached(|| pool.health_score())
    }

    fn leave_confirmed(&self) -> PyResult<bool> {
        Ok(self.pool.get()?.leave_confirmed())
    }

    fn leave_kept_map(&self) -> PyResult<bool> {
        Ok(self.pool.get()?.leave_kept_map())
    }

    fn why_writes_may_be_lost(&self) -> PyResult<Option<String>> {
        Ok(why_writes_may_be_lost(self.pool.get()?))
    }

    fn why_not_ready(&self, py: Python<'_>) -> PyResult<Option<String>> {
        let pool = self.pool.get()?;
        wait::detached(py, || pool.why_not_ready())
    }

    fn set_local_state(&self, py: Python<'_>, state: Payload<'_>) -> PyResult<()> {
        let (pool, state) = (self.pool.get()?, state.copy(Limit::STATE)?);
        wait::detached(py, || pool.set_local_state(&state))
    }

    fn set_ack_payload(&self, py: Python<'_>, payload: Payload<'_>) -> PyResult<()> {
        let (pool, payload) = (self.pool.get()?, payload.copy(Limit::ACK_PAYLOAD)?);
        wait::detached(py, || pool.set_ack_payload(&payload))
    }

    /// The keys, primary first.
    fn keys<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        let pool = self.pool.get()?;
        let keys: Vec<Key> = wait::detached(py, || pool.keys())?;
        Ok(keys.iter().map(|key| PyBytes::new(py, key.as_bytes())).collect())
    }

    fn add_key(&self, py: Python<'_>, key: Payload<'_>) -> PyResult<()> {
        let (pool, key) = (self.pool.get()?, aes_key(key)?);
        wait::detached(py, || pool.add_key(key))
    }

    fn use_key(&self, py: Python<'_>, key: Payload<'_>) -> PyResult<()> {
        let (pool, key) = (self.pool.get()?, aes_key(key)?);
        wait::detached(py, || pool.use_key(&key))
    }

    fn remove_key(&self, py: Python<'_>, key: Payload<'_>) -> PyResult<()> {
        let (pool, key) = (self.pool.get()?, aes_key(key)?);
        wait::detached(py, || pool.remove_key(&key))
    }

    /// The fields of `gossip.PoolStats` that the core counts.
    fn stats<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let pool = self.pool.get()?;
        let stats = wait::detached(py, || pool.stats())?;
        stats::pool(py, &stats)
    }

    /// Shuts down a pool whose registration failed. It starts no thread, because that may be what failed.
    fn discard(&self, py: Python<'_>) -> PyResult<()> {
        let pool = self.pool.get()?;
        wait::detached(py, || pool.shutdown(Duration::from_secs(1)))
    }

    fn shutdown(&self, py: Python<'_>, timeout: Option<f64>) -> PyResult<()> {
        let pool = self.pool.get()?.clone();
        let limit = convert::limit(timeout);
        wait::for_shutdown(py, move || pool.shutdown(limit))
    }
}

/// Subscribes a queue. If the pool has ended, the queue behaves as if that had happened right afterwards.
pub(crate) fn subscribe(
    pool: &CorePool,
    events: &Arc<CoreEvents>,
    options: SubscribeOptions,
) -> Result<(), Error> {
    match pool.subscribe(events, options) {
        Err(Error::Closed | Error::Fatal(_)) => {
            if options.closes_queue {
                events.close();
            }
            Ok(())
        }
        done => done,
    }
}
