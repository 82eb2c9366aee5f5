"""Keeps the last result of each case in bench/results, so that one case can be measured again without the others."""

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from pathlib import Path

from .machine import Machine
from .programs import BENCH
from .tables import Row, Table
from .units import Unit

FOLDER = BENCH / "results"


@dataclass(frozen=True)
class Result:
    """A table, and where and for how long it was measured."""

    table: Table
    machine: Machine
    seconds: float


def save(result: Result, folder: Path = FOLDER) -> None:
    """Replaces the stored result of its case."""
    folder.mkdir(exist_ok=True)
    stored = asdict(result)
    del stored["table"]["changes"]
    (folder / f"{result.table.case}.json").write_text(json.dumps(stored, ensure_ascii=False) + "\n")


def load(cases: Iterable[str], folder: Path = FOLDER) -> list[Result]:
    """The results of those of these cases that have one."""
    results = []
    for case in cases:
        file = folder / f"{case}.json"
        if not file.exists():
            continue
        stored = json.loads(file.read_text())
        rows = [Row(**row | {"unit": Unit(**row["unit"])}) for row in stored["table"]["rows"]]
        table = Table(**stored["table"] | {"rows": rows})
        results.append(Result(table, Machine(**stored["machine"]), stored["seconds"]))
    return results
