//! Failures, and how the core's errors map to statuses.

use std::borrow::Cow;
use std::ffi::CString;
use std::io;

use gossip_core::{
    CommandError, ConfigError, Error, ExchangeError, HeaderError, KeyringError, Missing, NetError, Problem,
    RequestSubject, RouteError, SeedError, WaitError,
};

use crate::boundary::status::Status;
use crate::boundary::status::Status::*;

/// The details of a failed call. It is immutable. Free it with `gossip_error_free`.
pub struct gossip_error_t {
    pub(crate) status: Status,
    pub(crate) message: CString,
    pub(crate) os_errno: i32,
    pub(crate) refusal: i32,
    pub(crate) field: CString,
    pub(crate) problems: Vec<ProblemText>,
}

pub(crate) struct ProblemText {
    pub(crate) field: CString,
    pub(crate) value: CString,
    pub(crate) rule: CString,
}

/// The failure of a call. It becomes a `gossip_error_t` only if the caller passes `err`.
#[derive(Debug, Clone)]
pub(crate) struct Failure {
    pub(crate) status: Status,
    /// Frequent failures, such as polling an empty queue, must not allocate.
    message: Cow<'static, str>,
    os_errno: i32,
    /// A `gossip_refusal_t`.
    refusal: i32,
    field: &'static str,
    problems: Vec<Problem>,
}

impl Failure {
    pub(crate) fn new(status: Status, message: impl Into<Cow<'static, str>>) -> Self {
        Self { status, message: message.into(), os_errno: 0, refusal: 0, field: "", problems: Vec::new() }
    }

    /// The argument `field` breaks a rule.
    pub(crate) fn argument(status: Status, field: &'static str, rule: impl std::fmt::Display) -> Self {
        Self { field, ..Self::new(status, format!("{field} {rule}")) }
    }

    /// The argument `field` is NULL.
    pub(crate) fn null(field: &'static str) -> Self {
        Self::argument(GOSSIP_ERR_NULL_ARG, field, "is NULL")
    }

    /// `index` is out of range.
    pub(crate) fn out_of_range(index: usize, len: usize) -> Self {
        Self::argument(GOSSIP_ERR_NOT_FOUND, "index", format!("is {index}, must be below {len}"))
    }

    /// The failure of a call with a timeout. A join that was still trying when its time ran out is a TIMEOUT.
    pub(crate) fn of_call(error: Error, is_late: bool) -> Self {
        let mut failure = Self::from(error);
        if is_late && failure.status == GOSSIP_ERR_JOIN_FAILED {
            failure.status = GOSSIP_ERR_TIMEOUT;
        }
        failure
    }

    /// Names the topic and the member of a request in the message.
    pub(crate) fn about(self, subject: Option<&RequestSubject>) -> Self {
        match subject {
            Some(subject) => Self { message: subject.describe(&self.message).into(), ..self },
            None => self,
        }
    }

    /// Names the setting that has caused the failure.
    pub(crate) fn in_setting(self, field: &'static str) -> Self {
        Self { field, message: format!("{field}: {}", self.message).into(), ..self }
    }

    /// Whether a system call has failed.
    pub(crate) fn is_from_system(&self) -> bool {
        self.os_errno != 0
    }

    /// The object that the caller receives.
    pub(crate) fn into_object(self) -> gossip_error_t {
        let text = |problem: Problem| ProblemText {
            field: c_text(problem.field),
            value: c_text(problem.value),
            rule: c_text(problem.rule),
        };
        gossip_error_t {
            status: self.status,
            message: c_text(self.message.into_owned()),
            os_errno: self.os_errno,
            refusal: self.refusal,
            field: c_text(self.field),
            problems: self.problems.into_iter().map(text).collect(),
        }
    }
}

