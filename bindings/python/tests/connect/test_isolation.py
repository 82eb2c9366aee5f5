"""With the manual's `conftest.py`, no part of a test run reaches the real pool."""

import re
from pathlib import Path

import gossip
import pytest
from rig.pausing import without_pauses
from support import ROOT

from connect.hosts import Host
from connect.hosts import host as host

TESTS = """
import atexit, os, gossip, pytest
from unittest import mock

address, port = os.environ["GOSSIP_BIND"].split(":")
pool = gossip.connect("shop", bind_addr=address, bind_port=int(port))
pool.map["import"] = b""
atexit.register(pool.map.put, "exit", b"")

def write(request):
    pool.map[f"before {request.scope}"] = b""
    yield
    pool.map[f"after {request.scope}"] = b""

of_session = pytest.fixture(scope="session", autouse=True)(write)
of_module = pytest.fixture(scope="module", autouse=True)(write)

@mock.patch.dict(os.environ, clear=True)
def test_without_variables():
    assert not pool.map
    pool.map["test"] = b""
"""


def test_a_child_that_clears_its_environment_stays_isolated(host: Host) -> None:
    with gossip.testing.isolated():
        script = host.script("os.environ.clear(); print(pool.config.label)")
        assert (script.end(), without_pauses(script.output).strip()) == (0, gossip.connect("shop").config.label)


@pytest.mark.slow
def test_the_real_map_stays_empty(host: Host) -> None:
    page = (ROOT / "docs/integrations/python-testing.md").read_text()
    Path("conftest.py").write_text(re.findall(r"conftest\.py.*?```python\n(.*?)```", page, re.DOTALL)[0])
    Path("test_shop.py").write_text(TESTS)
    host.set(PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    with gossip.connect("shop") as pool:
        tests = host.start("-m", "pytest", "-q")
        assert (tests.end(), pool.map.copy()) == (0, {}) and "Traceback" not in tests.output
