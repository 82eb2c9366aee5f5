#!/usr/bin/env python3
"""Debian's Mosquitto with the plugin of examples/hosts, on two test hosts: brokers.py FOLDER_OF_LIBGOSSIP. It needs root."""

from __future__ import annotations

import base64
import os
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench"))

from faults import hosts
from servers import MODULES, Work, run, until

MOSQUITTO = "/usr/sbin/mosquitto"
NEEDED = (MOSQUITTO, "/usr/bin/mosquitto_pub", "/usr/include/mosquitto.h", "/usr/include/mosquitto_broker.h")
PACKAGES = "mosquitto mosquitto-clients mosquitto-dev libmosquitto-dev"


class Broker:
    """A daemon, which ends with this program's PID namespace at the latest."""

    def __init__(self, work: Work, name: str, host: hosts.Host, **variables: str) -> None:
        self.host = host
        self._log, self._pid, config = (work.folder / f"{name}.{suffix}" for suffix in ("log", "pid", "conf"))
        for file in self._log, self._pid:
            file.touch()
            file.chmod(0o666)  # the broker gives up root
        config.write_text(
            f"plugin {work.folder}/gossip.so\nlog_dest file {self._log}\npid_file {self._pid}\n"
            "listener 1883 127.0.0.1\nallow_anonymous true\n"
        )
        run(*host.inside(MOSQUITTO, "--daemon", "-c", str(config)), env=os.environ | variables | {"GOSSIP_NAME": name})
        self.logs(" running")

    def log(self) -> str:
        return self._log.read_text()

    def logs(self, text: str) -> None:
        until(f"{self._log.name} has {text!r}", lambda: text in self.log())

    def gets(self, number: signal.Signals) -> None:
        os.kill(int(self._pid.read_text()), number)


def check_brokers(work: Work) -> None:
    work.build(MODULES / "mosquitto/gossip.c", work.folder / "gossip.so", "-shared", "-fPIC")
    one, two = hosts.make(1, 2)
    variables = {"GOSSIP_SEEDS": f"{one.address},{two.address}", "GOSSIP_KEY": base64.b64encode(bytes(32)).decode()}
    ada, bob = Broker(work, "ada", one, GOSSIP_MIN_HOST="2", **variables), Broker(work, "bob", two, **variables)
    ada.logs("gossip: alive bob-")
    bob.logs("gossip: alive ada-")
    ada.logs("GOSSIP_MIN_HOST ")

    ada.gets(signal.SIGHUP)
    ada.logs("Reloading config")
    assert "dead" not in bob.log() and "left" not in bob.log(), "the reload has ended the membership"

    two.cut_off([two])
    bob.gets(signal.SIGKILL)
    ada.logs("gossip: dead bob-")
    run(*one.inside("mosquitto_pub", "-h", "127.0.0.1", "-q", "1", "-t", "still", "-m", "serving"))

    two.mend()
    eve = Broker(work, "eve", two, **variables)
    ada.logs("gossip: alive eve-")
    ada.gets(signal.SIGTERM)
    eve.logs("gossip: left ada-")


def main() -> int:
    if os.geteuid() != 0 or not all(map(os.path.exists, NEEDED)):
        print(f"SKIPPED: Mosquitto is not tested; that needs root, and: apt-get install {PACKAGES}", file=sys.stderr)
        return int(os.environ.get("CI") == "true")
    hosts.check()
    hosts.enter()
    with Work(Path(sys.argv[1])) as work:
        check_brokers(work)
    print("1 passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
