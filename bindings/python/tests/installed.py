"""Checks an installed package: python -W error installed.py, in that environment."""

import importlib.metadata
import json
import re
import subprocess
import sys
import sysconfig
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import gossip

here = Path(gossip.__file__)
assert here.is_relative_to(sys.prefix), f"this is not the installed package: {here}"


def config(name: str) -> gossip.Config:
    """A node on loopback, with a free port."""
    return gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)


# Two nodes meet; one receives a message and a call from the other, and then sees it leave.
with gossip.Gossip(config("ada")) as ada:
    at_ada = ada.register_pool(gossip.PoolConfig.local(1))
    left, messages = at_ada.events(gossip.MemberLeft), at_ada.messages()
    at_ada.serve("shout", lambda request: request.data.upper())
    with gossip.Gossip(config("bob")) as bob:
        at_bob = bob.register_pool(gossip.PoolConfig.local(1))
        at_bob.join([ada.address], timeout=20)
        at_bob.broadcast(b"hello")
        assert messages.get(timeout=20).data == b"hello"
        assert at_bob.call("shout", b"hello", timeout=20)[1] == b"HELLO"
    assert not left.get(timeout=20).failed

found = importlib.metadata.distribution("gossip-memberlist")
assert found.version == gossip.__version__, found.version
assert not [need for need in found.requires or [] if "extra ==" not in need], found.requires
# The stable ABI doesn't cover free-threaded builds.
abi = f"cp{sys.version_info.major}{sys.version_info.minor}t" if sysconfig.get_config_var("Py_GIL_DISABLED") else "abi3"
stable_suffix = f".abi3-{sysconfig.get_config_var('MULTIARCH')}.so"
suffix = stable_suffix if abi == "abi3" else sysconfig.get_config_var("EXT_SUFFIX")
files = [str(file) for file in found.files or []]
for part in (
    "gossip/py.typed",
    "gossip/_core.pyi",
    f"gossip/_core{suffix}",
    "gossip/manual/languages/python.md",
    "gossip/manual/integrations/python-recipes.md",
):
    assert part in files, part
# The command is a part of the compiled module, so that the package has the core only once.
compiled = [str(file) for file in found.files or [] if file.read_binary().startswith(b"\x7fELF")]
# For musl, maturin adds a copy of libgcc.
assert [name for name in compiled if "libgcc" not in name] == [f"gossip/_core{suffix}"], compiled
pages = list((here.parent / "manual").rglob("*.md"))
assert len(pages) > 40, pages
for page in pages:
    text = re.sub(r"```.*?```|`[^`\n]*`", "", page.read_text(encoding="utf-8"), flags=re.DOTALL)
    for link in re.findall(r"\]\(([\w./-]+)[#)]", text):
        assert (page.parent / link).exists(), f"{page.name} links to {link}, which is not installed"
tags = [line for line in (found.read_text("WHEEL") or "").splitlines() if line.startswith("Tag: ")]
assert tags and all(f"-{abi}-" in tag for tag in tags), tags

command = Path(sys.executable).with_name("gossip")
subprocess.run([command, "demo", "--once", "--nodes", "2", "--json"], check=True, timeout=60, stdout=subprocess.DEVNULL)

# The dashboard's files are installed too.
options = ["--json", "--bind", "127.0.0.1:0", "--control", "off"]
with subprocess.Popen([command, "agent", *options], stdout=subprocess.PIPE) as agent:
    try:
        assert agent.stdout
        with closing(HTTPConnection(json.loads(agent.stdout.readline())["address"], timeout=20)) as connection:
            connection.request("GET", "/")
            assert b"<html" in connection.getresponse().read()
    finally:
        agent.kill()
print(f"installed: gossip {gossip.__version__} in Python {sys.version.split()[0]}, {', '.join(tags)}")
