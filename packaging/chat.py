"""Two processes of examples/c/event_loop.c meet; one hears a message of the other, and then its goodbye: chat.py PROGRAM"""

import socket
import subprocess
import sys
import time


def begin(name: str, port: int, *seeds: str) -> subprocess.Popen[str]:
    """A node that says what is typed."""
    words = [sys.argv[1], name, str(port), *seeds]
    return subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def end(node: subprocess.Popen[str]) -> None:
    """The end of its input makes a node leave."""
    assert node.stdin
    node.stdin.close()
    assert node.wait(timeout=30) == 0


def wait_for_port(port: int) -> None:
    """Until a process listens there."""
    deadline = time.monotonic() + 30
    while True:
        try:
            socket.create_connection(("127.0.0.1", port), timeout=5).close()
            return
        except ConnectionRefusedError:
            assert time.monotonic() < deadline, f"no process listens on port {port}"
            time.sleep(0.05)


def hear(node: subprocess.Popen[str], text: str) -> None:
    """Until a node has printed a line; its output ends when the caller's deadline ends it."""
    assert node.stdout
    heard = []
    for line in node.stdout:
        heard.append(line)
        if line.startswith(text):
            return
    raise AssertionError(f"no {text!r} in {heard}")


ada = begin("ada", 7946)
wait_for_port(7946)
bob = begin("bob", 7947, "127.0.0.1:7946")
hear(ada, "* bob is here")
assert bob.stdin
print("hello", file=bob.stdin, flush=True)
hear(ada, "bob: hello")
end(bob)
hear(ada, "* bob is gone: left")
end(ada)
print("two nodes met")
