#!/usr/bin/env python3
"""Tries inputs on the agent's parsers, guided by coverage, until one fails or libFuzzer's time is over.

fuzz_agent.py http|config|keys FOLDER [OPTION OF LIBFUZZER...]; the folder keeps the inputs. Needs atheris.
"""

import sys
import tempfile
from importlib import import_module
from pathlib import Path

# It has no types.
atheris = import_module("atheris")

with atheris.instrument_imports(include=["gossip", "gossip_agent", "hostile", "tomllib", "urllib"]):
    from hostile import targets


def main() -> None:
    """Begins with the samples."""
    name, kept, *options = sys.argv[1:]
    with tempfile.TemporaryDirectory() as folder:
        test, samples = targets(Path(folder))[name]
        Path(kept).mkdir(parents=True, exist_ok=True)
        for number, sample in enumerate(samples):
            (Path(kept) / f"sample-{number}").write_bytes(sample)
        atheris.Setup([sys.argv[0], kept, *options], test)
        atheris.Fuzz()


if __name__ == "__main__":
    main()
