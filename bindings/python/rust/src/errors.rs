//! The core's errors as Python exceptions: this file is the whole table.

use std::io;

use gossip_core::{
    CommandError, ConfigError as CoreConfigError, Error, ExchangeError, FailedRequest, NetError, Problem,
    SeedError,
};
use pyo3::PyErrArguments;
use pyo3::exceptions::{PyConnectionError, PyConnectionResetError, PyOSError, PyRuntimeError};
use pyo3::exceptions::{PySystemExit, PyTimeoutError, PyValueError};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyDict;

use crate::exit;

/// The classes of `gossip.errors` by name. A lookup at the time of the error could find those of another import, or
/// fail at exit.
static CLASSES: PyOnceLock<Py<PyDict>> = PyOnceLock::new();

/// Registers exception classes, and returns the ones in use: the first registration of a name wins.
#[pyfunction]
pub(crate) fn register_errors<'py>(classes: &Bound<'py, PyDict>) -> PyResult<Bound<'py, PyDict>> {
    let (py, raised) = (classes.py(), PyDict::new(classes.py()));
    let all = CLASSES.get_or_init(py, || PyDict::new(py).unbind()).bind(py);
    for (name, class) in classes {
        raised.set_item(&name, all.call_method1("setdefault", (&name, class))?)?;
    }
    Ok(raised)
}

/// An exception of the class with this name. Its callers are attached.
pub(crate) fn new(class: &str, args: impl PyErrArguments + 'static) -> PyErr {
    Python::attach(|py| {
        let class = CLASSES.get(py).and_then(|classes| classes.bind(py).get_item(class).ok().flatten());
        match class.and_then(|class| class.cast_into().ok()) {
            Some(class) => PyErr::from_type(class, args),
            None => PyRuntimeError::new_err(args),
        }
    })
}

/// A `socket.gaierror`, for a name that could not be resolved.
fn not_found(text: String) -> PyErr {
    Python::attach(|py| {
        let class = py.import("socket").and_then(|socket| socket.getattr("gaierror"));
        match class.and_then(|class| Ok(class.cast_into()?)) {
            Ok(class) => PyErr::from_type(class, text),
            // At the end of the interpreter nothing can be imported.
            Err(_) => PyOSError::new_err(text),
        }
    })
}

/// Converts an error of the core.
pub(crate) fn to_python(error: Error) -> PyErr {
    with_text(error.to_string(), error)
}

/// Converts the error of a request, whose text names the topic and the member.
pub(crate) fn request(failed: FailedRequest) -> PyErr {
    with_text(failed.to_string(), failed.error)
}

fn with_text(text: String, error: Error) -> PyErr {
    if exit::is_exiting_elsewhere() {
        return thread_exit();
    }
    match error {
        Error::Config(error) => config(error),
        Error::Net(error) => net(error, text),
        Error::Command(error) => command(error, text),
        Error::PoolExists(_) => new("RegistrationError", text),
        Error::NotStarted => new("NotStartedError", text),
        Error::System(reason) => os(&reason, text),
        Error::Closed | Error::Cancelled => new("ClosedError", text),
        Error::Timeout(_) | Error::NoResponse(_) => PyTimeoutError::new_err(text),
        Error::Join(seeds) => join(seeds, text),
        Error::Send { error, .. } => send(&error, text),
        Error::RequestFailed(reason) => new("RequestError", (text, reason)),
        Error::RequestNotTaken(refusal) => new("NotTakenError", (text, refusal.listed().1)),
        Error::RequestLost(_) => PyConnectionError::new_err(text),
        Error::WritesLost(_) => new("WritesLostError", text),
        Error::Deadlock => PyRuntimeError::new_err(text),
        Error::Fatal(reason) | Error::Internal(reason) => internal(&reason),
        _ => internal(&text),
    }
}

/// Configuration values that cannot work.
pub(crate) fn config(error: CoreConfigError) -> PyErr {
    refused(error.problems())
}

/// One `ConfigError` for one or more problems.
pub(crate) fn refused<'a>(problems: impl Iterator<Item = &'a Problem>) -> PyErr {
    let mut rows = problems.map(|problem| (problem.field, problem.value.clone(), problem.rule.clone()));
    let (field, value, rule) = rows.next().unwrap_or_default();
    new("ConfigError", (field, value, rule, rows.collect::<Vec<_>>()))
}

/// The object belongs to the process that forked this one.
pub(crate) fn forked() -> PyErr {
    new(
        "ForkedError",
        "this object belongs to the parent process, and its threads did not survive the fork; \
         create the node in the child (with uWSGI, set lazy-apps)",
    )
}

/// An `Interrupt` ended the wait.
pub(crate) fn interrupted() -> PyErr {
    new("InterruptError", "ended by an Interrupt")
}

/// A bug in the library.
pub(crate) fn internal(reason: &str) -> PyErr {
    new("InternalError", format!("internal error: {reason}; please report this bug"))
}

