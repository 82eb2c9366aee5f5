"""A node without other members has the threads and the file descriptors that docs/reference/limits.md lists."""

import re
from pathlib import Path

import pytest
from lab import KEY, Lab
from rig.paths import ROOT
from rig.sandbox import Sandbox
from rig.waiting import eventually

PAGE = (ROOT / "docs/reference/limits.md").read_text(encoding="utf-8")


def listed(row: str) -> list[int]:
    """The numbers of the row that begins with these words."""
    [cell] = re.findall(rf"(?m)^\| {re.escape(row)}.*? \| (.*) \|$", PAGE)
    return [int(number) for number in re.findall(r"\b\d+\b", cell)]


WITH_KEY, WITHOUT_KEY = listed("`gossip_connect` without seeds")
[WITH_SEEDS] = listed("`gossip_connect` with seeds")
[FOR_A_FILE] = listed("either of these with a `map_file`")
[NETWORK_THREADS], [CALLBACK_THREADS] = listed("the network"), listed("callbacks")
SEEDS = {"GOSSIP_KEY": KEY, "GOSSIP_SEEDS": "{host}"}


@pytest.mark.parametrize(
    ("step", "variables", "descriptors"),
    [
        ("connect", {"GOSSIP_KEY": KEY}, WITH_KEY),
        ("connect", {}, WITHOUT_KEY),
        ("connect", SEEDS, WITH_SEEDS),
        ("connect", {"GOSSIP_KEY": KEY, "GOSSIP_MAP_FILE": "shop.map"}, WITH_KEY + FOR_A_FILE),
        ("connect", SEEDS | {"GOSSIP_MAP_FILE": "shop.map"}, WITH_SEEDS + FOR_A_FILE),
        ("new", {}, listed("a node that you create yourself")[0]),
        ("start", {}, listed("that node after `gossip_start`")[0]),
    ],
    ids=["key", "no key", "seeds", "file", "seeds and file", "new", "started"],
)
def test_an_idle_node(lab: Lab, sandbox: Sandbox, step: str, variables: dict[str, str], descriptors: int) -> None:
    [host] = lab.make(1)
    host.variables = {name: value.format(host=host.address) for name, value in variables.items()}
    node = host.spawn(str(sandbox.build(Path(__file__).with_name("lone_node.c"))), step)
    assert node.line() == "open"

    def count(folder: str) -> int:
        return len(list(Path(f"/proc/{node.pid}/{folder}").iterdir()))

    # The program itself has the three standard streams, and one thread.
    eventually(lambda: count("fd") - 3 == descriptors, f"the node has {descriptors} file descriptors")
    if step != "new":
        threads = NETWORK_THREADS + CALLBACK_THREADS
        eventually(lambda: count("task") - 1 == threads, f"the node has {threads} threads")
