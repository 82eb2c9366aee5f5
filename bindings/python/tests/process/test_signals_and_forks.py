"""Signals, the interpreter's end, forks and forgotten nodes: mostly in processes of their own."""

import ctypes
import gc
import os
import pickle
import signal
import socket
import subprocess
import sys
import textwrap
import threading
from contextlib import suppress

import gossip
import pytest
from conftest import MakeNode
from support import DEADLINE, PYTHONPATH, config, eventually, pool_config

ENVIRONMENT = {**os.environ, "PYTHONPATH": PYTHONPATH, "PYTHONFAULTHANDLER": "1"}


def run(script: str, *options: str) -> subprocess.CompletedProcess[str]:
    """Runs a script to its end, which must come."""
    return subprocess.run(
        [sys.executable, *options, "-c", textwrap.dedent(script)],
        capture_output=True, text=True, timeout=60, env=ENVIRONMENT, check=False,
    )  # fmt: skip


OTHER = """
    import gossip
    from support import config, pool_config

    node = gossip.Gossip(config("b")).start()
    node.register_pool(pool_config())
    print(node.address[1], flush=True)
    input()
"""
INTERRUPTED = """
    import os, signal, socket, subprocess, sys, threading, time
    import gossip
    from support import config, pool_config

    silent = socket.create_server(("127.0.0.1", 0))     # accepts, and never answers
    node = gossip.Gossip(config("a")).start()
    # News take long to be told, and the only member does not confirm them: its process is stopped.
    pool = node.register_pool(pool_config(gossip_interval=5.0, retransmit_mult=20, probe_interval=60.0))
    other = None
    if "leave" in "CALL" or "update_node" in "CALL":
        other = subprocess.Popen([sys.executable, "-c", OTHER], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        pool.join([("127.0.0.1", int(other.stdout.readline()))], timeout=20)
        other.send_signal(signal.SIGSTOP)
        os.waitpid(other.pid, os.WUNTRACED)
    listener, packets = node.listen(0x0101), node.packets()
    main = threading.main_thread().ident
    sent = []

    def interrupt():
        # Not before the main thread sits in the library.
        pause = threading.Event()
        while "/gossip/" not in sys._current_frames()[main].f_code.co_filename:
            pause.wait(0.005)
        pause.wait(0.1)
        sent.append(time.monotonic())
        os.kill(os.getpid(), signal.SIGINT)

    threading.Thread(target=interrupt).start()
    try:
        CALL
    except KeyboardInterrupt:
        print(f"{time.monotonic() - sent[0]:.3f}")
    if other:
        other.kill()
        other.communicate()
    node.close()
    silent.close()
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "call",
    [
        "pool.join([silent.getsockname()], timeout=30)",
        "pool.ping(silent.getsockname(), timeout=30)",
        "listener.accept()",
        "next(iter(listener))",
        "packets.get(timeout=30)",
        "packets.recvfrom()",
        "packets.recv_many(timeout=30)",
        "pool.messages().get()",
        "next(iter(node.events(gossip.Message)))",
        "pool.wait_for(2)",
        "pool.send(silent.getsockname(), b'x' * (15 << 20), reliable=True, timeout=30)",
        "pool.update_node(b'x', timeout=30)",
        "node.leave(timeout=30)",
        "pool.leave(timeout=30)",
    ],
)
def test_ctrl_c_ends_a_wait(call: str) -> None:
    ended = run(INTERRUPTED.replace("CALL", call).replace("OTHER", repr(textwrap.dedent(OTHER))))

    assert ended.returncode == 0, ended.stderr
    # The limit is 0.2 s; a busy machine may take longer, a wait that is not interrupted 30 s.
    assert float(ended.stdout) < 5
    print(call, ended.stdout.strip())


def test_what_a_signal_handler_raises_comes_out(node: gossip.Gossip) -> None:
    class Enough(Exception):
        pass

    def enough(*_: object) -> None:
        raise Enough

    pool = node.register_pool(pool_config())
    before = signal.signal(signal.SIGALRM, enough)
    try:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            with pytest.raises(Enough):
                pool.join([silent.getsockname()], timeout=30)
    finally:
        signal.signal(signal.SIGALRM, before)


def test_ctrl_c_in_a_with_block_still_leaves_and_closes(make_node: MakeNode) -> None:
    other = make_node("other").register_pool(pool_config())

    node = gossip.Gossip(config("a"))
    with pytest.raises(KeyboardInterrupt), node:
        node.register_pool(pool_config()).join([other._node.address], timeout=DEADLINE)
        eventually(lambda: len(other) == 2)
        raise KeyboardInterrupt

    assert node.closed
    eventually(lambda: len(other) == 1)


BUSY_EXIT = """
    import gossip, logging, threading, time
    from support import config, pool_config

    logging.getLogger("gossip").addHandler(logging.Handler())
    logging.getLogger("gossip").setLevel(5)
    logging.Handler.emit = lambda self, record: None

    class Lingering:
        # Stretches the interpreter's end.
        def __del__(self):
            time.sleep(0.05)

    lingering = Lingering()

    class Slow(gossip.Delegate):
        def notify_msg(self, message):
            time.sleep(0.001)

        def notify_ping_complete(self, member, rtt, payload):
            self.pool.members()

        def notify_alive(self, member):
            time.sleep(0.001)

    nodes = [gossip.Gossip(config(name)).start() for name in "ab"]
    delegates = [Slow(), Slow()]
    pools = [node.register_pool(pool_config(), delegate) for node, delegate in zip(nodes, delegates)]
    for pool, delegate in zip(pools, delegates):
        delegate.pool = pool
    pools[1].join([nodes[0].address], timeout=20)
    listener, packets = nodes[0].listen_tcp(), nodes[0].packets()
    events, messages = nodes[0].events(), pools[0].messages()
    for wait in (listener.accept, packets.get, lambda: list(events), messages.get):
        threading.Thread(target=wait, daemon=True).start()
    threading.Thread(
        target=pools[0].ping, args=[("127.0.0.1", 9)], kwargs={"timeout": 30}, daemon=True
    ).start()
    for number in range(50):
        pools[0].broadcast(b"%d" % number)
    print("done")
