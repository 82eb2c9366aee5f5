//! The calls that wait. Blocking, asynchronous and simulated pools all build them, and convert their results, here.

use std::net::TcpStream;
use std::os::fd::{IntoRawFd, RawFd};

use bytes::Bytes;
use gossip_core::internal::pool::api::publication::OutgoingPublication;
use gossip_core::internal::pool::api::request::{Callee, OutgoingRequest, RequestToAll};
use gossip_core::{
    CommandError, Delivery, Error, MigrationProgress, Operation as CoreOperation, Output, RequestEnd, Target,
};
use parking_lot::Mutex;
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString};

use crate::convert::{self, Peer};
use crate::migration::{self, MigrationRequest};
use crate::payload::{Excess, Limit, Payload};
use crate::publications::Subject;
use crate::{diagnosis, errors, headers};

/// A call that has not begun, for `Pool.run`, `Calls.start` or `SimulatedPool.start`.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Operation(Mutex<Option<CoreOperation>>, pub(crate) Excess);

#[pymethods]
impl Operation {
    #[staticmethod]
    fn join(seeds: Vec<String>) -> Self {
        CoreOperation::Join(seeds).into()
    }

    #[staticmethod]
    fn wait_ready() -> Self {
        CoreOperation::WaitReady.into()
    }

    #[staticmethod]
    fn leave() -> Self {
        CoreOperation::Leave.into()
    }

    #[staticmethod]
    fn update_node(meta: Payload<'_>) -> PyResult<Self> {
        Self::in_packet(meta, CoreOperation::UpdateNode)
    }

    #[staticmethod]
    fn broadcast(name: Payload<'_>, message: Payload<'_>) -> PyResult<Self> {
        let name = name.copy(Limit::BROADCAST_NAME)?.into();
        Self::in_packet(message, |message| CoreOperation::Broadcast { name, message })
    }

    #[staticmethod]
    fn send_best_effort(to: Peer, message: Payload<'_>) -> PyResult<Self> {
        Self::in_packet(message, |message| CoreOperation::SendBestEffort(to.into(), message))
    }

    #[staticmethod]
    fn send_reliable(to: Peer, message: Payload<'_>) -> PyResult<Self> {
        Ok(CoreOperation::SendReliable(to.into(), message.copy_for_call(Limit::MESSAGE)?).into())
    }

    #[staticmethod]
    #[pyo3(signature = (to, topic, data, headers = None))]
    fn request(
        to: Peer,
        topic: &str,
        data: Payload<'_>,
        headers: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        Self::checked(
            OutgoingRequest::new(Target::from(to).into(), topic, data.copy_for_call(Limit::REQUEST)?),
            headers,
        )
    }

    #[staticmethod]
    fn request_first(
        members: Vec<Peer>,
        topic: &str,
        data: Payload<'_>,
        headers: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        Self::checked(
            OutgoingRequest::to_first(callees(members), topic, data.copy_for_call(Limit::REQUEST)?),
            headers,
        )
    }

    #[staticmethod]
    fn call(
        topic: &str,
        key: Option<&[u8]>,
        data: Payload<'_>,
        headers: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        Self::checked(OutgoingRequest::to_server(topic, key, data.copy_for_call(Limit::REQUEST)?), headers)
    }

    #[staticmethod]
    fn request_all(
        members: Option<Vec<Peer>>,
        topic: &str,
        data: Payload<'_>,
        headers: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        let members = members.map(callees);
        let request = RequestToAll::new(members, topic, data.copy_for_call(Limit::REQUEST)?)
            .map_err(|error| errors::to_python(error.into()))?;
        Ok(CoreOperation::RequestAll(request.with_headers(headers::from_python(headers)?)).into())
    }

    #[staticmethod]
    fn publish(subject: Subject, data: Payload<'_>, headers: Option<&Bound<'_, PyAny>>) -> PyResult<Self> {
        let (data, headers) = (data.read(Limit::PUBLICATION)?, headers::from_python(headers)?);
        let publication = OutgoingPublication::new(subject.as_str(), &data, &headers)
            .map_err(|error| errors::to_python(error.into()))?;
        Ok(CoreOperation::Publish(publication).into())
    }

    #[staticmethod]
    fn dial(to: String, id: Option<u16>) -> Self {
        CoreOperation::Dial(to, id).into()
    }

    #[staticmethod]
    fn ping(to: Peer) -> Self {
        CoreOperation::Ping(to.into()).into()
    }

    #[staticmethod]
    fn look_up(text: String) -> Self {
        CoreOperation::LookUp(text).into()
    }

    #[staticmethod]
    fn explain(name: Payload<'_>) -> PyResult<Self> {
        Ok(CoreOperation::Explain(name.copy(Limit::NAME)?.into()).into())
    }

    #[staticmethod]
    fn doctor(target: String) -> Self {
        CoreOperation::Doctor(target).into()
    }

    #[staticmethod]
    fn host_metrics() -> Self {
        CoreOperation::HostMetrics.into()
    }

    #[staticmethod]
    fn all_metrics() -> Self {
        CoreOperation::AllMetrics.into()
    }

