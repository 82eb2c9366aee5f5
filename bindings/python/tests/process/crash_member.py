"""A member for `test_crashes.py`: crash_member.py JSON. It prints its events as JSON, and reads commands."""

import ctypes
import json
import os
import platform
import resource
import signal
import socket
import sys
import threading
from pathlib import Path
from typing import Any

import gossip

CLONE = {"x86_64": 56, "aarch64": 220}
"""The number of the system call, from the kernel's `unistd.h`."""

METRICS = {
    "watches": "gossip_pool_watches",
    "crash_checks": "gossip_pool_crash_checks_total",
    "streams_connected": "memberlist_tcp_connect",
}

printing = threading.Lock()


def say(**fields: Any) -> None:
    with printing:
        print(json.dumps(fields), flush=True)


def report(pool: gossip.Pool, events: Any) -> None:
    for event in events:
        if isinstance(event, gossip.MemberLeft):
            why = str(pool.explain(event.member.name))
            say(event="left", pool=pool.id, member=event.member.name, failed=event.failed, why=why)
        elif isinstance(event, gossip.MemberRestarted):
            say(event="restarted", pool=pool.id, member=event.member.name)
        else:
            say(event="declared dead", pool=pool.id)


def stay(end_of_test: int) -> None:
    """In a child: keeps its file descriptors until the test is over. It needs no other thread of the parent."""
    libc = ctypes.PyDLL(None)
    libc.read(end_of_test, ctypes.create_string_buffer(1), 1)
    libc._exit(0)


def held_sockets(port: int, end_of_test: int) -> list[socket.socket]:
    """Bound sockets that another process keeps open, as systemd does."""
    tcp = socket.create_server(("0.0.0.0", port))
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("0.0.0.0", port))
    if os.fork() == 0:
        stay(end_of_test)
    return [tcp, udp]


def main(options: dict[str, Any]) -> None:
    port, end_of_test = options["port"], options["end_of_test"]
    config = gossip.Config(name=options["name"], bind_port=port, advertise_addr=options["address"])
    node = gossip.Gossip(config, sockets=held_sockets(port, end_of_test) if options.get("systemd") else None)
    node.start()
    kept: list[Any] = []
    if count := options.get("sockets"):
        resource.setrlimit(resource.RLIMIT_NOFILE, (count + 1000, count + 1000))
        kept.extend(socket.socket() for _ in range(count))
    kept.append(b"x" * options.get("memory", 0))
    settings = {
        **options["settings"],
        "keys": [bytes(16)] if options.get("encrypted") else [],
        "allow_unencrypted": True,
    }
    pools = [node.register_pool(gossip.PoolConfig.lan(id, **settings)) for id in range(options.get("pools", 1))]
    for pool in pools:
        events = pool.events(gossip.MemberLeft, gossip.MemberRestarted, gossip.DeclaredDead)
        threading.Thread(target=report, args=(pool, events), daemon=True).start()
        if options["seeds"]:
            pool.join(options["seeds"], timeout=60)
    if options.get("exit_after_join"):
        os._exit(0)
    say(event="ready")

    for line in sys.stdin:
        match line.strip():
            case "counts":
                lines = [line for pool in pools for line in pool.metrics().splitlines()]
                counts = {
                    name: sum(int(line.split()[-1]) for line in lines if line.startswith(metric + "{"))
                    for name, metric in METRICS.items()
                }
                counts["packets_sent"] = sum(pool.stats().packets_sent for pool in pools)
                say(event="done", members=min(map(len, pools)), **counts)
                continue
            case "exit":
                os._exit(0)
            case "abort":
                # A dump goes to the working directory only if the pattern is a plain name.
                is_local = not Path("/proc/sys/kernel/core_pattern").read_text().startswith(("|", "/"))
                hard = resource.getrlimit(resource.RLIMIT_CORE)[1]
                resource.setrlimit(resource.RLIMIT_CORE, (hard if is_local else 0, hard))
                os.abort()
            case "fork":
                if os.fork() == 0:
                    stay(end_of_test)
            case "clone":
                if ctypes.PyDLL(None).syscall(CLONE[platform.machine()], int(signal.SIGCHLD), 0, 0, 0, 0) == 0:
                    stay(end_of_test)
            case "end first pool":
                pools.pop(0).shutdown(timeout=60)
            case "shutdown":
                node.shutdown(timeout=60)
                os._exit(0)
        say(event="done")
    os._exit(0)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
