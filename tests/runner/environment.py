"""Keeps the settings of a user's profile from changing the results of the tests."""

import re
from collections.abc import Mapping

# These change what Python, pytest, Rust's test harness and `cd` do or print.
_TOOLS = r"PYTHON(?!HOME$|USERBASE$|UNBUFFERED$|DONTWRITEBYTECODE$).+|PYTEST_.+|RUST_TEST_NOCAPTURE|CDPATH"
_TERMINAL = r"(NO|FORCE)_COLOR|CLICOLOR_FORCE|PY_COLORS|CARGO_TERM_COLOR|TTY_(COMPATIBLE|INTERACTIVE)|COLUMNS|LINES"
# If the tests run in a service, their agents must not report to systemd in its name.
_SYSTEMD = r"NOTIFY_SOCKET|WATCHDOG_.+|LISTEN_.+|(RUNTIME|CREDENTIALS)_DIRECTORY"
# The settings of the user's own agent, but not those of the tests and the build.
_AGENT = r"GOSSIP_(?!SIM_|TEST_|(SEED|ALL_RELEASES|CROWD|SOAK_CYCLES|UNWINDER)$).+"
_REMOVED = re.compile(f"{_TOOLS}|{_TERMINAL}|{_SYSTEMD}|{_AGENT}|LANGUAGE")

_LOOPBACK = "localhost,127.0.0.1"


def for_tests(user: Mapping[str, str]) -> dict[str, str]:
    """The user's variables, adapted for a job. The settings for downloads stay, because some jobs download tools."""
    kept = {name: value for name, value in user.items() if not _REMOVED.fullmatch(name)}
    # Tests read the messages of compilers and binutils, and Python's output as UTF-8, which it also writes with C.
    if kept.get("LC_ALL") != "C":
        kept["LC_ALL"] = "C.UTF-8"
    # HTTP clients would ask the proxy even for the tests' own servers.
    direct = user.get("no_proxy") or user.get("NO_PROXY")
    if direct != "*":
        kept["no_proxy"] = kept["NO_PROXY"] = f"{direct},{_LOOPBACK}" if direct else _LOOPBACK
    return kept
