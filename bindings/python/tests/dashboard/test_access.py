"""Who may read, and who may run commands."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from cli import AgentProcess, StartAgent
from rig import namespaces
from rig.commands import run

from .agents import OPEN, READ_TOKEN, TOKEN, basic, bearer, control
from .agents import shared as shared
from .wire import Answer, ask, get, request

TOKENS = {"GOSSIP_TOKEN": TOKEN, "GOSSIP_READ_TOKEN": READ_TOKEN}
WRONG = bearer(f"{TOKEN}x")


def members(address: tuple[str, int], *fields: str, host: str = "127.0.0.1:7946", peer: str = "") -> Answer:
    return ask(address, request("GET", "/members.json", *fields, host=host), peer)


def assert_only_a_wrong_token_is_called_wrong(address: tuple[str, int], host: str, peer: str = "") -> None:
    with_token, without = (members(address, *fields, host=host, peer=peer) for fields in ([WRONG], []))
    assert with_token.status == without.status != 200
    assert b"the token is wrong" in with_token.body and b"wrong" not in without.body


def test_who_may_read_by_default(agent: StartAgent) -> None:
    a = agent("a", **TOKENS)
    assert members(a.endpoint).status == 401
    for field in (WRONG, "Authorization: Basic !!!"):
        assert members(a.endpoint, field).status == 401
    for field in (bearer(TOKEN), basic(TOKEN), bearer(READ_TOKEN), basic(READ_TOKEN)):
        assert members(a.endpoint, field).status == 200
    assert_only_a_wrong_token_is_called_wrong(a.endpoint, "[::1]")


def test_which_names_a_local_reader_may_use(agent: StartAgent) -> None:
    a = agent("a", "--http", "local", **TOKENS)
    expected = {
        **dict.fromkeys(("127.0.0.1:7946", "[::1]:7946", "localhost:7946", "0.0.0.0:7946"), 200),
        # Sidecar proxies forward to loopback, with the pod's address as the host.
        **dict.fromkeys(("10.1.0.11:7946", "[fd00::11]:7946"), 403),
        **dict.fromkeys(("evil.example:7946", "localhost.evil.example", ""), 421),
    }
    assert {host: members(a.endpoint, host=host).status for host in expected} == expected
    assert_only_a_wrong_token_is_called_wrong(a.endpoint, "name")


@pytest.mark.slow
def test_who_may_read_from_and_at_other_addresses(tmp_path: Path) -> None:
    if lack := namespaces.lacks():
        pytest.skip(f"needs {lack}")
    remote, pod, pod6 = "203.0.113.5", "10.1.0.11", "fd00::11"

    def start(http: str) -> closing[AgentProcess]:
        options = ["--name", "a", "--set", "bind_addr=0.0.0.0,::", "--set", "bind_port=0", "--advertise", pod]
        return closing(AgentProcess(tmp_path, *options, "--http", http, "--allow-unencrypted", **TOKENS))

    def check() -> None:
        with namespaces.own_network():
            for address in (remote, pod):
                run("ip", "address", "add", address, "dev", "lo")
            run("ip", "address", "add", pod6, "dev", "lo", "nodad")
            with start("open") as a:
                assert members((pod, a.endpoint[1]), host="evil.example", peer=remote).status == 200
            with start("local") as a:
                port = a.endpoint[1]
                loopback = "127.0.0.1", port
                assert members(loopback, host="localhost:7946").status == 200
                assert members(loopback, peer=remote).status == 403
                assert members(loopback, bearer(TOKEN), peer=remote).status == 200
                assert_only_a_wrong_token_is_called_wrong(loopback, "[::1]", remote)
                assert b"through loopback" in members((remote, port), host=f"{remote}:7946", peer=remote).body
                # Sidecar proxies connect from loopback to the pod's address.
                assert members(loopback, host="localhost", peer="127.0.0.6").status == 200
                assert members((pod, port), host="localhost", peer="127.0.0.6").status == 403
                assert members((pod, port), bearer(READ_TOKEN), host=pod, peer="127.0.0.6").status == 200
                assert members(("::1", port), host="[::1]:7946").status == 200
                assert members((pod6, port), host="[::1]", peer="::1").status == 403

    # The thread keeps some of its namespaces.
    with ThreadPoolExecutor(1) as thread:
        thread.submit(check).result()


@pytest.mark.parametrize(
    ("variables", "refusals"),
    [
        ({}, {"": 403, bearer(""): 403}),
        # Browsers send Basic by themselves, whichever page asks.
        ({"GOSSIP_TOKEN": TOKEN}, {"": 401, bearer("wrong"): 401, basic(TOKEN): 401}),
        (TOKENS, {bearer(READ_TOKEN): 403, basic(READ_TOKEN): 401}),
        ({"GOSSIP_READ_TOKEN": READ_TOKEN}, {bearer(READ_TOKEN): 403}),
    ],
    ids=["no token", "token", "both", "read token"],
)
def test_who_may_command(agent: StartAgent, variables: dict[str, str], refusals: dict[str, int]) -> None:
    a = agent("a", *OPEN, **variables)

    def leave(address: tuple[str, int] | str, field: str = "") -> int:
        return ask(address, request("POST", "/control/leave", *filter(None, [field]), body=b"")).status

    assert {field: leave(a.endpoint, field) for field in refusals} == refusals
    assert get(a.endpoint, "/readyz").status == 200

    assert (leave(a.endpoint, bearer(TOKEN)) if "GOSSIP_TOKEN" in variables else leave(control(a))) == 200
    a.event("leaving")


@pytest.mark.parametrize(
    ("path", "fields", "code"),
    [
        ("/events", [], 200),
        ("/events", ["Sec-Fetch-Site: same-origin", "Sec-Fetch-Dest: empty"], 200),
        ("/events", ["Sec-Fetch-Site: none", "Sec-Fetch-Dest: document"], 200),
        ("/events", ["Origin: http://HOST"], 200),
        ("/events", ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: empty"], 403),
        ("/events", ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document"], 403),
        ("/events", ["Origin: http://other.example"], 403),
        ("/events", ["Origin: null"], 403),
        # A server of another user may be at another port.
        ("/members.json", ["Sec-Fetch-Site: same-site", "Sec-Fetch-Dest: image"], 403),
        # A link in a chat, and a frame.
        ("/", ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document"], 200),
        ("/", ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: iframe"], 403),
    ],
)
def test_pages_of_other_sites_hold_no_connections(
    shared: AgentProcess, path: str, fields: list[str], code: int
) -> None:
    fields = [field.replace("HOST", shared.address) for field in fields]
    assert get(shared.endpoint, path, *fields, method="HEAD").status == code
