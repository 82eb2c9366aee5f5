"""A port over sockets that another program has bound."""

import os
import socket
import subprocess
import sys
import textwrap

import gossip
import pytest
from support import DEADLINE, PACKAGE, bound, pool_config


def test_a_node_takes_over_bound_sockets() -> None:
    tcp, udp = bound()
    address = tcp.getsockname()

    with gossip.Gossip(gossip.Config(name="a"), sockets=[udp, tcp]) as node:
        assert node.address == address
        assert tcp.fileno() == udp.fileno() == -1
        with node.listen(0x0101) as listener:
            with gossip.dial(address, 0x0101, timeout=DEADLINE), listener.accept()[0]:
                pass

    with socket.create_server(address):
        pass


def test_a_restart_over_kept_sockets_loses_no_connection() -> None:
    tcp, udp = bound()
    address = tcp.getsockname()
    kept = [tcp.dup(), udp.dup()]

    with gossip.Gossip(gossip.Config(name="old"), sockets=[tcp, udp]) as old, old.listen(0x0101) as listener:
        early = gossip.dial(address, 0x0101, timeout=DEADLINE)
        taken = [listener.accept()[0]]
        old.stop_accepting()
        with pytest.raises(OSError, match="closed"):
            listener.accept()
        late = gossip.dial(address, 0x0101, timeout=DEADLINE)

    new = gossip.Gossip(gossip.Config(name="new"), sockets=kept)
    # Before the start, which accepts what has waited.
    with new.listen(0x0101) as listener, new:
        taken.append(listener.accept()[0])
        for client, server in zip((early, late), taken, strict=True):
            with client, server:
                client.sendall(b"x")
                assert server.recv(1) == b"x"


def test_sockets_that_make_no_port_stay_as_they_were() -> None:
    tcp, udp = bound()
    with tcp, udp:
        for wrong in ([tcp], [], [udp], [tcp, tcp, udp]):
            with pytest.raises(gossip.ConfigError) as refused:
                gossip.Gossip(gossip.Config(name="a"), sockets=wrong)
            assert refused.value.field == "sockets"
        with pytest.raises(TypeError):
            gossip.Gossip(gossip.Config(name="a"), sockets=[tcp, 3])  # type: ignore[list-item]

        assert tcp.getblocking() and os.get_blocking(tcp.fileno())
        with socket.create_connection(tcp.getsockname()), tcp.accept()[0]:
            pass


def test_a_refused_node_leaves_a_running_one_over_the_same_sockets_alone() -> None:
    tcp, udp = kept = bound()
    with tcp, udp, gossip.Gossip(gossip.Config(name="a"), sockets=[each.dup() for each in kept]) as node:
        node.start()
        with pytest.raises(gossip.ConfigError):
            gossip.Gossip(gossip.Config(name="b"), sockets=[tcp])

        assert not os.get_blocking(tcp.fileno())


ACTIVATED = """
    import os, sys
    os.environ["LISTEN_PID"] = str(os.getpid())
    import gossip
    node = gossip.Gossip(gossip.Config(name="a"), sockets=gossip.sockets_from_systemd() or None).start()
    assert not [name for name in os.environ if name.startswith("LISTEN_")], os.environ
    assert os.read(5, 100) == b"no socket" and os.get_inheritable(5)
    print(node.address[1])
    node.register_pool(gossip.PoolConfig.local(1))
    node.close()
"""


def test_systemd_passes_sockets() -> None:
    tcp, udp = bound()
    with tcp, udp:
        reader, writer = os.pipe()
        os.write(writer, b"no socket")
        os.close(writer)
        given = [os.dup(tcp.fileno()), os.dup(udp.fileno()), reader]

        def pass_on() -> None:
            high = [os.dup2(fd, number) for number, fd in enumerate([os.dup(fd) for fd in given], 100)]
            for number, fd in enumerate(high, 3):
                os.dup2(fd, number)

        ended = subprocess.run(
            [sys.executable, "-c", textwrap.dedent(ACTIVATED)],
            env={**os.environ, "PYTHONPATH": str(PACKAGE / "src"), "LISTEN_FDS": "3",
                 "LISTEN_FDNAMES": "gossip:gossip", "LISTEN_PIDFDID": "1"},
            preexec_fn=pass_on, close_fds=False, capture_output=True, text=True, timeout=60, check=False,
        )  # fmt: skip
        for fd in given:
            os.close(fd)

        assert ended.returncode == 0, ended.stderr
        assert int(ended.stdout) == tcp.getsockname()[1]


def test_what_systemd_did_not_pass_is_none(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("LISTEN_PID", "LISTEN_FDS"):
        monkeypatch.delenv(name, raising=False)
    assert gossip.sockets_from_systemd() == []
    # Those of another process; in a container the tests may be process 1.
    monkeypatch.setenv("LISTEN_PID", "0")
    monkeypatch.setenv("LISTEN_FDS", "1")
    assert gossip.sockets_from_systemd() == []
    for pid, count, field in ((str(os.getpid()), "one", "LISTEN_FDS"), ("-1", "1", "LISTEN_PID"),
                              (str(os.getpid()), "1000000", "LISTEN_FDS")):  # fmt: skip
        monkeypatch.setenv("LISTEN_PID", pid)
        monkeypatch.setenv("LISTEN_FDS", count)
        with pytest.raises(gossip.ConfigError) as refused:
            gossip.sockets_from_systemd()
        assert refused.value.field == field


def test_a_pool_runs_on_inherited_sockets() -> None:
    with (
        gossip.Gossip(gossip.Config(name="a"), sockets=bound()) as a,
        gossip.Gossip(gossip.Config(name="b"), sockets=bound()) as b,
    ):
        a.register_pool(pool_config())
        b.register_pool(pool_config()).join([a.address], timeout=DEADLINE)
        a.pool(1).wait_for(2, timeout=DEADLINE)