"""


@pytest.mark.slow
@pytest.mark.parametrize("attempt", range(int(os.environ.get("GOSSIP_EXITS", "8"))))
def test_the_interpreter_ends_with_open_busy_nodes(attempt: int) -> None:
    ended = run(BUSY_EXIT)

    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "done\n", "")


def test_a_node_that_is_open_at_the_end_says_goodbye(make_node: MakeNode) -> None:
    other = make_node("other").register_pool(pool_config(probe_interval=30.0))

    host, port = other._node.address
    ended = run(f"""
        import gossip
        from support import config, pool_config
        pool = gossip.Gossip(config("brief")).start().register_pool(pool_config())
        pool.join(["{host}:{port}"], timeout=20)
    """)

    assert ended.returncode == 0, ended.stderr
    eventually(lambda: len(other) == 1)
    assert other.stats().members_left == 1


def test_a_forgotten_node_warns_and_is_closed() -> None:
    node = gossip.Gossip(config("forgotten")).start()
    address = node.address

    with pytest.warns(ResourceWarning, match="forgotten"):
        del node
        gc.collect()

    with pytest.raises(ConnectionRefusedError):
        gossip.dial(address, timeout=DEADLINE)


def test_a_delegate_that_knows_its_pool_keeps_no_node_alive() -> None:
    class Knowing(gossip.Delegate):
        pool: gossip.Pool

        def notify_join(self, member: gossip.Member) -> None:
            self.seen = member

        def notify_alive(self, member: gossip.Member) -> None:
            self.asked = member

    before = set(threading.enumerate())
    node = gossip.Gossip(config("forgotten")).start()
    delegate = Knowing()
    delegate.pool = node.register_pool(pool_config(), delegate)
    events = node.events()
    threads = [thread for thread in threading.enumerate() if thread.name.endswith("-1") and thread not in before]
    assert len(threads) == 2
    eventually(lambda: hasattr(delegate, "seen"))  # noqa: F821 (it is deleted below)

    with pytest.warns(ResourceWarning, match="forgotten") as warned:
        del node, delegate
        # The thread may be in a hook just now.
        eventually(lambda: gc.collect() >= 0 and len(warned))

    eventually(lambda: not any(thread.is_alive() for thread in threads))
    eventually(lambda: events.ended)


def test_a_failed_bind_leaves_nothing_behind(node: gossip.Gossip) -> None:
    with pytest.raises(OSError):
        gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=node.address[1]))

    gc.collect()


FORKED = """
    import os, sys, traceback
    import gossip
    from support import config, pool_config

    def sockets():
        links = [f"/proc/self/fd/{fd}" for fd in os.listdir("/proc/self/fd")]
        return {target for target in map(os.readlink, filter(os.path.lexists, links)) if target.startswith("socket:")}

    before = sockets()
    node = gossip.Gossip(config("a")).start()
    port = sockets() - before
    assert len(port) >= 2
    pool = node.register_pool(pool_config(), type("D", (gossip.Delegate,), {"notify_join": print})())
    listener, packets, events = node.listen(0x0101), node.packets(), node.events()
    calls = [
        node.start, node.leave, node.packets, node.stats, pool.members, pool.leave, pool.stats,
        listener.accept, packets.get, lambda: node.listen(1), lambda: len(pool),
        node.metrics, node.events, node.listener_stats, node.log_stats, node.listen_tcp,
        lambda: node.listen_prefix(b"SSH-"), pool.events, pool.messages, pool.metrics,
        lambda: pool.wait_for(9), lambda: pool.ping(node.address), lambda: pool.update_node(b""),
        lambda: pool.set_local_state(b""), lambda: pool.accept_label("x"), pool.keyring.keys,
        lambda: pool.send("127.0.0.1:1", b"x"), lambda: pool.local_node, listener.stats,
        events.get, events.drain, events.fileno, events.stats, lambda: list(events),
        lambda: node.udp_recv_buffer, lambda: node.address, lambda: pool.health_score,
        lambda: node.register_pool(pool_config(2)), lambda: pool.broadcast(b"x"),
        lambda: pool.join(["127.0.0.1:1"]), lambda: packets.sendto(b"x", node.address),
    ]
    child = os.fork()
    if child == 0:
        try:
            assert not port & sockets()
            for number, call in enumerate(calls):
                try:
                    call()
                except gossip.ForkedError:
                    continue
                sys.exit(f"call {number} went through")
            assert node.state == "forked"
            events.close()
            node.close()
            listener.close()
            with gossip.Gossip(config("child")) as own:
                own.register_pool(pool_config())
                assert own.address != (0, 0)
            del node, pool, listener, packets, events, calls
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        sys.exit(0)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 0
    with gossip.dial(node.address, 0x0101, timeout=10):
        listener.accept()[0].close()
    listener.close()
    packets.close()
    assert [member.name for member in pool] == ["a"]
    node.close()
    print("parent unharmed")
