"""Hosts that fork in a hook or a handler, reach their limit on threads, or initialise Python again."""

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from process.test_signals_and_forks import ENVIRONMENT, run

pytestmark = pytest.mark.slow

FORKS = """
    import os, signal, threading
    import gossip
    from support import DEADLINE, config, eventually, pool_config

    parent, children, all_queued = os.getpid(), [], threading.Event()

    def receive(message):
        if os.getpid() != parent:
            print("the child has received", message.data, flush=True)
        elif message.data == b"wait":
            all_queued.wait(DEADLINE)
        elif message.data == b"fork":
            children.append(os.fork())
            signal.alarm(30)
        return b"ok"

    class Receiver(gossip.Delegate):
        def notify_msg(self, message):
            receive(message)

    with gossip.Gossip(config("a")) as a, gossip.Gossip(config("b")) as b:
        server = a.register_pool(pool_config(), Receiver()).serve("t", receive)
        pool = b.register_pool(pool_config())
        pool.join([a.address], timeout=DEADLINE)
        for data in (b"wait", b"fork", b"next"):
            pool.send_reliable("a", data)
        all_queued.set()
        assert pool.request("a", "t", b"fork", timeout=DEADLINE) == b"ok"
        eventually(lambda: len(children) == 2)
        print([os.waitpid(child, 0)[1] for child in children])
"""


def test_a_child_that_returns_from_a_hook_or_handler_ends_quietly() -> None:
    ended = run(FORKS, "-W", "ignore::DeprecationWarning")

    assert ended.stdout == "[0, 0]\n", ended.stderr
    assert "Traceback" not in ended.stderr


RAISES = """
    import logging, os
    import gossip
    from support import DEADLINE, config, pool_config

    def handle(request):
        if (child := os.fork()) == 0:
            raise SystemExit if request.data == b"exit" else OSError("no such program")
        return b"%d" % os.waitpid(child, 0)[1]

    logging.basicConfig()
    with gossip.Gossip(config("a")) as node:
        pool = node.register_pool(pool_config())
        pool.serve("t", handle)
        print([int(pool.call("t", data, timeout=DEADLINE).data) for data in (b"exit", b"fail")])
"""


def test_an_exception_in_the_child_of_a_handler_is_logged_unless_it_is_an_exit() -> None:
    ended = run(RAISES, "-W", "ignore::DeprecationWarning")

    assert ended.stdout == "[0, 0]\n", ended.stderr
    assert ended.stderr.count("Traceback") == 1 and "OSError: no such program" in ended.stderr


LIMITED = """
    import asyncio, os, resource
    import gossip, gossip.aio, gossip._pools.hooks, gossip._process.node_logs, gossip._pools.request_server
    from support import config, pool_config

    class TwoThreads(gossip.Delegate):
        def notify_join(self, member): pass
        def notify_alive(self, member): pass

    def count(what):
        return len(os.listdir(f"/proc/self/{what}"))

    def allow(more):
        resource.setrlimit(resource.RLIMIT_NPROC, (count("task") + more, 100))

    def leaves_no(what, call):
        before = count(what)
        try:
            call()
        except RuntimeError:
            assert count(what) <= before
        else:
            raise AssertionError("the limit has no effect")

    # Before `setuid`, because the other user may be unable to read the modules that these import.
    of_node, of_pool, of_other = config("a"), pool_config(), pool_config(2)
    # The limit counts all threads of a user, and doesn't apply to root.
    os.setuid(30000 + os.getpid() % 10000)
    allow(0)
    leaves_no("fd", lambda: gossip.Gossip(of_node))
    allow(20)
    with gossip.Gossip(of_node) as node:
        pool = node.register_pool(of_pool)
        allow(10)
        for _ in range(5):
            leaves_no("task", lambda: pool.serve("t", bytes, threads=11))
        allow(1)
        leaves_no("task", lambda: node.register_pool(of_other, TwoThreads()))
        allow(0)

    async def main():
        allow(20)
        async with gossip.aio.Gossip(of_node) as node:
            pool = node.register_pool(of_pool)
            resource.setrlimit(resource.RLIMIT_NPROC, (0, 0))
            await pool.shutdown()

    asyncio.run(main())
    print("shut down")
"""


@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="becomes a user with a limit on threads")
def test_at_the_limit_on_threads_failed_calls_are_undone_and_a_shutdown_works() -> None:
    ended = run(LIMITED)

    assert ended.stdout == "shut down\n", ended.stderr


# Some builds, such as conda's, have no libpython. So the host is preloaded into Python's program, and runs instead of it.
HOST = """
#include <Python.h>

[[gnu::constructor]] static void host(int argc, char **argv)
{
    unsetenv("LD_PRELOAD");
    for (int script = 1; script < argc; script++) {
        Py_Initialize();
        if (PyRun_SimpleString(argv[script]) != 0 || Py_FinalizeEx() != 0)
            exit(1);
    }
    exit(0);
}
"""
IMPORTS_TWICE = """
import sys
for _ in range(2):
    try:
        import gossip
        gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0)).start().close()
        print("works")
    except ImportError as error:
        print(error)
    for name in [name for name in sys.modules if name.startswith("gossip")]:
        del sys.modules[name]
"""
# The log thread of the earlier interpreter wakes once a second, unless it has ended. It must not run Python again.
AWAITS_OLD_THREADS = """
import glob, os, time
def has_timeout(task):
    try:
        with open(f"{task}/syscall") as file:
            return file.read().split()[4:5] != ["0x0"]
    except OSError:
        return False
deadline = time.monotonic() + 30
while any(has_timeout(task) for task in glob.glob("/proc/self/task/*") if not task.endswith(f"/{os.getpid()}")):
    assert time.monotonic() < deadline, "a thread of the earlier interpreter keeps running"
    time.sleep(0.01)
"""


def test_only_the_first_interpreter_that_imports_the_package_can_use_it(tmp_path: Path) -> None:
    headers = sysconfig.get_path("include")
    if not shutil.which("cc") or not Path(headers, "Python.h").exists():
        pytest.skip("needs a C compiler and Python's headers")
    host = tmp_path / "host.so"
    flags = ["-std=gnu23", "-shared", "-fPIC", f"-I{headers}"]
    subprocess.run(["cc", *flags, "-xc", "-", "-o", host], input=HOST, text=True, check=True)

    ended = subprocess.run(
        [sys.executable, "pass", IMPORTS_TWICE, AWAITS_OLD_THREADS, IMPORTS_TWICE, IMPORTS_TWICE],
        env={**ENVIRONMENT, "PYTHONHOME": sys.base_prefix, "LD_PRELOAD": str(host)},
        capture_output=True, text=True, timeout=60, check=False,
    )  # fmt: skip

    lines = ended.stdout.splitlines()
    assert (ended.returncode, lines[:2], len(lines)) == (0, ["works"] * 2, 6), ended.stderr
    assert all("initialised again; keep the first interpreter" in line for line in lines[2:])
