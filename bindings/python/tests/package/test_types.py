"""What editors, type checkers and frameworks read of the package."""

import inspect
import subprocess
import sys
import typing
from collections.abc import Iterator
from pathlib import Path
from types import FunctionType, ModuleType

import gossip
import pytest
from gossip import aio, errors, testing
from process.test_signals_and_forks import ENVIRONMENT
from support import need

PROGRAM = """
from typing import assert_type

import gossip
from gossip import MemberJoined, MemberLeft, MemberUpdated, Message, Overflow, Subscription, aio

def pulled(source: gossip.Pool | gossip.Gossip) -> None:
    assert_type(source.events(MemberLeft).get().failed, bool)
    assert_type(source.events(MemberLeft, MemberJoined).get(), MemberLeft | MemberJoined)
    assert_type(source.events(MemberLeft, MemberJoined, MemberUpdated).get().member.name, str)
    assert_type(source.events(Message), Subscription[Message | Overflow])
    assert_type(source.events(Message, MemberLeft), Subscription[gossip.Event])
    assert_type(source.events(), Subscription[gossip.Event])

async def awaited(source: aio.Pool | aio.Gossip) -> None:
    assert_type((await source.events(MemberLeft).get()).failed, bool)
    assert_type(source.events(), aio.Subscription[gossip.Event])

def every(events: Subscription[gossip.Event]) -> None: ...

def submodules(pool: gossip.aio.Pool, sim: gossip.testing.Simulation) -> None:
    every(pool.sync.events(MemberLeft))
"""


def test_a_subscription_has_the_type_of_its_events(tmp_path: Path) -> None:
    need("mypy")
    program = tmp_path / "program.py"
    program.write_text(PROGRAM)
    source = Path(gossip.__file__).parent.parent

    checked = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "--cache-dir", str(source.parent / ".mypy_cache"), str(program)],
        capture_output=True, text=True, check=False, cwd=tmp_path, env={"MYPYPATH": str(source)},
    )  # fmt: skip

    assert checked.returncode == 0, checked.stdout + checked.stderr


def functions(module: ModuleType) -> Iterator[tuple[str, FunctionType]]:
    """Every public function of a module, and every public method of its classes, those of properties too."""
    for name in module.__all__:
        found = getattr(module, name)
        if isinstance(found, FunctionType):
            yield name, found
        if not inspect.isclass(found) or not found.__module__.startswith("gossip"):
            continue
        yield f"{name}.__init__", found.__init__  # type: ignore[misc]
        for member in dir(found):
            value = inspect.getattr_static(found, member)
            value = value.fget if isinstance(value, property) else getattr(value, "__func__", value)
            if not member.startswith("_") and isinstance(value, FunctionType) and "gossip" in value.__module__:
                yield f"{name}.{member}", value


@pytest.mark.parametrize("module", [gossip, aio, errors, testing], ids=lambda module: module.__name__)
def test_type_hints_can_be_read(module: ModuleType) -> None:
    unread = {}
    for name, function in functions(module):
        try:
            typing.get_type_hints(function)
        except Exception as error:
            unread[name] = repr(error)

    assert len(list(functions(module))) > 10
    assert not unread


def test_type_hints_of_fields_can_be_read() -> None:
    classes = [found for name in gossip.__all__ if inspect.isclass(found := getattr(gossip, name))]

    annotated = [found for found in classes if inspect.get_annotations(found)]

    assert gossip.Member in annotated
    assert all(map(typing.get_type_hints, annotated))


def test_submodules_are_there_after_the_import() -> None:
    code = "import gossip; print(gossip.testing.Simulation, gossip.aio.Pool, 'aio' in dir(gossip))"

    told = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, env=ENVIRONMENT)

    assert told.stdout.endswith(" True\n")


def test_all_errors_are_announced() -> None:
    found = {
        name for name, value in vars(errors).items() if inspect.isclass(value) and value.__module__ == errors.__name__
    }

    assert found == set(errors.__all__)
    assert found <= set(gossip.__all__)
