"""Where agents keep their control sockets."""

import errno
import glob
import os
import socket
import stat
from contextlib import suppress
from pathlib import Path

from ..status import Failure

__all__ = ["NoControlSocket", "control_paths", "found_sockets", "open_control", "open_first", "run_folder"]


SHARED = Path("/run/gossip")
SOCKETS = "agent-*.sock"
USUAL = [(Path("/run"), f"gossip*/{SOCKETS}"), (Path(f"/run/user/{os.geteuid()}/gossip"), SOCKETS)]
"""The usual locations for services and logins. Only its owner and root can open a socket."""


class NoControlSocket(Failure):
    """This user may not create the socket, or another agent is using it."""


def run_folder() -> Path | None:
    """The folder for control sockets; `None` if this user has none."""
    if folder := os.environ.get("RUNTIME_DIRECTORY"):
        return Path(folder.split(":")[0])
    if folder := os.environ.get("XDG_RUNTIME_DIR"):
        return Path(folder) / "gossip"
    return SHARED if os.geteuid() == 0 or os.access(SHARED, os.W_OK) else None


def control_paths(host: str, port: int) -> list[Path]:
    """Default paths of the control socket. The second is for agents with the same port on different addresses."""
    folder = run_folder()
    return [folder / f"agent-{port}.sock", folder / f"agent-{host}-{port}.sock"] if folder else []


def found_sockets() -> list[Path]:
    """The control sockets of running agents, from the first location that has any.

    Logins, `sudo` and services have different environments, so the usual locations are searched too.
    """
    own = run_folder()
    for folder, pattern in (*([(own, SOCKETS)] if own else []), *USUAL):
        # `Path.glob` raises if the folder belongs to another user, as `XDG_RUNTIME_DIR` does after `su`.
        paths = (folder / name for name in sorted(glob.glob(pattern, root_dir=folder)))
        if found := [path for path in paths if _answers(path)]:
            return found
    return []


def open_first(paths: list[Path]) -> tuple[Path, socket.socket]:
    """Opens the first of these sockets that is available."""
    for path in paths[:-1]:
        with suppress(NoControlSocket):
            return path, open_control(path)
    return paths[-1], open_control(paths[-1])


def open_control(path: Path) -> socket.socket:
    """A listening UNIX socket that only its owner can open."""
    try:
        if not path.parent.exists():
            # Another agent may create it at the same moment.
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        if path.exists() or path.is_symlink():
            _remove_stale(path)
        listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        # With a chmod after the bind, other users could connect in between.
        mask = os.umask(0o177)
        try:
            listener.bind(str(path))
        except BaseException:
            listener.close()
            raise
        finally:
            os.umask(mask)
        listener.listen(16)
    except OSError as error:
        why = os.strerror(error.errno).lower() if error.errno else str(error)
        raise NoControlSocket(
            f"control socket {path} cannot be opened: {why}; choose another path with --control"
        ) from None
    return listener


def _remove_stale(path: Path) -> None:
    if not stat.S_ISSOCK(path.lstat().st_mode):
        raise NoControlSocket(f"control socket {path} exists, but is not a socket; choose another path with --control")
    if _answers(path):
        raise NoControlSocket(f"control socket {path} is in use by another agent; choose another path with --control")
    path.unlink()


def _answers(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(1.0)
        try:
            probe.connect(str(path))
        except OSError as error:
            return error.errno not in (errno.ECONNREFUSED, errno.ENOENT, errno.EACCES, errno.EPERM)
    return True
