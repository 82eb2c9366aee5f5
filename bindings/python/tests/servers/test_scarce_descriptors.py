"""Only a listener in Python that is still accepting may use the last quarter of the file descriptors."""

import os
import subprocess
import sys
import textwrap

import pytest
from support import DEADLINE, PYTHONPATH

pytestmark = pytest.mark.slow

# The limit belongs to the whole process. The clients close at once, so only the queue uses file descriptors.
START = """
import gossip, os, resource, socket
from contextlib import suppress
from support import PYTHONPATH, config, eventually

resource.setrlimit(resource.RLIMIT_NOFILE, (1024, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
node = gossip.Gossip(config("server"))
node.start()
listener, files, clients, accepted = node.listen_tcp(), [], 0, 0

def leave_free(count):
    with suppress(OSError):
        while True:
            files.append(os.dup(2))
    for _ in range(count):
        os.close(files.pop())

def connect(count):
    global clients
    for _ in range(count):
        with socket.create_connection(node.address) as client:
            client.sendall(b"GET")
    clients += count
    eventually(lambda: accepted + listener.pending + listener.dropped == clients)

def fall_behind(count):
    global accepted
    for _ in range(count // 5):
        connect(6)
        listener.accept()[0].close()
        accepted += 1
"""


def run(code: str) -> None:
    environment = {**os.environ, "PYTHONPATH": PYTHONPATH}
    command = [sys.executable, "-c", START + textwrap.dedent(code)]
    subprocess.run(command, env=environment, timeout=2 * DEADLINE, check=True)


def test_a_busy_listener_keeps_its_clients_until_it_stalls() -> None:
    run("""
        leave_free(240)
        fall_behind(150)
        assert (listener.pending, listener.dropped) == (150, 0), listener.stats()

        eventually(lambda: listener.pending == 128)

        connect(5)
        eventually(lambda: listener.pending == 128)
    """)


@pytest.mark.skipif(sys.platform != "linux", reason="needs sched_setaffinity")
def test_a_listener_that_was_idle_has_not_stalled() -> None:
    """On one CPU, a waiting thread often accepts a client before the network thread has finished queueing it."""
    run("""
        import threading, time

        cpu = min(os.sched_getaffinity(0))
        for thread in os.listdir("/proc/self/task"):
            with suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), {cpu})
        nodes = [gossip.Gossip(config(f"idle-{n}")) for n in range(24)]
        listeners = [node.listen_tcp() for node in nodes]
        threads = [threading.Thread(target=lambda it=it: it.accept()[0].close()) for it in listeners]
        for each in *threads, *nodes:
            each.start()
        for node, thread in zip(nodes, threads):
            with socket.create_connection(node.address) as client:
                client.sendall(b"GET")
                thread.join()
        stalled_at = time.monotonic() + 2
        leave_free(240)
        eventually(lambda: time.monotonic() > stalled_at)

        for node, listener in zip(nodes, listeners):
            clients, begun = 0, time.monotonic()
            connect(70)
            connect(70)
            assert listener.dropped == 0 or time.monotonic() - begun >= 2, listener.stats()
            listener.close()
    """)


def test_a_busy_listener_leaves_a_reserve() -> None:
    run("""
        leave_free(200)
        fall_behind(250)
        assert 128 < listener.pending < 190 and node.stats().counters["connections_no_descriptor"] == 0
    """)


def test_a_busy_listener_keeps_half_of_the_file_descriptors() -> None:
    run("""
        leave_free(700)
        fall_behind(600)
        assert listener.stats().limit == 768 and 512 - 2 <= listener.pending <= 512 + 2, listener.stats()
    """)


def test_a_listener_that_has_never_accepted_leaves_a_quarter() -> None:
    run("""
        leave_free(240)
        for _ in range(30):
            connect(5)
            assert listener.pending <= 128 + 5
    """)


def test_the_accept_loop_gets_its_spare_descriptor_back() -> None:
    run("""
        def is_refused(client):
            client.settimeout(60)
            with client, suppress(ConnectionError):
                client.connect(node.address)
                return client.recv(1) == b""
            return True

        def spares():
            paths = [f"/proc/self/fd/{fd}" for fd in range(3, 100)]
            return sum(os.path.realpath(path) == "/dev/null" for path in paths)

        first, second = socket.socket(), socket.socket()
        before = spares()
        # Under this limit, the loop can't open the spare one again once it has closed it.
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, 1024))
        first.connect(node.address)
        eventually(lambda: spares() == before - 1)
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        first.sendall(b"GET")
        eventually(lambda: listener.pending == 1)

        eventually(lambda: spares() == before)
        leave_free(0)
        assert is_refused(second)
    """)
