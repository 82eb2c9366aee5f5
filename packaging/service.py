#!/usr/bin/env python3
"""Runs the Debian package of the agent under systemd, as the manual describes it: service.py DIST [SUITE]

Two containers boot a clean Debian with the package. Their agents start before the network, find each other with the
example configuration and encrypted pools, rotate a key, and come back after a crash and a reboot. Needs root,
debootstrap, systemd-nspawn and a Debian mirror. The containers have no network except a link to each other.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from installed import System, run
from rig.waiting import eventually

until = partial(eventually, seconds=180, every=0.5)
KEY = "/var/lib/gossip/pool-1.key"
CONFIGURE = """
cp /usr/share/doc/gossip-agent/examples/agent.toml /etc/gossip/
sed -i 's/^# key_file/key_file/; s/seed-1.example.com/10.0.0.1/' /etc/gossip/agent.toml
(umask 077; gossip keys generate >/tmp/key)
install -o gossip -g gossip -m 600 /tmp/key /var/lib/gossip/pool-1.key
runuser -u gossip -- gossip agent --config /etc/gossip/agent.toml --check
systemctl enable gossip-agent
: >/etc/machine-id
"""


class Host:
    """A booted container."""

    def __init__(self, root: Path, pid: str) -> None:
        self.root, self.pid = root, pid

    def run(self, command: str) -> str:
        """The output of a shell command in the container, which must succeed."""
        enter = ["nsenter", "--target", self.pid, "--all", "env", "-i", "PATH=/usr/sbin:/usr/bin"]
        return run([*enter, "sh", "-euc", command])

    def unit(self, name: str) -> str:
        """A property of the service; empty until systemd responds."""
        return self.run(f"systemctl show --value --property {name} gossip-agent || true")

    def wait_for(self, state: str) -> None:
        """Waits until the service is in a state."""
        until(lambda: self.unit("SubState") == state, f"the service is {state}")

    def members(self) -> set[str]:
        """The addresses of the live members of pool 1."""
        rows = self.run("gossip members --pool 1 --state alive --json").splitlines()
        return {json.loads(row)["endpoint"] for row in rows}

    def key(self) -> str:
        """The content of pool 1's key file."""
        return (self.root / KEY[1:]).read_text()


@contextmanager
def cgroups(name: str) -> Iterator[list[Path]]:
    """New cgroups for a container, below those of this process. The host need not run systemd."""
    base = Path("/sys/fs/cgroup")
    mounts = {"": base}
    if not (base / "cgroup.procs").exists():
        mounts = {"": base / "unified", "name=systemd": base / "systemd"}
    own = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    groups = [mounts[kind] / path[1:] / f"gossip-{os.getpid()}-{name}" for _, kind, path in own if kind in mounts]
    with ExitStack() as stack:
        for group in groups:
            group.mkdir()
            stack.callback(run, ["find", group, "-depth", "-type", "d", "-delete"])
        yield groups


@contextmanager
def booted(root: Path) -> Iterator[Host]:
    """Boots a folder with loopback as its only interface, and shuts it down afterwards."""
    (root / "etc/hostname").write_text(f"{root.name}\n")
    boot = """
    for group; do echo $$ >"$group/cgroup.procs"; done
    exec systemd-nspawn --quiet --boot --keep-unit --register=no --private-network --link-journal=no \
        --console=read-only --directory "$0" >"$0.log" 2>&1
    """
    with cgroups(root.name) as groups, subprocess.Popen(["sh", "-euc", boot, root, *groups]) as process:

        def init() -> str:
            assert process.poll() is None, root.with_suffix(".log").read_text()
            return subprocess.getoutput(f"pgrep --parent {process.pid} --exact systemd")

        try:
            host = Host(root, until(init, "systemd starts"))
            try:
                yield host
            except BaseException:
                print(host.run("journalctl --no-pager --lines 30 --unit gossip-agent || true"))
                raise
        finally:
            process.terminate()


def connect(ada: Host, bob: Host) -> None:
    """Links two hosts whose agents already run. 10.0.0.1 is one of their seeds."""
    for host in (ada, bob):
        host.wait_for("running")
    run(f"ip link add eth0 netns {ada.pid} type veth peer name eth0 netns {bob.pid}".split())
    for number, host in enumerate((ada, bob), 1):
        script = f"ip addr add 10.0.0.{number}/24 dev eth0; ip link set eth0 up"
        run(["nsenter", "--target", host.pid, "--net", "sh", "-ec", script])
    together(ada, bob)


