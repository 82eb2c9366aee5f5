//! Converts events and questions to tuples, from which `_values/events.py` builds its classes.

use std::net::SocketAddr;

use gossip_core::{MapChange, Member, Notice, Question, Time, UserMessage};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString, PyTuple};

use crate::{convert, errors, kinds};

/// The name of a hook, and the fields of its event.
pub(crate) type Hook<'py> = (Bound<'py, PyString>, Bound<'py, PyTuple>);

/// A message's source and its Python tuple. It is reused, because most messages come from a few addresses.
pub(crate) type Source<'py> = (SocketAddr, Bound<'py, PyTuple>);

/// Converts an event; `None` if Python has no hook for it. `last` is the source of the previous message.
pub(crate) fn hook<'py>(
    py: Python<'py>,
    notice: &Notice,
    last: &mut Option<Source<'py>>,
) -> PyResult<Option<Hook<'py>>> {
    let Some(name) = kinds::name(notice) else { return Ok(None) };
    let member = |member: &Member| convert::member(py, member);
    let args = match notice {
        Notice::Joined(subject)
        | Notice::Left(subject)
        | Notice::Updated(subject)
        | Notice::Restarted(subject)
        | Notice::Suspected(subject) => (member(subject)?,).into_pyobject(py),
        Notice::Conflict { existing, other } => {
            (member(existing)?, convert::node(py, other)?).into_pyobject(py)
        }
        Notice::Healed { returned, missing } => (*returned, *missing).into_pyobject(py),
        Notice::Migrated(migrated) => {
            let by = convert::name(py, &migrated.by);
            (migrated.kind.name(), migrated.step.name(), by).into_pyobject(py)
        }
        Notice::SeedsTried(tried) => (convert::joined(py, tried)?,).into_pyobject(py),
        Notice::Message(received) => message(py, received, last),
        Notice::RemoteState(peer) => {
            let sender = peer.sender.as_ref().map(|name| convert::name(py, name));
            (PyBytes::new(py, &peer.state), peer.join, sender, convert::address(py, peer.from)?)
                .into_pyobject(py)
        }
        Notice::Pinged { member: pinged, rtt, payload } => {
            (member(pinged)?, rtt.as_secs_f64(), PyBytes::new(py, payload)).into_pyobject(py)
        }
        Notice::Entry(change @ (MapChange::Written(entry) | MapChange::Removed(entry))) => {
            let value = matches!(change, MapChange::Written(_)).then(|| entry.value());
            (entry.key(), value, convert::writer(py, entry), entry.is_own()).into_pyobject(py)
        }
        Notice::Overflow { dropped } => (*dropped,).into_pyobject(py),
        _ => Ok(PyTuple::empty(py)),
    }?;
    Ok(Some((PyString::intern(py, name), args)))
}

/// The fields of a `gossip.Message`. `last` is the source of the previous one.
pub(crate) fn message<'py>(
    py: Python<'py>,
    message: &UserMessage,
    last: &mut Option<Source<'py>>,
) -> PyResult<Bound<'py, PyTuple>> {
    let UserMessage { bytes, from, reliable, sender, encrypted, at, origin, .. } = message;
    let name = |name| convert::name(py, name);
    let origin =
        origin.as_ref().map(|of| (name(&of.node), of.instance, of.sequence, PyBytes::new(py, &of.name)));
    let received = at.since(Time::ZERO).as_secs_f64();
    let from = match last {
        Some((addr, made)) if addr == from => made.clone(),
        _ => last.insert((*from, convert::address(py, *from)?)).1.clone(),
    };
    let sender = sender.as_ref().map(name);
    (PyBytes::new(py, bytes), from, *reliable, sender, *encrypted, received, origin).into_pyobject(py)
}

/// The hook for a question, and the hook's arguments.
pub(crate) fn question<'py>(py: Python<'py>, question: &Question) -> PyResult<Hook<'py>> {
    let (name, args) = match question {
        Question::LocalState { join } => ("local_state", (*join,).into_pyobject(py)?),
        Question::AdmitAlive(member) => ("notify_alive", (convert::member(py, member)?,).into_pyobject(py)?),
        Question::AdmitMerge(members) => {
            ("notify_merge", (convert::members(py, members.iter())?,).into_pyobject(py)?)
        }
        Question::AllowStreamPing(name) => ("allow_tcp_ping", (convert::name(py, name),).into_pyobject(py)?),
        _ => return Err(errors::internal("a question of an unknown kind")),
    };
    Ok((PyString::intern(py, name), args))
}
