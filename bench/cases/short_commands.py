"""The rows of the case `command` for commands that end at once, and for the idle agent."""

import resource
import subprocess
import venv
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import NamedTuple

from harness.builds import COMMAND
from harness.case import Options
from harness.programs import Missing, check_wanted
from harness.runs import TIMEOUT, Command, Figures, Server, gist
from harness.tables import Table
from harness.units import cost, duration
from map_peer import APP, PREFIX, TOPIC, VALUE

from .stores import Group, beside_redis, fill

KEY = f"{PREFIX}{0:07}"
COMMANDS = {"members": ["members"], "map --get": ["map", "--get", KEY], "call": ["call", TOPIC, "tea"]}
THROUGH_AGENT, WITH_APP = "through an agent", "with `--app`"
FIGURES = [f"`gossip {name}` {way}" for way in (THROUGH_AGENT, WITH_APP) for name in COMMANDS]
# It does the same as the script that pip installs.
SCRIPT = "import sys\nfrom gossip_command import main\nsys.exit(main())\n"


class Times(NamedTuple):
    """The seconds that one run of a command takes."""

    cpu: float
    real: float


def short_commands(table: Table, options: Options, peer: str, rounds: int) -> None:
    runs = options.count(9, 1)
    samples = beside_redis(partial(measure, runs, options.of(3, 0)), peer, rounds, file=COMMAND)
    for figure in FIGURES:
        table.add(f"{figure}: CPU time", cost("ms", 1e3), samples, figure, peer, settings="`get`")
    figure = "`gossip members` from a virtual environment: time beyond `python -c pass`"
    table.add(figure, duration("ms", 1e3), samples, "launcher")
    table.add("an idle `gossip agent`: resident memory", cost("MiB", 2**-20), samples, "resident")
    table.note(
        f"A short command counts from its start to its exit, without the agent, the worker or Redis's server. Each sample "
        f"is the median of {runs} runs. The pool has one worker and one agent, and its map has one entry."
    )


def measure(runs: int, idle: float, group: Group) -> Figures:
    return of_redis(group.server, runs, group.environment()) if group.server else of_gossip(group, runs, idle)


def of_redis(server: Server, runs: int, environment: Mapping[str, str]) -> Figures:
    """The same figure for each row."""
    check_wanted("redis", "redis-cli")
    client: Command = ["redis-cli", "-p", server.port]
    timed([*client, "set", KEY, VALUE.decode()], environment)
    return dict.fromkeys(FIGURES, median(timed([*client, "get", KEY], environment).cpu for _ in range(runs)))


def of_gossip(group: Group, runs: int, idle: float) -> Figures:
    assert group.build
    program, environment = group.build.file(COMMAND), group.environment()
    fill(group, 1)
    group.clients[0].ask("serve")
    with TemporaryDirectory() as folder, agent(program, control := Path(folder, "socket"), environment) as running:
        sleep(idle)
        figures = {"resident": running.resident()}
        ways: dict[str, Command] = {THROUGH_AGENT: ["--agent", control], WITH_APP: ["--app", APP]}
        for way, options in ways.items():
            for name, words in COMMANDS.items():
                times = [timed([program, *words, *options], environment) for _ in range(runs)]
                figures[f"`gossip {name}` {way}"] = median(each.cpu for each in times)
        figures["launcher"] = beyond_python(Path(folder), ["members", "--agent", control], runs, environment)
    return figures


@contextmanager
def agent(program: Path, control: Path, environment: Mapping[str, str]) -> Iterator[Server]:
    """An agent beside the workers, through which each of `COMMANDS` has succeeded."""
    words: Command = [program, "agent", "--app", APP, "--control", control]
    with (
        open(control.with_name("log"), "w+") as log,
        subprocess.Popen(words, stdout=log, stderr=log, text=True, env=environment) as process,
    ):
        deadline = monotonic() + TIMEOUT
        try:
            for command in COMMANDS.values():
                trial: Command = [program, *command, "--agent", control]
                while subprocess.run(trial, capture_output=True, env=environment, timeout=TIMEOUT).returncode != 0:
                    if process.poll() is not None or monotonic() > deadline:
                        raise Missing(f"the agent has not become ready: {gist(Path(log.name).read_text())}")
                    sleep(0.05)
            yield Server(process, {"addr": ""})
        finally:
            process.kill()


def beyond_python(folder: Path, words: Command, runs: int, environment: Mapping[str, str]) -> float:
    """How much longer a command takes through the Python package than an interpreter that does nothing."""
    venv.create(folder / "venv", symlinks=True)
    python, script = folder / "venv/bin/python", folder / "venv/bin/gossip"
    script.write_text(SCRIPT)
    return median(
        timed([python, script, *words], environment).real - timed([python, "-c", "pass"], environment).real
        for _ in range(runs)
    )


def timed(command: Command, environment: Mapping[str, str]) -> Times:
    """Runs a command that must succeed."""
    before, begun = resource.getrusage(resource.RUSAGE_CHILDREN), monotonic()
    # With a timeout, Python would poll for the exit. The case's own time limit ends a command that hangs.
    ended = subprocess.run(command, capture_output=True, text=True, env=environment)
    real, after = monotonic() - begun, resource.getrusage(resource.RUSAGE_CHILDREN)
    if ended.returncode != 0:
        raise Missing(f"exit status {ended.returncode}: {gist(ended.stderr)}")
    return Times(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, real)