"""


def test_after_a_fork_the_child_is_told_and_the_parent_unharmed() -> None:
    ended = run(FORKED)

    assert ended.returncode == 0, ended.stderr + ended.stdout
    assert ended.stdout.endswith("parent unharmed\n")


def test_a_node_can_be_closed_from_another_thread_while_one_waits(make_node: MakeNode) -> None:
    node = make_node("a")
    pool = node.register_pool(pool_config())
    ended: list[BaseException] = []

    def join() -> None:
        try:
            pool.join([silent.getsockname()], timeout=60)
        except gossip.GossipError as error:
            ended.append(error)

    with socket.create_server(("127.0.0.1", 0)) as silent:
        thread = threading.Thread(target=join, daemon=True)
        thread.start()
        connection, _ = silent.accept()  # the join is under way
        node.close()
        thread.join(DEADLINE)
        connection.close()

    assert not thread.is_alive()
    assert isinstance(ended[0], gossip.ClosedError | gossip.JoinError)


def test_descriptors_and_threads_are_given_back() -> None:
    def open_and_close() -> None:
        with gossip.Gossip(config("a")) as node:
            node.register_pool(pool_config(), type("D", (gossip.Delegate,), {"notify_join": print})())
            with node.listen(1), node.listen_tcp(), node.packets():
                pass
        gc.collect()

    def used() -> tuple[int, int]:
        return len(os.listdir("/proc/self/fd")), len(os.listdir("/proc/self/task"))

    open_and_close()
    before = used()
    for _ in range(10):
        open_and_close()

    eventually(
        lambda: all(now <= then for now, then in zip(used(), before, strict=True)), f"{used()} is {before} again"
    )


def test_probing_goes_on_while_python_stands_still(make_node: MakeNode) -> None:
    class Watching(gossip.Delegate):
        def notify_ping_complete(self, member: gossip.Member, rtt: float, payload: bytes) -> None:
            pass

    a = make_node("a").register_pool(pool_config(suspicion_mult=30), Watching())
    b = make_node("b").register_pool(pool_config(suspicion_mult=30), Watching())
    b.join([a._node.address], timeout=DEADLINE)
    a.wait_for(2, timeout=DEADLINE)
    before = a.stats(), b.stats()

    # Unlike CDLL, PyDLL holds the GIL during the call.
    ctypes.PyDLL(None).sleep(3)
    after = a.stats(), b.stats()

    for earlier, later in zip(before, after, strict=True):
        assert later.probes - later.probes_failed > earlier.probes - earlier.probes_failed + 2
    assert len(a) == len(b) == 2


def test_a_defect_of_the_library_is_an_ordinary_exception() -> None:
    with pytest.raises(gossip.InternalError, match="on purpose"):
        gossip._core.panic()
    assert issubclass(gossip.InternalError, Exception)


def test_an_open_listener_that_is_forgotten_warns(node: gossip.Gossip) -> None:
    for open_one in (lambda: node.listen(0x0101), node.packets):
        with pytest.warns(ResourceWarning, match="unclosed"):
            open_one()
            gc.collect()
    with node.listen(0x0101), node.packets():
        pass


def test_a_node_cannot_be_pickled(node: gossip.Gossip) -> None:
    with pytest.raises(TypeError, match="pickle"):
        pickle.dumps(node)


def test_a_shutdown_that_was_cut_short_is_finished_by_the_next(monkeypatch: pytest.MonkeyPatch) -> None:
    node = gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)).start()
    address = node.address

    class CutShort:
        """The core of the node, of which the first call to end it is interrupted."""

        def __init__(self, core: object) -> None:
            self._core = core
            self.calls = 0

        def __getattr__(self, name: str) -> object:
            return getattr(self._core, name)

        def shutdown(self, timeout: float | None) -> None:
            self.calls += 1
            if self.calls == 1:
                raise KeyboardInterrupt
            self._core.shutdown(timeout)  # type: ignore[attr-defined]

    core = CutShort(node._core)
    monkeypatch.setattr(node, "_core", core)
    with pytest.raises(KeyboardInterrupt):
        node.shutdown()

    node.shutdown()
    node.shutdown()

    assert core.calls == 2
    with socket.create_server(address):
        pass


@pytest.mark.slow
def test_a_node_ends_in_silence_amid_a_large_state(make_node: MakeNode, capfd: pytest.CaptureFixture[str]) -> None:
    state = bytes(range(256)) * (32 << 10)
    for milliseconds in range(16):
        nodes = [make_node(name) for name in "ab"]
        pools = [node.register_pool(pool_config()) for node in nodes]
        for pool in pools:
            pool.set_local_state(state)
        with suppress(TimeoutError, gossip.GossipError):
            pools[0].join([nodes[1].address], timeout=0.001 * milliseconds)
        for node in nodes:
            node.close()
    assert "panicked" not in capfd.readouterr().err


def test_the_end_of_a_block_waits_for_a_hook_that_has_closed_the_node(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip._node.HOOKS_END", DEADLINE)
    closed, saved = threading.Event(), threading.Event()

    class Closing(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            node.shutdown(timeout=DEADLINE)
            closed.set()

        def notify_shutdown(self) -> None:
            # A slow hook.
            saved.wait(0.05)
            saved.set()

    with gossip.Gossip(config("a")) as node:
        node.register_pool(pool_config(), Closing())
        assert closed.wait(DEADLINE)

    assert saved.is_set()


def test_the_end_of_a_block_waits_for_a_hook_that_has_shut_down_its_pool(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip._node.HOOKS_END", DEADLINE)
    closed, saved = threading.Event(), threading.Event()

    class Closing(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            node.pool(1).shutdown(timeout=DEADLINE)
            closed.set()

        def notify_shutdown(self) -> None:
            # A slow hook.
            saved.wait(0.2)
            saved.set()

    node = gossip.Gossip(config("a"))
    node.register_pool(pool_config(), Closing())
    with node:
        assert closed.wait(DEADLINE)

    assert saved.is_set()


def test_hooks_that_shut_down_together_do_not_wait_for_each_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip._node.HOOKS_END", DEADLINE)
    together, ended = threading.Barrier(2), threading.Semaphore(0)

    class Closing(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            together.wait(DEADLINE)
            node.shutdown(timeout=DEADLINE)

        def notify_shutdown(self) -> None:
            ended.release()

    node = gossip.Gossip(config("a"))
    for id in (1, 2):
        node.register_pool(pool_config(id), Closing())
    node.start()

    assert all(ended.acquire(timeout=DEADLINE / 4) for _ in range(2))


def test_a_handler_of_dict_config_can_create_a_node() -> None:
    result = run("""
        import logging.config, sys, threading, traceback
        import gossip
        from support import config, eventually

        first = gossip.Gossip(config("a"))
        (log_thread,) = (thread for thread in threading.enumerate() if thread.name == "gossip-log")

        def waits_for_logging():
            stack = traceback.extract_stack(sys._current_frames()[log_thread.ident])
            return any(frame.name == "getLogger" for frame in stack)

        def handler():
            # `dictConfig` holds the lock of `logging` meanwhile.
            eventually(waits_for_logging)
            gossip.Gossip(config("b")).shutdown()
            return logging.NullHandler()

        logging.config.dictConfig({"version": 1, "handlers": {"cluster": {"()": handler}}})
    """)

    assert result.returncode == 0, result.stderr


def test_a_child_closes_a_socket_that_another_thread_was_closing_at_the_fork() -> None:
    result = run("""
        import os, signal, socket, sys, threading
        from gossip._port.watched_socket import WatchedSocket
        from support import DEADLINE

        watched = WatchedSocket(socket.socket().detach())
        closing = threading.Thread(target=watched._lock.acquire)
        closing.start()
        closing.join()
        if (child := os.fork()) == 0:
            signal.alarm(int(DEADLINE))
            watched.close()
            os._exit(watched.fileno() + 1)
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    """)

    assert result.returncode == 0, result.stderr