/// Converts a string for C. A NUL, which only a peer can have sent, becomes a question mark.
pub(crate) fn c_text(text: impl Into<Vec<u8>>) -> CString {
    let mut bytes = text.into();
    bytes.iter_mut().filter(|byte| **byte == 0).for_each(|byte| *byte = b'?');
    CString::new(bytes).unwrap_or_default()
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self {
            field: error.first().field,
            problems: error.problems().cloned().collect(),
            ..Self::new(GOSSIP_ERR_CONFIG, error.to_string())
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let status = match &error {
            Error::Config(error) => return error.clone().into(),
            Error::Net(error) => net_status(error),
            Error::Command(CommandError::NoMap) => {
                return ConfigError::new("map_size", 0, "must be set to use the shared map").into();
            }
            Error::Command(error) => command_status(error),
            Error::PoolExists(_) => GOSSIP_ERR_EXISTS,
            Error::NotStarted => GOSSIP_ERR_INVALID_STATE,
            Error::Closed => GOSSIP_ERR_CLOSED,
            Error::Timeout(_) | Error::NotReady(_) => GOSSIP_ERR_TIMEOUT,
            Error::Join(seeds) => join_status(seeds),
            Error::Send { error, .. } => exchange_status(error),
            Error::RequestLost(_) => GOSSIP_ERR_CONNECT,
            Error::RequestFailed(_) => GOSSIP_ERR_REQUEST_FAILED,
            Error::RequestNotTaken(_) => GOSSIP_ERR_NOT_TAKEN,
            Error::Migration(_) => GOSSIP_ERR_NOT_MIGRATED,
            Error::NoResponse(_) => GOSSIP_ERR_NO_RESPONSE,
            Error::QueueFull(_) => GOSSIP_ERR_AGAIN,
            Error::Deadlock => GOSSIP_ERR_DEADLOCK,
            Error::Cancelled => GOSSIP_ERR_CANCELLED,
            // `pthread_create` reports a limit as EAGAIN, but waiting doesn't help.
            Error::System(error) if error.kind() == io::ErrorKind::WouldBlock => GOSSIP_ERR_RESOURCE_LIMIT,
            Error::System(error) => io_status(error),
            Error::Fatal(_) => GOSSIP_ERR_FATAL,
            Error::WritesLost(_) => GOSSIP_ERR_WRITES_LOST,
            _ => GOSSIP_ERR_INTERNAL,
        };
        let (os_errno, message) = (os_errno(&error), error.to_string());
        let refusal = match &error {
            Error::RequestNotTaken(why) | Error::Send { error: ExchangeError::NotTaken(why), .. } => {
                why.listed().0
            }
            _ => 0,
        };
        let problems = match error {
            Error::Join(seeds) => seeds.into_iter().map(failed_seed).collect(),
            Error::Migration(report) => report.missing.into_iter().map(blocking_member).collect(),
            _ => Vec::new(),
        };
        Self { os_errno, refusal, problems, ..Self::new(status, message) }
    }
}

/// A seed that could not be joined, as one problem of several.
fn failed_seed(seed: SeedError) -> Problem {
    Problem { field: "seeds", value: seed.seed, rule: seed.reason }
}

/// A member that blocks a migration.
fn blocking_member(missing: Missing) -> Problem {
    Problem { field: "members", value: missing.member.to_string(), rule: missing.trouble.to_string() }
}

impl From<NetError> for Failure {
    fn from(error: NetError) -> Self {
        Error::from(error).into()
    }
}

impl From<KeyringError> for Failure {
    fn from(error: KeyringError) -> Self {
        Error::from(CommandError::from(error)).into()
    }
}

