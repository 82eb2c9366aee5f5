"""Debian's Mosquitto with the plugin of examples/hosts, on two hosts."""

import base64
import os
import signal

import pytest
from rig.commands import run
from rig.namespaces import SCRATCH
from rig.network import Host, Network
from rig.sandbox import Sandbox
from rig.waiting import eventually
from servers import MODULES

MOSQUITTO = "/usr/sbin/mosquitto"


class Broker:
    """A daemon, which ends with the PID namespace of the run at the latest."""

    def __init__(self, name: str, host: Host, **variables: str) -> None:
        self._log, self._pid, config = (SCRATCH / f"{name}.{suffix}" for suffix in ("log", "pid", "conf"))
        for file in self._log, self._pid:
            file.touch()
            file.chmod(0o666)  # the broker gives up root
        config.write_text(
            f"plugin {SCRATCH}/gossip.so\nlog_dest file {self._log}\npid_file {self._pid}\n"
            "listener 1883 127.0.0.1\nallow_anonymous true\n"
        )
        run(*host.inside(MOSQUITTO, "--daemon", "-c", str(config)), env=os.environ | variables | {"GOSSIP_NAME": name})
        self.logs(" running")

    def log(self) -> str:
        return self._log.read_text()

    def logs(self, text: str) -> None:
        eventually(lambda: text in self.log(), f"{self._log.name} has {text!r}")

    def gets(self, number: signal.Signals) -> None:
        os.kill(int(self._pid.read_text()), number)


@pytest.mark.needs(MOSQUITTO, "mosquitto_pub", "nft", "/usr/include/mosquitto.h", "/usr/include/mosquitto_broker.h")
def test_brokers_reload_crash_and_leave(sandbox: Sandbox) -> None:
    sandbox.build(MODULES / "mosquitto/gossip.c", "-shared", "-fPIC", name="gossip.so")
    one, two = Network().boot(2)
    variables = {"GOSSIP_SEEDS": f"{one.address},{two.address}", "GOSSIP_KEY": base64.b64encode(bytes(32)).decode()}
    ada, bob = Broker("ada", one, GOSSIP_MIN_HOST="2", **variables), Broker("bob", two, **variables)
    ada.logs("gossip: alive bob-")
    bob.logs("gossip: alive ada-")
    ada.logs("GOSSIP_MIN_HOST ")

    ada.gets(signal.SIGHUP)
    ada.logs("Reloading config")
    assert "dead" not in bob.log() and "left" not in bob.log(), "the reload has ended the membership"

    two.cut_off()
    bob.gets(signal.SIGKILL)
    ada.logs("gossip: dead bob-")
    one.run("mosquitto_pub", "-h", "127.0.0.1", "-q", "1", "-t", "still", "-m", "serving")

    two.mend()
    eve = Broker("eve", two, **variables)
    ada.logs("gossip: alive eve-")
    ada.gets(signal.SIGTERM)
    eve.logs("gossip: left ada-")
    eve.gets(signal.SIGKILL)
