"""The agent reads damaged requests, configurations and key files without an accident."""

import os
import random
import re
import signal
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import gossip
import pytest
from cli import DONE, USAGE, StartAgent, drain, fingerprint, run
from support import DEADLINE

from .effects import ring_of, start

pytestmark = pytest.mark.slow

HTTP = [
    b"GET /members.json?a=1&b=%20 HTTP/1.1\r\nHost: localhost:7946\r\nAccept: */*\r\n\r\n",
    b"\r\nHEAD http://[::1]:80/ HTTP/1.0\r\nAuthorization: Bearer x\r\n\r\n",
    b"POST /control/send HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n{}",
    b"POST /c HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\nTrailer: x\r\n\r\n",
    b"OPTIONS * HTTP/1.1\r\nHost: a.b\r\n\r\n",
]
CONFIG = [
    b'[node]\nname = "a"\nbind_addr = ["127.0.0.1"]\nbind_port = 0\nsniff_timeout = "5s"\n\n[agent]\nhttp = "local"\njson = true\n',
    b'[[pool]]\nid = 1\npreset = "wan"\nseeds = ["10.0.0.1:7946"]\nlabel = "x"\ncidrs_allowed = "10.0.0.0/8"\n'
    b"probe_interval = 0.5\ngossip_nodes = 3\n[[pool]]\nid = '2'\nmeta = 'x'\n",
    "\ufeff[node]\r\nname = “a”\r\n".encode("utf-16-le"),
]
KEY_FILES = [
    b"# ours\nAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=  # since May\n\n'AAAAAAAAAAAAAAAAAAAAAA=='\n# end",
    "\ufeffAAAAAAAAAAAAAAAAAAAAAA\r\n".encode("utf-16-le"),
    b"# \0\0\nAAAAAAAAAAAAAAAAAAAAAA",
    "#\0\nAAAAAAAAAAAAAAAAAAAAAA".encode("utf-16-le"),
    "# one\u2028\x1fAAAAAAAAAAAAAAAAAAAAAA\x85# two\u2029AQAAAAAAAAAAAAAAAAAAAA".encode(),
]


def damaged(samples: list[bytes]) -> Iterator[bytes]:
    """Each sample as it is, and with up to three changes."""
    rng = random.Random(1)
    for number in range(300):
        data = bytearray(samples[number % len(samples)])
        for _ in range(number % 4):
            at = rng.randrange(len(data))
            piece = rng.choice([b"", bytes([rng.randrange(256)]), rng.choice(samples)[at : at + 9]])
            data[at : at + rng.randrange(4)] = piece
        yield bytes(data)


def is_accepted(folder: Path, option: str, file: Path) -> bool:
    done = run(folder, "agent", "--check", option, str(file))
    if done.returncode != DONE:
        assert done.returncode == USAGE and re.fullmatch(r"gossip: .+\n", done.stderr), (file.read_bytes(), done)
    return done.returncode == DONE


def test_the_answer_to_a_request_is_one_that_http_knows_or_none(agent: StartAgent) -> None:
    a = agent("a")
    for data in damaged(HTTP):
        answer = b""
        with socket.socket(socket.AF_UNIX) as client, suppress(ConnectionError):
            client.settimeout(DEADLINE)
            client.connect(a.ready["control"])
            client.sendall(data)
            client.shutdown(socket.SHUT_WR)
            answer = drain(client).removeprefix(b"HTTP/1.1 100 Continue\r\n\r\n")
        assert not answer or re.match(rb"HTTP/1\.[01] (?!500)[1-5]\d\d ", answer), (data, answer)

    assert a.stop(signal.SIGINT) == DONE
    assert '"level":"error"' not in a.process.output() and a.process.log() == ""


def test_a_configuration_is_read_or_one_line_says_what_is_wrong(tmp_path: Path) -> None:
    file, results = tmp_path / "agent.toml", set()
    for data in dict.fromkeys(damaged(CONFIG)):
        file.write_bytes(data)
        results.add(is_accepted(tmp_path, "--config", file))

    assert results == {True, False}


def test_the_library_and_the_agent_read_the_same_keys(tmp_path: Path, node: gossip.Gossip) -> None:
    files: dict[int, Path] = {}
    for number, data in enumerate(dict.fromkeys(damaged(KEY_FILES))):
        (file := tmp_path / f"keys-{number}").write_bytes(data)
        file.chmod(0o600)
        if is_accepted(tmp_path, "--key-file", file):
            files[len(files)] = file
    assert files
    keyrings = {id: node.register_pool(gossip.PoolConfig.wan(id, key_file=file)).keyring for id, file in files.items()}

    def compare() -> None:
        with closing(start(tmp_path, *(f"--pool={id},preset=wan,key_file={file}" for id, file in files.items()))) as a:
            for id, keyring in keyrings.items():
                assert ring_of(a, id) == list(map(fingerprint, keyring.keys())), files[id].read_bytes()

    compare()
    # The library then writes the files.
    for keyring in keyrings.values():
        keyring.add(os.urandom(32))
    compare()
