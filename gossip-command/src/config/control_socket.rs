//! Where agents keep their control sockets.

use std::fs::{self, DirBuilder};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, io};

use rustix::fs::{Access, Mode};
use rustix::io::Errno;
use socket2::{Domain, SockAddr, Socket, Type};

use super::files::user_id;
use crate::base::failure::{Failure, Result, reason};

const SHARED: &str = "/run/gossip";

/// The folder for control sockets. `None` if this user has none.
fn run_folder() -> Option<PathBuf> {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
    if let Some(folders) = variable("RUNTIME_DIRECTORY") {
        return env::split_paths(&folders).next();
    }
    if let Some(folder) = variable("XDG_RUNTIME_DIR") {
        return Some(Path::new(&folder).join("gossip"));
    }
    (user_id() == 0 || rustix::fs::access(SHARED, Access::WRITE_OK).is_ok()).then(|| SHARED.into())
}

/// The default paths of the control socket. The second is for agents with the same port on different addresses.
pub(crate) fn usual_paths(address: SocketAddr) -> Vec<PathBuf> {
    let (host, port) = (address.ip(), address.port());
    let names = [format!("agent-{port}.sock"), format!("agent-{host}-{port}.sock")];
    run_folder().map_or_else(Vec::new, |folder| names.map(|name| folder.join(name)).to_vec())
}

/// The control sockets of running agents, from the first location that has any.
///
/// Logins, `sudo` and services have different environments, so the usual locations are searched too.
pub(crate) fn found_sockets() -> Vec<PathBuf> {
    let locations: [&dyn Fn() -> Vec<PathBuf>; 3] =
        [&|| Vec::from_iter(run_folder()), &|| entries_of(Path::new("/run"), "gossip", ""), &|| {
            vec![format!("/run/user/{}/gossip", user_id()).into()]
        }];
    let sockets_in = |folders: Vec<PathBuf>| -> Vec<PathBuf> {
        folders
            .iter()
            .flat_map(|folder| entries_of(folder, "agent-", ".sock"))
            .filter(|path| answers(path))
            .collect()
    };
    locations.iter().map(|folders| sockets_in(folders())).find(|found| !found.is_empty()).unwrap_or_default()
}

/// A folder that can't be read has none. After `su`, `XDG_RUNTIME_DIR` belongs to another user.
fn entries_of(folder: &Path, start: &str, end: &str) -> Vec<PathBuf> {
    let matches = |name: &str| name.starts_with(start) && name.ends_with(end);
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<_> =
        entries.filter(|it| matches(&it.file_name().to_string_lossy())).map(|it| it.path()).collect();
    paths.sort();
    paths
}

/// A listening UNIX socket that only its owner and root can open.
pub(crate) fn open_control(path: &Path) -> Result<UnixListener> {
    let refused = |flaw: &str| {
        Failure::failed(format!(
            "control socket {} {flaw}; choose another path with --control",
            path.display()
        ))
    };
    let failed = |error: io::Error| refused(&format!("cannot be opened: {}", reason(&error)));
    if let Some(folder) = path.parent().filter(|folder| !folder.exists()) {
        // Other users must be able to enter a parent that they share, such as /run.
        fs::create_dir_all(folder.parent().unwrap_or(folder)).map_err(failed)?;
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(failed)?;
    }
    if let Ok(status) = path.symlink_metadata() {
        if !status.file_type().is_socket() {
            return Err(refused("exists, but is not a socket"));
        }
        if answers(path) {
            return Err(refused("is in use by another agent"));
        }
        fs::remove_file(path).map_err(failed)?;
    }
    // With a chmod after the bind, other users could connect in between.
    let mask = rustix::process::umask(Mode::XUSR | Mode::RWXG | Mode::RWXO);
    let listener = UnixListener::bind(path);
    rustix::process::umask(mask);
    listener.map_err(failed)
}

/// It fails after `timeout` if the agent's backlog stays full.
pub(crate) fn connect(path: &Path, timeout: Duration) -> io::Result<Socket> {
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.set_write_timeout(Some(timeout))?;
    socket.connect(&SockAddr::unix(path)?)?;
    Ok(socket)
}

fn answers(path: &Path) -> bool {
    let error = connect(path, Duration::from_secs(1)).err().and_then(|error| Errno::from_io_error(&error));
    !matches!(error, Some(Errno::CONNREFUSED | Errno::NOENT | Errno::ACCESS | Errno::PERM))
}