impl From<WaitError> for Failure {
    fn from(error: WaitError) -> Self {
        match error {
            WaitError::Timeout => Self::new(GOSSIP_ERR_TIMEOUT, "timed out"),
            WaitError::Closed => Self::new(GOSSIP_ERR_CLOSED, "closed"),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self {
            os_errno: error.raw_os_error().unwrap_or(0),
            ..Self::new(io_status(&error), error.to_string())
        }
    }
}

/// The status for a failed TCP exchange.
fn exchange_status(error: &ExchangeError) -> Status {
    match error {
        ExchangeError::Timeout | ExchangeError::ConnectTimeout => GOSSIP_ERR_TIMEOUT,
        ExchangeError::NotTaken(_) => GOSSIP_ERR_NOT_TAKEN,
        ExchangeError::Dropped => GOSSIP_ERR_CANCELLED,
        ExchangeError::RemoteError(_)
        | ExchangeError::MergeRefused(_)
        | ExchangeError::NameInUse(_)
        | ExchangeError::NameOfSubscriber(_) => GOSSIP_ERR_REJECTED,
        ExchangeError::Incompatible(_) => GOSSIP_ERR_PROTOCOL,
        ExchangeError::Refused(why) if why.is_of_encryption() => GOSSIP_ERR_CRYPTO,
        ExchangeError::Refused(_)
        | ExchangeError::UnexpectedType { .. }
        | ExchangeError::WrongSeq { .. }
        | ExchangeError::Foreign(_) => GOSSIP_ERR_PROTOCOL,
        _ => GOSSIP_ERR_CONNECT,
    }
}

/// The status that all seeds failed with, if retrying won't help; otherwise JOIN_FAILED.
fn join_status(seeds: &[SeedError]) -> Status {
    let mut statuses = seeds.iter().map(|seed| seed.exchange.as_ref().map(exchange_status));
    match statuses.next().flatten() {
        Some(status @ (GOSSIP_ERR_CRYPTO | GOSSIP_ERR_PROTOCOL | GOSSIP_ERR_REJECTED))
            if statuses.all(|it| it == Some(status)) =>
        {
            status
        }
        _ => GOSSIP_ERR_JOIN_FAILED,
    }
}

fn command_status(error: &CommandError) -> Status {
    match error {
        CommandError::TooLarge { .. } => GOSSIP_ERR_TOO_LARGE,
        CommandError::Headers(HeaderError::TooMany | HeaderError::TooLarge(_)) => GOSSIP_ERR_TOO_LARGE,
        CommandError::QueueFull { .. } | CommandError::NotReady => GOSSIP_ERR_AGAIN,
        CommandError::DoctorBusy | CommandError::MigrationBusy => GOSSIP_ERR_AGAIN,
        CommandError::MapFull { .. } => GOSSIP_ERR_MAP_FULL,
        CommandError::CannotSave { .. } => GOSSIP_ERR_IO,
        CommandError::HasLeft | CommandError::TopicServed(_) | CommandError::GeneratedKey => {
            GOSSIP_ERR_INVALID_STATE
        }
        CommandError::UnknownMember(_) => GOSSIP_ERR_NOT_FOUND,
        CommandError::OwnAddressNotAllowed(_) => GOSSIP_ERR_REJECTED,
        CommandError::Keyring(KeyringError::NotInstalled(_)) => GOSSIP_ERR_NOT_FOUND,
        CommandError::Keyring(KeyringError::RemovesPrimary) => GOSSIP_ERR_IN_USE,
        _ => GOSSIP_ERR_INVALID_ARG,
    }
}

fn net_status(error: &NetError) -> Status {
    match error {
        NetError::Closed => GOSSIP_ERR_CLOSED,
        NetError::Started => GOSSIP_ERR_INVALID_STATE,
        NetError::Route(error) => route_status(error),
        NetError::Address { .. } => GOSSIP_ERR_ADDR_INVALID,
        NetError::NoAdvertiseAddr { .. } | NetError::NoAddressToTell(_) | NetError::AdvertiseWildcard(_) => {
            GOSSIP_ERR_ADDR_INVALID
        }
        NetError::NoSocket(_) => GOSSIP_ERR_ADDR_INVALID,
        NetError::BindNothing => GOSSIP_ERR_CONFIG,
        // Bind addresses share the key of their port, so only sockets can disagree.
        NetError::BindPorts(..) | NetError::InheritedNothing => GOSSIP_ERR_INVALID_ARG,
        NetError::Inherited { .. } | NetError::InheritedLacks { .. } => GOSSIP_ERR_INVALID_ARG,
        NetError::Adopt { reason, .. } if reason.kind() == io::ErrorKind::InvalidInput => {
            GOSSIP_ERR_INVALID_ARG
        }
        // For connect(2), EADDRNOTAVAIL means that no local port is left.
        NetError::Dial { reason, .. } if reason.kind() == io::ErrorKind::AddrNotAvailable => {
            GOSSIP_ERR_RESOURCE_LIMIT
        }
        // The resolver's thread couldn't be started.
        NetError::Resolve { reason, .. } if reason.kind() == io::ErrorKind::WouldBlock => {
            GOSSIP_ERR_RESOURCE_LIMIT
        }
        NetError::TooLarge { .. } => GOSSIP_ERR_TOO_LARGE,
        NetError::ReservedByte => GOSSIP_ERR_RESERVED,
        NetError::Resolve { reason, .. } if reason.kind() != io::ErrorKind::TimedOut => GOSSIP_ERR_RESOLVE,
        other => other.io_error().map_or(GOSSIP_ERR_IO, io_status),
    }
}

fn route_status(error: &RouteError) -> Status {
    match error {
        RouteError::ReservedId(_) | RouteError::ReservedPrefix(_) => GOSSIP_ERR_RESERVED,
        RouteError::PrefixLength(_) => GOSSIP_ERR_INVALID_ARG,
        RouteError::LabelLength(_) => GOSSIP_ERR_CONFIG,
        _ => GOSSIP_ERR_EXISTS,
    }
}

fn io_status(error: &io::Error) -> Status {
    if matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOBUFS)) {
        return GOSSIP_ERR_RESOURCE_LIMIT;
    }
    match error.kind() {
        io::ErrorKind::AddrInUse => GOSSIP_ERR_ADDR_IN_USE,
        io::ErrorKind::AddrNotAvailable => GOSSIP_ERR_ADDR_INVALID,
        io::ErrorKind::TimedOut => GOSSIP_ERR_TIMEOUT,
        io::ErrorKind::WouldBlock => GOSSIP_ERR_AGAIN,
        io::ErrorKind::OutOfMemory => GOSSIP_ERR_OUT_OF_MEMORY,
        io::ErrorKind::ConnectionRefused
        | io::ErrorKind::ConnectionReset
        | io::ErrorKind::ConnectionAborted
        | io::ErrorKind::BrokenPipe
        | io::ErrorKind::HostUnreachable
        | io::ErrorKind::NetworkUnreachable => GOSSIP_ERR_CONNECT,
        _ => GOSSIP_ERR_IO,
    }
}

