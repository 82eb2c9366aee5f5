"""The manual page, generated from the argument parser."""

import argparse
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator

from gossip import __version__

from ..config.settings import ENVIRONMENT
from ..status import DONE, STATUSES
from .completion import subcommands

__all__ = ["page", "run"]

FILES = {
    "/run/gossip, $XDG_RUNTIME_DIR/gossip": "control sockets of running agents",
    "agent.toml": "the configuration, if --config or GOSSIP_CONFIG names it",
}


def run(arguments: argparse.Namespace) -> int:
    """`gossip man`"""
    if sys.stdout.isatty() and (man := shutil.which("man")):
        # In a pager, Ctrl-C only cancels a search. If this process ended, the pager would lose the terminal.
        interrupts: list[int] = []
        before = signal.signal(signal.SIGINT, lambda number, _: interrupts.append(number))
        try:
            done = subprocess.run([man, "-l", "-"], input=page(arguments.parser).encode(), check=False)
        finally:
            signal.signal(signal.SIGINT, before)
        if done.returncode == 0:
            return DONE
        if interrupts:
            raise KeyboardInterrupt
    print(page(arguments.parser), end="")
    return DONE


def page(parser: argparse.ArgumentParser) -> str:
    """The page as troff source."""
    return "\n".join(_lines(parser)) + "\n"


def _lines(parser: argparse.ArgumentParser) -> Iterator[str]:
    yield f'.TH GOSSIP 1 "" "gossip {__version__}" "User Commands"'
    yield from (".SH NAME", r"gossip \- run a gossip node, or inspect and control a running one")
    yield from (".SH SYNOPSIS", r".B gossip", r".I COMMAND", "[options]")
    yield from (".SH DESCRIPTION", _text((parser.description or "").strip()))
    yield ".SH COMMANDS"
    for name, (_, command) in subcommands(parser).items():
        yield from _command(f"gossip {name}", command)
    yield ".SH ENVIRONMENT"
    for variable, about in {**ENVIRONMENT, "GOSSIP_AGENT": "the agent that commands talk to"}.items():
        yield from _entry(variable, about)
    yield ".SH FILES"
    for file, about in FILES.items():
        yield from _entry(file, about)
    yield ".SH EXIT STATUS"
    for line in STATUSES.splitlines()[1:]:
        status, about = line.split(maxsplit=1)
        yield from _entry(status, about)


def _command(name: str, command: argparse.ArgumentParser) -> Iterator[str]:
    places = [_place(action) for action in command._actions if not action.option_strings]
    yield f".SS {_text(' '.join([name, *places]))}"
    yield ".nf"
    yield from map(_text, (command.description or "").splitlines())
    yield ".fi"
    for action in command._actions:
        if action.option_strings and action.dest != "help":
            value = "" if action.nargs == 0 else f" {_place(action)}"
            yield from _entry(f"{', '.join(action.option_strings)}{value}", action.help or "")
    for below, (_, parser) in subcommands(command).items():
        yield from _command(f"{name} {below}", parser)


def _place(action: argparse.Action) -> str:
    if action.metavar is None and action.choices is not None:
        name = "|".join(map(str, action.choices))
    else:
        name = str(action.metavar or action.dest.upper())
    return {"?": f"[{name}]", "+": f"{name}..."}.get(str(action.nargs), name)


def _entry(name: str, about: str) -> Iterator[str]:
    yield from (".TP", f".B {_text(name)}", _text(about))


def _text(text: str) -> str:
    """Escapes text for troff."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga").replace("%%", "%")
    return f"\\&{text}" if text.startswith(".") else text
