"""Hosts around a router, each a network namespace, and the members that `test_crashes.py` runs on them.

No interface is in the machine's own namespace. Every process ends when the pipe `end_of_test` is closed.
"""

import json
import os
import queue
import sys
import threading
from pathlib import Path
from typing import Any

from rig.commands import run
from rig.process import Process
from support import DEADLINE, PYTHONPATH, eventually

PORT = 7946

PROXY = """
import socket, sys, threading
def copy(source, target):
    try:
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        pass
def serve(server):
    while True:
        client = server.accept()[0]
        try:
            member = socket.create_connection(("127.0.0.1", 7946))
        except OSError:
            client.close()
            continue
        for ends in (client, member), (member, client):
            threading.Thread(target=copy, args=ends, daemon=True).start()
threading.Thread(target=serve, args=(socket.create_server(("0.0.0.0", 8000)),), daemon=True).start()
print("ready", flush=True)
sys.stdin.read()
"""


class Namespace:
    """A network namespace, which a process keeps alive."""

    def __init__(self, lab: Lab) -> None:
        self.holder = lab.spawn(["unshare", "--net", "sh", "-c", "echo ready; exec cat"])
        assert self.holder.line() == "ready"

    def inside(self, *command: str) -> list[str]:
        return ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net", *command]

    def run(self, *command: str, input: str = "") -> None:
        run(*self.inside(*command), stdin=input)

    def ip(self, *lines: str) -> None:
        self.run("ip", "-batch", "-", input="\n".join(lines) + "\n")

    def sysctl(self, path: str, value: int) -> None:
        self.run("sh", "-c", f"echo {value} > /proc/sys/net/{path}")


class Member:
    """A process of `crash_member.py`."""

    def __init__(self, name: str, process: Process) -> None:
        self.name, self.process = name, process
        self.events: list[dict[str, Any]] = []
        self._replies: queue.Queue[dict[str, Any]] = queue.Queue()
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self) -> None:
        for event in map(json.loads, self.process.lines()):
            if event["event"] in ("ready", "done"):
                self._replies.put(event)
            else:
                self.events.append(event)

    def reply(self) -> dict[str, Any]:
        return self._replies.get(timeout=DEADLINE)

    def tell(self, command: str) -> None:
        self.process.send(command)

    def do(self, command: str) -> dict[str, Any]:
        self.tell(command)
        return self.reply()

    def count(self, name: str) -> int:
        return int(self.do("counts")[name])

    def departures(self, of: Member) -> list[dict[str, Any]]:
        return [event for event in self.events if event["event"] == "left" and event["member"] == of.name]


class Lab:
    """Host N has the address 10.78.N.2."""

    def __init__(self, folder: Path, hosts: int) -> None:
        self._folder = folder
        self._processes: list[Process] = []
        self._members: list[Member] = []
        self._end_of_test = os.pipe()
        self.router = Namespace(self)
        self.router.sysctl("ipv4/ip_forward", 1)
        self.hosts = [Namespace(self) for _ in range(hosts)]
        for number, host in enumerate(self.hosts):
            self.router.ip(
                "link set lo up",
                f"link add to{number} type veth peer name eth0 netns {host.holder.pid}",
                f"address add 10.78.{number}.1/24 dev to{number}",
                f"link set to{number} up",
            )
            host.ip(
                "link set lo up",
                f"address add 10.78.{number}.2/24 dev eth0",
                "link set eth0 up",
                f"route add default via 10.78.{number}.1",
            )

    def spawn(self, command: list[str]) -> Process:
        environment = {**os.environ, "PYTHONPATH": PYTHONPATH}
        process = Process(*command, cwd=self._folder, pass_fds=self._end_of_test[:1], env=environment)
        self._processes.append(process)
        return process

    def start(self, host: int, settings: dict[str, Any], **options: Any) -> Member:
        """Starts a member, which joins the one on host 0."""
        options = {
            "name": f"n{host}",
            "address": f"10.78.{host}.2",
            "port": PORT,
            "seeds": [f"10.78.0.2:{PORT}"] if host else [],
            "settings": settings,
            "end_of_test": self._end_of_test[0],
            **options,
        }
        program = str(Path(__file__).with_name("crash_member.py"))
        member = Member(
            options["name"], self.spawn(self.hosts[host].inside(sys.executable, program, json.dumps(options)))
        )
        self._members.append(member)
        if not options.get("exit_after_join"):
            member.reply()
        return member

    def start_all(self, settings: dict[str, Any], watches: int = 4, **options_of_last: Any) -> list[Member]:
        """Starts a member on each host, and waits until the last one has so many watches."""
        *others, last = range(len(self.hosts))
        members = [self.start(host, settings) for host in others]
        members.append(self.start(last, settings, **options_of_last))
        eventually(lambda: all(member.count("members") == len(members) for member in members))
        eventually(lambda: members[-1].count("watches") == watches)
        return members

    def rules(self, forward: str = "", prerouting: str = "", postrouting: str = "") -> None:
        """Replaces the firewall and the NAT of the router."""
        rules = f"""
            table ip lab
            delete table ip lab
            table ip lab {{
                chain forwarded {{
                    type filter hook forward priority 0
                    {forward}
                }}
                chain arriving {{
                    type nat hook prerouting priority -100
                    {prerouting}
                }}
                chain leaving {{
                    type nat hook postrouting priority 100
                    {postrouting}
                }}
            }}
        """
        self.router.run("nft", "-f", "-", input=rules)

    def proxy(self, host: int) -> Process:
        """Makes all connections to the member on this host go through a TCP proxy."""
        process = self.spawn(self.hosts[host].inside(sys.executable, "-c", PROXY))
        assert process.line() == "ready"
        self.rules(prerouting=f"ip daddr 10.78.{host}.2 tcp dport {PORT} dnat to 10.78.{host}.2:8000")
        return process

    def nat(self, host: int) -> str:
        """Hides a host behind an address of the router, and returns that address."""
        public = "10.78.200.1"
        self.router.ip(f"address add {public}/32 dev lo")
        self.rules(
            prerouting=f"ip daddr {public} th dport {PORT} dnat to 10.78.{host}.2",
            postrouting=f"ip saddr 10.78.{host}.2 snat to {public}",
        )
        return public

    def close(self) -> None:
        for end in self._end_of_test:
            os.close(end)
        for process in self._processes:
            process.kill()
        for member in self._members:
            member.reader.join(DEADLINE)
