#!/usr/bin/env python3
"""Does a kind of work once, and prints the CPU seconds and the MiB that it took: scaling.py KIND SIZE"""

import json
import resource
import socket
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import gossip
from support import DEADLINE, Recorder, config, eventually

Work = Callable[[], object]
MIB = 1 << 20
PATIENT = gossip.PoolConfig.lan(1, tcp_timeout=DEADLINE, probe_interval=DEADLINE, push_pull_interval=0)
"""No timeout and no periodic work, however busy the machine is."""


def states(nodes: list[gossip.Gossip], mib: int) -> Work:
    """Two members exchange states."""
    recorder = Recorder()
    a = nodes[0].register_pool(PATIENT, recorder)
    b = nodes[1].register_pool(PATIENT)
    b.set_local_state(bytes(range(256)) * (mib * MIB // 256))
    return lambda: (a.join([nodes[1].address], timeout=DEADLINE), recorder.wait_for("merge_remote_state"))


def messages(nodes: list[gossip.Gossip], mib: int) -> Work:
    """A reliable message arrives."""
    a, b = (node.register_pool(PATIENT) for node in nodes)
    inbox, text = b.messages(), bytes(range(256)) * (mib * MIB // 256)
    return lambda: (a.send_reliable(nodes[1].address, text, timeout=DEADLINE), inbox.get(timeout=DEADLINE))


def seeds(nodes: list[gossip.Gossip], count: int) -> Work:
    """A join asks hosts that do not answer, and one that does."""
    a, b = (node.register_pool(PATIENT) for node in nodes)
    # Linux answers on all of 127.0.0.0/8, here with a refusal.
    silent = [(f"127.0.{1 + number // 250}.{1 + number % 250}", 1) for number in range(count)]

    def join() -> None:
        joined = a.join([*silent, nodes[1].address], timeout=DEADLINE)
        assert (len(joined.joined), len(joined.failed)) == (1, count)
        eventually(lambda: len(b) == 2)

    return join


def pools(nodes: list[gossip.Gossip], count: int) -> Work:
    """Two nodes meet in each of many pools."""

    def meet() -> None:
        both = [[node.register_pool(PATIENT.replace(id=id)) for node in nodes] for id in range(count)]
        for a, _ in both:
            a.join([nodes[1].address], timeout=DEADLINE)
        eventually(lambda: all(len(a) == len(b) == 2 for a, b in both))

    return meet


def connections(nodes: list[gossip.Gossip], count: int) -> Work:
    """A listener has many connections at a time."""
    listener = nodes[0].listen_tcp(backlog=count)

    def accept() -> None:
        with ExitStack() as kept:
            for _ in range(count):
                client = kept.enter_context(socket.create_connection(nodes[0].address, timeout=DEADLINE))
                client.sendall(b"GET /")
                accepted, _ = listener.accept()
                assert kept.enter_context(accepted).recv(5) == b"GET /"

    return accept


def listeners(nodes: list[gossip.Gossip], count: int) -> Work:
    """A server opens a listener for each of its tenants, and closes them again."""

    def open_and_close() -> None:
        for listener in [nodes[0].listen_prefix(b"tenant %06d" % number) for number in range(count)]:
            listener.close()

    return open_and_close


def resident(kind: str) -> int:
    """KiB of memory: `VmRSS` now, or `VmHWM`, the most there was."""
    return int(Path("/proc/self/status").read_text().partition(f"{kind}:")[2].split()[0])


def main() -> None:
    """Measures the work alone, and not what it needs before."""
    kind, size = sys.argv[1:]
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with gossip.Gossip(config("a")) as a, gossip.Gossip(config("b", sniff_timeout=DEADLINE)) as b:
        a.start()
        b.start()
        work = {it.__name__: it for it in (states, messages, seeds, pools, connections, listeners)}
        todo = work[kind]([a, b], int(size))
        before, begun = resident("VmRSS"), time.process_time()
        todo()
        print(json.dumps({"seconds": time.process_time() - begun, "mib": (resident("VmHWM") - before) / 1024}))


if __name__ == "__main__":
    main()
