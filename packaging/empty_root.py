#!/usr/bin/env python3
"""Runs the static command in a root that holds nothing else, as in the image: empty_root.py PROGRAM LIBRARY_FOLDER

It diagnoses a running C service from there, and then runs an agent. The service uses the libgossip.so of that folder.
It needs root, and has a network of its own.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from toolchain import ROOT, output

SERVICE = ROOT / "examples/c/connect_calls.c"
APP = ["--app", "example"]
# The user of the Containerfile.
USER = 65534
PATIENCE = 120


class Root:
    """A folder with only the program. The user can't write to it."""

    def __init__(self, folder: Path, program: Path) -> None:
        self.folder = folder
        (folder / "usr/bin").mkdir(parents=True)
        shutil.copy(program, folder / "usr/bin/gossip")
        for path in (folder, *folder.rglob("*")):
            path.chmod(0o755)

    def command(self, *words: str) -> list[str]:
        enter = [shutil.which("unshare") or "unshare", f"--root={self.folder}", f"--setuid={USER}", f"--setgid={USER}"]
        return [*enter, "/usr/bin/gossip", *words]

    def run(self, *words: str, **variables: str) -> str:
        """What the command prints; it must succeed."""
        done = subprocess.run(
            self.command(*words), env=variables, input="", capture_output=True, text=True, timeout=PATIENCE, check=False
        )
        assert done.returncode == 0, f"gossip {' '.join(words)}: status {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def members(self, *words: str, **variables: str) -> list[dict[str, str]]:
        lines = self.run("members", "--state", "alive", "--json", *words, **variables).splitlines()
        return [json.loads(line) for line in lines]


@contextmanager
def running(
    command: Sequence[str | Path], first_line: str, variables: dict[str, str], user: int | None = None
) -> Iterator[None]:
    """Runs a program until the end of the block. It must then exit with 0 on SIGTERM."""
    with subprocess.Popen(command, env=variables, user=user, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            line = process.stdout.readline()
            assert first_line in line, f"the first line of {command} is {line!r}"
            yield
            process.terminate()
            assert process.wait(PATIENCE) == 0, f"{command} has ended with {process.returncode}"
        finally:
            process.kill()


def compile_service(folder: Path, libraries: Path) -> Path:
    """The service, with a copy of the library that the user can read."""
    library = shutil.copy(libraries / "libgossip.so", folder)
    soname = output("objdump", "-p", library).partition("SONAME")[2].split()[0]
    (folder / soname).symlink_to("libgossip.so")
    output("cc", f"-I{ROOT}/include", SERVICE, library, f"-Wl,-rpath,{folder}", "-o", folder / "service")
    for path in (folder, *folder.iterdir()):
        path.chmod(0o755)
    return folder / "service"


def diagnose(root: Root, service: Path, **variables: str) -> None:
    """The command has the service's user and variables, as with `kubectl exec`."""
    with running([service, "serve"], "serving", variables | {"GOSSIP_NAME": "ada"}, USER):
        [ada] = [member for member in root.members(*APP, **variables) if member["name"].startswith("ada")]
        root.run("doctor", *APP, ada["endpoint"], **variables)
        assert "shout" in root.run("topics", *APP, **variables)
        assert root.run("call", *APP, "shout", "hello", **variables) == "HELLO"


def run_agent(root: Root) -> None:
    """The agent needs one more folder, for its control socket."""
    (root.folder / "run/gossip").mkdir(parents=True)
    (root.folder / "run").chmod(0o755)
    os.chown(root.folder / "run/gossip", USER, USER)
    with running(root.command("agent", "--name", "bob", "--bind", "127.0.0.1:7946", "--json"), '"ready"', {}):
        assert [member["name"] for member in root.members()] == ["bob"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("libraries", type=Path)
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    given = parser.parse_args()
    if not given.inside:
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv, "--inside"])
    output("ip", "link", "set", "lo", "up")
    with tempfile.TemporaryDirectory() as empty, tempfile.TemporaryDirectory() as other:
        root = Root(Path(empty), given.program)
        service = compile_service(Path(other), given.libraries)
        diagnose(root, service)
        diagnose(root, service, GOSSIP_KEY=root.run("keys", "generate").strip(), GOSSIP_SEEDS="127.0.0.1")
        run_agent(root)
    print("from an empty root, the static command diagnosed a C service with and without a key, and ran an agent")


if __name__ == "__main__":
    main()
