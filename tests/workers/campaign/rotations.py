"""The operator who rotates the key, and then applies the manual's remedy to the hosts that a rotation may leave behind."""

from dataclasses import dataclass, field

from .servers import Cluster, Host, Worker, kill
from .timeline import LONG_AGO, Line, now

# A host that has been stopped for longer is down, and isn't merely restarting.
RESTART = 2


@dataclass
class Rotation:
    script: Worker
    has_begun: bool = False
    has_succeeded: bool = False
    keys_before: list[str] = field(default_factory=list)
    # The hosts that were down, out of reach or frozen at some moment.
    troubled: set[Host] = field(default_factory=set)


def keys_of(host: Host) -> list[str]:
    """The primary key comes first."""
    return host.key_file.read_text().split()


class Operator:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._rotation: Rotation | None = None
        self._last_running = dict.fromkeys(cluster.hosts, LONG_AGO)

    @property
    def is_rotating(self) -> bool:
        return self._rotation is not None and self._rotation.has_begun

    @property
    def is_idle(self) -> bool:
        return self._rotation is None

    def rotate(self, host: Host, key: str) -> None:
        """Starts a script that rotates the key when it is ready, unless one is running."""
        if self._rotation is None:
            script = Worker(host, is_script=True)
            script.tell("rotate", key)
            script.end()
            self._rotation = Rotation(script, keys_before=keys_of(host))

    def on_line(self, line: Line) -> None:
        if self._rotation and line.what == "rotates":
            self._rotation.has_begun = True
        elif self._rotation and line.what == "rotated":
            self._rotation.has_succeeded = True

    def tick(self) -> None:
        """Call it when the timeline has been read, so that a script that has ended has no further lines."""
        self._last_running |= {host: now() for host in self._cluster.hosts if host.wanted}
        rotation = self._rotation
        if rotation is None:
            return
        origin = rotation.script.host
        if not rotation.has_begun:
            rotation.troubled.clear()
        for host in self._cluster.hosts:
            is_running = now() < self._last_running[host] + RESTART
            is_healthy = is_running and origin.reaches(host) and not host.has_frozen_process
            if not is_healthy:
                rotation.troubled.add(host)
        if rotation.script not in origin.processes:
            self._rotation = None
            if rotation.has_begun:
                self._finish(rotation)

    def _finish(self, rotation: Rotation) -> None:
        origin = rotation.script.host
        keys = keys_of(origin)
        if keys == rotation.keys_before and not rotation.has_succeeded:
            return
        for host in self._cluster.hosts:
            is_excused = host in rotation.troubled or origin in rotation.troubled or not rotation.has_succeeded
            if is_excused:
                self._give_key(origin, host)
            elif keys_of(host)[0] != keys[0]:
                self._cluster.timeline.fault("a rotation has locked out a healthy host", host.name)
                self._give_key(origin, host)

    def _give_key(self, origin: Host, host: Host) -> None:
        """Copies the key file, and restarts the host's processes."""
        self._cluster.timeline.note("REMEDY", host.name)
        kill(host.processes)
        host.key_file.write_text(origin.key_file.read_text())
