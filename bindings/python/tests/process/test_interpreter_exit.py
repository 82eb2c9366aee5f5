"""The end of the interpreter, while threads and objects of the program still use a node."""

import pytest

from process.test_signals_and_forks import run

pytestmark = pytest.mark.slow

BUSY = """
    import atexit, logging, threading

    def first(): END

    # Before the library registers its own end, so that it comes after that.
    atexit.register(first)

    import gossip
    from support import config, pool_config

    node = gossip.Gossip(config("a")).start()
    pool = node.register_pool(pool_config())
    lock, begun = threading.Lock(), threading.Event()

    class Sending(logging.Handler):
        def emit(self, record):
            pool.set_local_state(self.format(record).encode())

    log = logging.getLogger("program")
    log.addHandler(Sending())
    log.propagate = False

    def publish():
        with lock:
            pool.set_local_state(b"x")

    def work():
        while True:
            WORK
            begun.set()

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    begun.wait() if "events" not in "WORK" else None
"""


@pytest.mark.parametrize(
    ("work", "end"),
    [
        ("publish()", "thread.join()"),
        ("publish()", "lock.acquire()"),
        ("for event in pool.events(): pass", "thread.join()"),
        ("log.error('working')", "pass"),
    ],
)
def test_a_callback_of_atexit_may_wait_for_a_thread_that_uses_a_node(work: str, end: str) -> None:
    ended = run(BUSY.replace("WORK", work).replace("END", end))

    assert (ended.returncode, ended.stderr) == (0, "")


LAST = """
    import gossip
    from support import config, pool_config

    class Service:
        def __init__(self):
            self.node = gossip.Gossip(config("a")).start()
            self.pool = self.node.register_pool(pool_config())

        def __del__(self):
            CALL
            print("went on")

    service = Service()
"""


@pytest.mark.parametrize(
    "call",
    ["self.node.close()", "self.node.leave()", "self.pool.stats()", "self.pool.broadcast(b'')", "self.pool.members()",
     "self.pool.join(['no.such.host.invalid'])", "self.node.listen_tcp()"],
)  # fmt: skip
def test_a_finalizer_may_use_a_node_at_the_very_end(call: str) -> None:
    ended = run(LAST.replace("CALL", call))

    # What it raises, Python prints.
    assert ended.returncode == 0, ended.stderr
    assert "went on" in ended.stdout or "Error" in ended.stderr