def together(ada: Host, bob: Host) -> None:
    """Waits until the agents list each other, and sends a message."""
    until(lambda: ada.members() == bob.members() == {"10.0.0.1:7946", "10.0.0.2:7946"}, "the agents list each other")
    bob.run("gossip send ada hello --reliable --pool 1")


def operate(system: System, ada: Host, bob: Host) -> None:
    """Rotation, reload, restart and crash."""
    old = ada.key()
    ada.run("gossip keys rotate --pool 1")
    until(lambda: ada.key() == bob.key() != old, "both key files have the new key")
    assert len(bob.key().split()) == 1 and bob.run(f"stat -c '%U %a' {KEY}") == "gossip 600"
    system.say("gossip keys rotate", "both key files have the new key")

    bob.run("sed -i s/role=web/role=db/ /etc/gossip/agent.toml; systemctl reload gossip-agent")
    until(lambda: "role=db" in ada.run("gossip members"), "the new metadata arrives")
    bob.run("systemctl restart gossip-agent")
    together(ada, bob)
    assert '"event":"leave"' in ada.run("journalctl --output cat --unit gossip-agent")
    bob.run("systemctl kill --signal KILL gossip-agent")
    until(lambda: bob.unit("NRestarts") == "1", "systemd restarts the agent")
    bob.wait_for("running")
    together(ada, bob)
    assert ada.unit("NRestarts") == "0" and ada.unit("WatchdogTimestampMonotonic") != "0"
    system.say("reload, restart, crash", "the agent rejoins with the new key")


def inspect(system: System, host: Host) -> None:
    """systemd's own checks, a key that others can read, and the removal of the package."""
    complaints = host.run("systemd-analyze verify --man=no gossip-agent.service 2>&1")
    assert not complaints, complaints
    # The threshold is in tenths of the exposure level.
    report = host.run("systemd-analyze security --threshold=25 gossip-agent.service")
    system.say("systemd-analyze", report.splitlines()[-1])

    # The state directory keeps other users out, whatever the mode of its files. /etc doesn't.
    host.run(f"install -m 644 {KEY} /etc/gossip; sed -i 's,{KEY},/etc/gossip/pool-1.key,' /etc/gossip/agent.toml")
    host.run("systemctl restart gossip-agent")
    log = partial(host.run, "journalctl --output cat --unit gossip-agent")
    until(lambda: "open to all users of this container" in log(), "the log has the warning")
    system.say("key file with mode 0644", "accepted with a warning, because this is a container")

    host.run("chmod 600 /etc/gossip/pool-1.key; systemctl restart gossip-agent || true")
    host.wait_for("failed")
    assert host.unit("ExecMainStatus") == "2"
    until(lambda: "check that user id" in log(), "the log has the remedy")
    system.say("key file that only root can read", "refused, and not restarted")

    host.run("apt-get purge -y -qq gossip-agent")
    left = host.run("find /etc/systemd /usr/bin /usr/lib/systemd -name 'gossip*'")
    assert not left and host.key(), left
    system.say("apt-get purge", "removes the service and keeps the keys")


def main() -> None:
    """Installs the package once, and boots two copies of that system twice."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("dist", type=Path)
    parser.add_argument("suite", nargs="?", default="bookworm")
    given = parser.parse_args()
    dist: Path = given.dist.resolve()
    # /tmp may be in memory, where the agent would take any key file for the secret of a container.
    with tempfile.TemporaryDirectory(dir=dist.parent) as folder:
        first, second = Path(folder) / "ada", Path(folder) / "bob"
        system = System(given.suite, dist.with_name("dist-roots"), first)
        [package] = dist.glob(f"gossip-agent_*_{system.run('dpkg --print-architecture')}.deb")
        system.copy(package)
        system.install(f"systemd /tmp/{package.name}")
        assert not system.run("command -v python3 || true"), "the package must not need Python"
        system.run(CONFIGURE)
        run(["cp", "-a", first, second])
        with booted(first) as ada, booted(second) as bob:
            connect(ada, bob)
            system.say("first boot", "two encrypted agents started before the network and joined")
            operate(system, ada, bob)
            keys = ada.run("gossip keys list --pool 1")
        with booted(first) as ada, booted(second) as bob:
            connect(ada, bob)
            assert bob.run("gossip keys list --pool 1") == keys
            system.say("reboot", "the agents joined with the new key")
            inspect(system, bob)


if __name__ == "__main__":
    main()
