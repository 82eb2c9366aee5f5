"""The agent uses the binding, never the other way round, and its modules form layers."""

import ast
import subprocess
import sys
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

from cli import environment
from support import PACKAGE

SOURCE = PACKAGE / "src"
LAYERS = ["status", "binding", "output", "config", "state", "dashboard", "daemon", "cli"]
MODULES = {
    ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__"): path
    for path in (SOURCE / "gossip_agent").rglob("*.py")
}


def imports(path: Path) -> Iterator[str]:
    """The modules and names that a file imports, also inside functions and through the parser's `_lazily`."""
    package = ".".join(path.relative_to(SOURCE).parent.parts)
    for node in ast.walk(ast.parse(path.read_text())):
        match node:
            case ast.Import():
                yield from (alias.name for alias in node.names)
            case ast.ImportFrom():
                module = resolve_name("." * node.level + (node.module or ""), package)
                yield from (module, *(f"{module}.{alias.name}" for alias in node.names))
            case ast.Call(func=ast.Name(id="_lazily"), args=[ast.Constant(value=str(name))]):
                yield resolve_name(name, package)


def test_modules_import_downward_and_without_cycles() -> None:
    graph = {name: set(imports(path)) & MODULES.keys() for name, path in MODULES.items()}
    assert "gossip_agent.daemon.agent" in graph["gossip_agent.cli.parser"]
    TopologicalSorter(graph).prepare()
    for name, used in graph.items():
        for other in used:
            assert LAYERS.index(other.split(".")[1]) <= LAYERS.index(name.split(".")[1]), f"{name} imports {other}"


def test_one_module_imports_private_names_of_the_binding() -> None:
    users = {
        name
        for name, path in MODULES.items()
        if any(used.startswith("gossip._") and used != "gossip.__version__" for used in imports(path))
    }
    assert users == {"gossip_agent.binding"}


def test_importing_the_binding_does_not_load_the_agent(tmp_path: Path) -> None:
    program = "import sys, gossip, gossip.aio, gossip.testing; sys.exit('gossip_agent' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], env=environment(tmp_path), check=False).returncode == 0