/// The `errno` behind an error, or 0.
fn os_errno(error: &Error) -> i32 {
    let errno = match error {
        Error::Net(error) => error.io_error().and_then(io::Error::raw_os_error),
        Error::System(error) => error.raw_os_error(),
        Error::Send { error, .. } => error.os_error(),
        // With several seeds it would be ambiguous.
        Error::Join(seeds) => match &seeds[..] {
            [seed] => seed.exchange.as_ref().and_then(ExchangeError::os_error),
            _ => None,
        },
        _ => None,
    };
    errno.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_port_keeps_its_errno_through_the_layers() {
        let reason = io::Error::from_raw_os_error(libc::EADDRINUSE);
        let addr = ([127, 0, 0, 1], 7946).into();
        let error = Error::from(NetError::Bind { protocol: "tcp", addr, reason });

        let failure = Failure::from(error);

        assert_eq!(failure.status, GOSSIP_ERR_ADDR_IN_USE);
        assert_eq!(failure.os_errno, libc::EADDRINUSE);
        assert!(failure.message.contains("127.0.0.1:7946"), "{}", failure.message);
    }

    #[test]
    fn a_dial_that_lacks_a_local_port_or_a_thread_hits_a_limit() {
        let no_port = io::Error::from_raw_os_error(libc::EADDRNOTAVAIL);
        let no_thread = io::Error::from_raw_os_error(libc::EAGAIN);

        for error in [
            NetError::Dial { to: "127.0.0.1:7946".into(), reason: no_port },
            NetError::Resolve { text: "localhost".into(), reason: no_thread },
        ] {
            assert_eq!(Failure::from(error).status, GOSSIP_ERR_RESOURCE_LIMIT);
        }
    }

    #[test]
    fn a_refused_value_names_its_field() {
        let error = ConfigError::new("threads", 99, "must be from 1 to 64");

        let object = Failure::from(error).into_object();

        assert_eq!(object.field.as_c_str(), c"threads");
        assert_eq!(object.message.as_c_str(), c"threads is 99, must be from 1 to 64");
    }

    #[test]
    fn a_nul_from_the_network_does_not_cut_the_message() {
        assert_eq!(c_text("a\0b").as_c_str(), c"a?b");
    }
}