    #[staticmethod]
    fn migrate(change: MigrationRequest<'_>) -> PyResult<Self> {
        change.into_core().map(|(to, options)| CoreOperation::Migrate(to, options, None).into())
    }
}

impl From<CoreOperation> for Operation {
    fn from(operation: CoreOperation) -> Self {
        Self(Some(operation).into(), Excess::default())
    }
}

impl Operation {
    fn checked(
        request: Result<OutgoingRequest, CommandError>,
        headers: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        let request = request.map_err(|error| errors::to_python(error.into()))?;
        Ok(CoreOperation::Request(request.with_headers(headers::from_python(headers)?)).into())
    }

    fn in_packet(data: Payload<'_>, make: impl FnOnce(Bytes) -> CoreOperation) -> PyResult<Self> {
        let (data, excess) = data.copy_for_packet()?;
        Ok(Self(Some(make(data.into())).into(), excess))
    }

    /// Removes the operation, which can run only once.
    pub(crate) fn take(&self) -> PyResult<CoreOperation> {
        self.0.lock().take().ok_or_else(|| errors::internal("an operation was started twice"))
    }
}

fn callees(members: Vec<Peer>) -> Vec<Callee> {
    members.into_iter().map(|member| Target::from(member).into()).collect()
}

/// Makes an operation that reports its progress call `report`, on a network thread.
pub(crate) fn on_progress(
    operation: &mut CoreOperation,
    report: impl Fn(MigrationProgress) + Send + 'static,
) {
    if let CoreOperation::Migrate(_, _, progress) = operation {
        *progress = Some(Box::new(report));
    }
}

/// The value or the exception of an operation that has ended.
pub(crate) fn to_python(py: Python<'_>, result: Result<Output, Error>) -> PyResult<Bound<'_, PyAny>> {
    let output = match result {
        Ok(output) => output,
        // Python turns the report into the exception.
        Err(Error::Migration(report)) => Output::Migrated(*report),
        Err(error) => return Err(errors::to_python(error)),
    };
    match output {
        Output::RequestEnd(end) => {
            Ok(PyBytes::new(py, &end.into_result().map_err(errors::request)?).into_any())
        }
        // Python adds the member to the reply or the exception.
        Output::ChosenEnd(end) => {
            let member = end.chosen.as_ref().map(|chosen| convert::member(py, &chosen.member)).transpose()?;
            match to_python(py, Ok(Output::RequestEnd(end))) {
                Ok(reply) => (member, reply).into_bound_py_any(py),
                Err(error) => (member, error.into_value(py)).into_bound_py_any(py),
            }
        }
        Output::Replies(ends) => {
            let results = ends.into_iter().map(|end| named_result(py, end));
            results.collect::<PyResult<Vec<_>>>()?.into_bound_py_any(py)
        }
        Output::Connection(stream) => Connection::from(stream).into_bound_py_any(py),
        Output::Readiness(readiness) => readiness.name().into_bound_py_any(py),
        Output::Metrics(text) => text.into_bound_py_any(py),
        Output::Explanation(why) => Ok(diagnosis::explanation(py, &why)?.into_any()),
        Output::Joined(joined) => Ok(convert::joined(py, &joined)?.into_any()),
        Output::Migrated(report) => Ok(migration::report(py, &report)?.into_any()),
        Output::Pinged(rtt) => rtt.as_secs_f64().into_bound_py_any(py),
        Output::Found(target) => {
            let name = target.name.as_ref().map_or(&b""[..], |name| name.as_bytes());
            (PyBytes::new(py, name), convert::address(py, target.addr)?).into_bound_py_any(py)
        }
        Output::Examined(found) => Ok(diagnosis::diagnosis(py, &found)?.into_any()),
        Output::Sent(delivery) => (delivery == Delivery::Acknowledged).into_bound_py_any(py),
        Output::Done => Ok(py.None().into_bound(py)),
        _ => Err(errors::internal("an operation has ended with an unknown result")),
    }
}

/// The name of the member that was asked, and its reply or the exception.
fn named_result(py: Python<'_>, end: RequestEnd<Error>) -> PyResult<Bound<'_, PyAny>> {
    let name = match (&end.chosen, end.subject.as_ref().and_then(|subject| subject.callee())) {
        (Some(chosen), _) => convert::name(py, chosen.member.name()),
        (None, Some(Callee::Named(name))) => convert::name(py, name),
        (None, Some(Callee::At(addr))) => PyString::new(py, &addr.to_string()),
        (None, None) => return Err(errors::internal("a result is about no member")),
    };
    match to_python(py, Ok(Output::RequestEnd(end))) {
        Ok(reply) => (name, reply).into_bound_py_any(py),
        Err(error) => (name, error.into_value(py)).into_bound_py_any(py),
    }
}

/// A blocking socket, which is closed unless Python detaches it.
#[pyclass(module = "gossip._core")]
pub(crate) struct Connection(Option<TcpStream>);

impl From<TcpStream> for Connection {
    fn from(stream: TcpStream) -> Self {
        Self(Some(stream))
    }
}

#[pymethods]
impl Connection {
    fn detach(&mut self) -> RawFd {
        self.0.take().map_or(-1, IntoRawFd::into_raw_fd)
    }
}
