//! Tells a check that has failed from one whose answer is "no". A failed check must change nothing.
//!
//! A sandbox or a file system that refuses a call does so every time. That counts as an answer, or nothing could go on.

use std::io;

use rustix::io::Errno;

/// Whether the process or the system is out of file descriptors or memory.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM | Errno::NOBUFS))
        || error.kind() == io::ErrorKind::OutOfMemory
}

/// Whether the error says nothing about the subject of the call, so that another attempt may have another result.
pub(crate) fn is_inconclusive(error: &io::Error) -> bool {
    is_shortage(error)
        || matches!(
            Errno::from_io_error(error),
            Some(Errno::IO | Errno::TIMEDOUT | Errno::INTR | Errno::AGAIN)
        )
}

/// Like `Result::ok`, but an [inconclusive](is_inconclusive) error stays one.
pub(crate) fn answer<T>(result: Result<T, impl Into<io::Error>>) -> io::Result<Option<T>> {
    match result.map_err(Into::into) {
        Err(error) if is_inconclusive(&error) => Err(error),
        result => Ok(result.ok()),
    }
}

/// The error for an extended attribute that a file doesn't have.
#[cfg(target_vendor = "apple")]
const NO_ATTRIBUTE: Errno = Errno::NOATTR;
#[cfg(not(target_vendor = "apple"))]
const NO_ATTRIBUTE: Errno = Errno::NODATA;

/// The errors that describe a file: it is missing, forbidden or of another type, or its file system lacks the call.
const FILE_ANSWERS: [Errno; 16] = [
    Errno::NOENT,
    Errno::NOTDIR,
    Errno::NAMETOOLONG,
    NO_ATTRIBUTE,
    Errno::ACCESS,
    Errno::PERM,
    Errno::ROFS,
    Errno::INVAL,
    Errno::LOOP,
    Errno::ISDIR,
    Errno::NXIO,
    Errno::SPIPE,
    Errno::NOTSUP,
    Errno::OPNOTSUPP,
    Errno::NOSYS,
    Errno::TOOBIG,
];

/// Like [`is_inconclusive`], for the program's files. Network file systems fail with too many codes to list them.
pub(crate) fn is_file_failure(error: &io::Error) -> bool {
    match Errno::from_io_error(error) {
        Some(code) => !FILE_ANSWERS.contains(&code),
        // An error without a code, such as a short read, describes the content.
        None => is_shortage(error),
    }
}

/// Like [`answer`], for the program's files.
pub(crate) fn file_answer<T>(result: Result<T, impl Into<io::Error>>) -> io::Result<Option<T>> {
    match result.map_err(Into::into) {
        Err(error) if is_file_failure(&error) => Err(error),
        result => Ok(result.ok()),
    }
}
