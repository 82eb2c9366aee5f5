//! Converts values to and from tuples, `str`, `bytes` and numbers. The Python half builds its dataclasses from them.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, SystemTime};

use gossip_core::{Joined, MapEntry, Member, Node, NodeName, State, Target, Versions};
use pyo3::exceptions::{PyTypeError, PyValueError};
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3::types::{PyBytes, PySlice, PyString, PyTuple};

pub(crate) use crate::payload::CallData;

/// The longest timeout of a call.
const DAY: Duration = Duration::from_secs(24 * 3600);

/// A duration of `seconds`, which Python has checked; `None` and longer waits are a day.
pub(crate) fn limit(seconds: Option<f64>) -> Duration {
    seconds.map_or(DAY, |seconds| Duration::try_from_secs_f64(seconds).map_or(DAY, |wait| wait.min(DAY)))
}

/// At most one character more than `limit`. Python's own error for a surrogate would hold the whole text.
pub(crate) fn text(
    object: Bound<'_, PyAny>,
    limit: usize,
    what: impl Fn() -> String,
) -> PyResult<PyBackedStr> {
    if !object.is_instance_of::<PyString>() {
        return Err(PyTypeError::new_err(format!(
            "{} must be str, not {}",
            what(),
            object.get_type().name()?
        )));
    }
    let start = if object.len()? > limit {
        object.get_item(PySlice::new(object.py(), 0, limit as isize + 1, 1))?
    } else {
        object
    };
    start.extract().map_err(|_| PyValueError::new_err(format!("{} cannot be encoded as UTF-8", what())))
}

/// An address as two values, an IP address in text form and a port.
pub(crate) struct Address(pub(crate) SocketAddr);

impl<'a, 'py> FromPyObject<'a, 'py> for Address {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Self> {
        let (host, port): (Bound<'py, PyString>, u16) = object.extract()?;
        let host = host.to_str()?;
        let ip = host.parse().map(|ip: IpAddr| SocketAddr::new(ip, port));
        // With the number of an interface: fe80::1%2.
        let addr = ip.or_else(|_| format!("[{host}]:{port}").parse());
        Ok(Self(addr.map_err(|_| PyValueError::new_err(format!("{host:?} must be an IP address")))?))
    }
}

/// A member to talk to: its name, which may be empty, and its address.
#[derive(FromPyObject)]
pub(crate) struct Peer(Name, Address);

/// `None` for empty bytes.
struct Name(Option<NodeName>);

impl<'a, 'py> FromPyObject<'a, 'py> for Name {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Self> {
        let name: &[u8] = object.extract()?;
        Ok(Self((!name.is_empty()).then(|| name.into())))
    }
}

impl From<Peer> for Target {
    fn from(Peer(Name(name), Address(addr)): Peer) -> Self {
        Self { name, addr }
    }
}

/// The fields of `gossip.Member`, in its order.
pub(crate) fn member<'py>(py: Python<'py>, member: &Member) -> PyResult<Bound<'py, PyTuple>> {
    let versions = versions(py, member.node.versions)?;
    PyTuple::new(py, fields(py, &member.node, member.state, member.incarnation, &versions)?)
}

/// The fields of several members in one flat list, because a tuple each would double the garbage collector's work.
/// Consecutive members with equal versions share those tuples.
pub(crate) fn members<'py, 'a>(
    py: Python<'py>,
    members: impl Iterator<Item = &'a Member>,
) -> PyResult<Vec<Bound<'py, PyAny>>> {
    let (mut of, mut made) = (Versions::default(), versions(py, Versions::default())?);
    let mut row = Vec::new();
    for Member { node, state, incarnation } in members {
        if node.versions != of {
            (of, made) = (node.versions, versions(py, node.versions)?);
        }
        row.extend(fields(py, node, *state, *incarnation, &made)?);
    }
    Ok(row)
}

/// The same fields for a node that isn't a member.
pub(crate) fn node<'py>(py: Python<'py>, node: &Node) -> PyResult<Bound<'py, PyTuple>> {
    PyTuple::new(py, fields(py, node, State::Alive, 0, &versions(py, node.versions)?)?)
}

/// The versions of the protocol and of the application.
type VersionTuples<'py> = (Bound<'py, PyTuple>, Bound<'py, PyTuple>);

fn versions(py: Python<'_>, of: Versions) -> PyResult<VersionTuples<'_>> {
    let Versions { pmin, pmax, pcur, dmin, dmax, dcur } = of;
    Ok(((pmin, pmax, pcur).into_pyobject(py)?, (dmin, dmax, dcur).into_pyobject(py)?))
}

fn fields<'py>(
    py: Python<'py>,
    node: &Node,
    state: State,
    incarnation: u32,
    (protocol, delegate_protocol): &VersionTuples<'py>,
) -> PyResult<[Bound<'py, PyAny>; 8]> {
    let addr = node.addr.socket_addr();
    Ok([
        name(py, &node.name).into_any(),
        addr.ip().to_string().into_pyobject(py)?.into_any(),
        addr.port().into_pyobject(py)?.into_any(),
        (state as u8).into_pyobject(py)?.into_any(),
        PyBytes::new(py, node.meta.as_bytes()).into_any(),
        incarnation.into_pyobject(py)?.into_any(),
        protocol.clone().into_any(),
        delegate_protocol.clone().into_any(),
    ])
}

/// A name. Invalid UTF-8 becomes surrogate escapes, so Python can recover the bytes.
pub(crate) fn name<'py>(py: Python<'py>, name: &NodeName) -> Bound<'py, PyString> {
    let escaped = |_| {
        let bytes = PyBytes::new(py, name.as_bytes());
        PyString::from_encoded_object(&bytes, Some(c"utf-8"), Some(c"surrogateescape"))
            .unwrap_or_else(|_| PyString::new(py, &String::from_utf8_lossy(name.as_bytes())))
    };
    std::str::from_utf8(name.as_bytes()).map_or_else(escaped, |text| PyString::new(py, text))
}

/// The fields of `gossip.JoinResult`.
pub(crate) fn joined<'py>(py: Python<'py>, joined: &Joined) -> PyResult<Bound<'py, PyTuple>> {
    let reached = joined.reached.iter().map(|addr| address(py, *addr)).collect::<PyResult<Vec<_>>>()?;
    let failed: Vec<_> = joined.failed.iter().map(|failed| (&failed.seed, &failed.reason)).collect();
    (reached, failed, joined.untried).into_pyobject(py)
}

/// A socket address as Python's `socket` module writes it.
pub(crate) fn address<'py>(py: Python<'py>, addr: SocketAddr) -> PyResult<Bound<'py, PyTuple>> {
    let host = addr.ip().to_string();
    match addr {
        SocketAddr::V4(_) => (host, addr.port()).into_pyobject(py),
        SocketAddr::V6(v6) => (host, addr.port(), v6.flowinfo(), v6.scope_id()).into_pyobject(py),
    }
}

/// The name of the member that wrote an entry of the map.
pub(crate) fn writer<'py>(py: Python<'py>, entry: &MapEntry) -> Bound<'py, PyString> {
    name(py, &NodeName::from(entry.writer()))
}

pub(crate) fn unix_time(time: SystemTime) -> f64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}