/// An invalid key, or one that can't be removed.
pub(crate) fn keyring(reason: &impl ToString) -> PyErr {
    new("KeyringError", reason.to_string())
}

/// Silently ends a thread whose node was closed because the interpreter exits.
pub(crate) fn thread_exit() -> PyErr {
    PySystemExit::new_err(())
}

/// The error of a closed Python socket.
pub(crate) fn bad_descriptor(text: &str) -> PyErr {
    if exit::is_exiting_elsewhere() {
        return thread_exit();
    }
    PyOSError::new_err((EBADF, text.to_owned()))
}

fn net(error: NetError, text: String) -> PyErr {
    match error {
        NetError::Bind { reason, .. }
        | NetError::Adopt { reason, .. }
        | NetError::WorkerPorts { reason, .. }
        | NetError::Register(reason)
        | NetError::Dial { reason, .. }
        | NetError::Send { reason, .. } => os(&reason, text),
        NetError::Resolve { reason, .. } if reason.kind() == io::ErrorKind::TimedOut => os(&reason, text),
        NetError::Resolve { .. } => not_found(text),
        NetError::Started | NetError::Closed => new("ClosedError", text),
        NetError::Route(_) => new("RegistrationError", text),
        NetError::TooLarge { len, limit } => new("MessageTooLargeError", ("datagram", len, limit)),
        NetError::ReservedByte | NetError::Address { .. } => PyValueError::new_err(text),
        NetError::BindNothing | NetError::BindPorts(..) => rule("bind_addr", text),
        NetError::Inherited { .. } | NetError::InheritedLacks { .. } | NetError::InheritedNothing => {
            rule("sockets", text)
        }
        NetError::NoAdvertiseAddr { .. } | NetError::NoAddressToTell(_) | NetError::AdvertiseWildcard(_) => {
            rule("advertise_addr", text)
        }
        _ => PyOSError::new_err(text),
    }
}

/// A setting that turned out to be invalid when it was used.
fn rule(field: &'static str, text: String) -> PyErr {
    new("ConfigError", (field, "unusable", text))
}

fn command(error: CommandError, text: String) -> PyErr {
    match error {
        CommandError::TooLarge { what, size, limit } => new("MessageTooLargeError", (what, size, limit)),
        CommandError::QueueFull { .. } => new("QueueFullError", text),
        CommandError::DoctorBusy | CommandError::MigrationBusy => new("BusyError", text),
        CommandError::HasLeft => new("NotJoinedError", text),
        CommandError::UnknownMember(_) => new("UnknownMemberError", text),
        CommandError::MapFull { limit } => new("MapFullError", (text, limit)),
        CommandError::NotReady => new("NotReadyError", text),
        CommandError::CannotSave { .. } => PyOSError::new_err(text),
        CommandError::NoMap => new("ConfigError", ("map_size", "0", "so this pool has no shared map")),
        CommandError::ReservedMark
        | CommandError::InvalidMapKey
        | CommandError::InvalidTopic
        | CommandError::InvalidSubject
        | CommandError::Headers(_)
        | CommandError::InvalidLimit => PyValueError::new_err(text),
        CommandError::TopicServed(_) => new("RegistrationError", text),
        CommandError::NameRequired | CommandError::OwnAddressNotAllowed(_) => {
            new("ConfigError", (None::<&str>, None::<&str>, text))
        }
        CommandError::Keyring(error) => keyring(&error),
        CommandError::NotEncrypted | CommandError::AlreadyEncrypted | CommandError::GeneratedKey => {
            keyring(&text)
        }
        _ => internal(&text),
    }
}

fn join(seeds: Vec<SeedError>, text: String) -> PyErr {
    let failed: Vec<_> = seeds.into_iter().map(|SeedError { seed, reason, .. }| (seed, reason)).collect();
    new("JoinError", (text, failed))
}

/// Why a reliable message did not arrive, or is not known to have.
pub(crate) fn send(error: &ExchangeError, text: String) -> PyErr {
    match error {
        ExchangeError::NotTaken(refusal) => new("NotTakenError", (text, refusal.listed().1)),
        ExchangeError::Timeout | ExchangeError::ConnectTimeout => PyTimeoutError::new_err(text),
        _ => match error.os_error() {
            // From its number Python chooses the subclass.
            Some(number) => PyOSError::new_err((number, text)),
            None if matches!(error, ExchangeError::Closed | ExchangeError::Reset(_)) => {
                PyConnectionResetError::new_err(text)
            }
            None => PyConnectionError::new_err(text),
        },
    }
}

/// An `OSError` with its number, from which Python chooses the subclass.
fn os(reason: &io::Error, text: String) -> PyErr {
    match (reason.raw_os_error(), reason.kind()) {
        (Some(number), _) => PyOSError::new_err((number, text)),
        (None, io::ErrorKind::TimedOut) => PyTimeoutError::new_err(text),
        (None, _) => PyOSError::new_err(text),
    }
}

/// `EBADF`, the same number on every Unix.
const EBADF: i32 = 9;
