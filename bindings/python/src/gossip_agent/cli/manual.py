"""The manual page, generated from the argument parser."""

import argparse
import re
import shutil
import signal
import subprocess
import sys
import textwrap
from collections.abc import Iterator

from gossip import __version__

from ..config.settings import ENVIRONMENT
from ..status import DONE, STATUSES
from .completion import subcommands

__all__ = ["page", "plain_page", "run"]

FILES = {
    "/run/gossip, $XDG_RUNTIME_DIR/gossip": "control sockets of running agents",
    "agent.toml": "the configuration, if --config or GOSSIP_CONFIG names it. Relative paths of key, token and "
    "DNS files are tried in the working directory, then next to this file",
}

EVENTS = {
    "Format": "With --json, gossip agent prints one object per line. All have time (UTC) and event, and most have pool. "
    "The events and their further fields are:",
    "ready": "name, address, pools, dashboard, control, serving. It is always the first line. If serving is false, "
    "/readyz does not succeed yet, and the plain output says starting. On a terminal, dashboard includes the read "
    "token if the agent has generated it",
    "serving": "name, address, pools, dashboard, control. An agent that had to wait has become ready, and the plain "
    "output says ready",
    "join, update, restart, suspect, refuted": "name, endpoint, state, meta, meta_base64, incarnation, protocol, since, "
    "rtt_ms, udp_blocked, tcp_blocked. Suspicions shorter than 0.1 s may be missed",
    "fail, leave": "the same, without rtt_ms, udp_blocked and tcp_blocked",
    "conflict": "name, endpoint, other",
    "isolated, declared_dead": "no further fields",
    "healed": "returned, missing",
    "migrated": "kind, step, by. After a change of the encryption or the label, update the configuration",
    "message": "sender or null, source, size, reliable, text (the first 256 bytes; empty with --message-text never)",
    "log": "level, text",
    "reloaded": "pools. SIGHUP was handled",
    "leaving": "name. The agent is shutting down",
}

RESULTS = {
    "gossip members": "--json and the exit status leave out dead members, unless you give --state. The field since is the "
    "time at which the agent learnt of the member's state. Only a live member can have null there. With --app, a dead "
    "member has the time of the command.",
    "gossip request, gossip call": "With --json, result is replied, failed, not_taken or in_doubt, and for a call the "
    "field to names the server.",
    "gossip call --all": "--json prints one object for each server. Replies beyond 32 MiB in total are left out. The "
    "exit status is the first that applies: 6 if no server has taken the request, 7 if a result is in doubt, 5 if a "
    "handler has failed, 1 if a server has not taken the request or a reply was left out, and otherwise 0.",
    "gossip publish --lines": "Each line, even an empty one, is a publication without its LF or CRLF. Text in UTF-16, or "
    "in UTF-32 with a byte order mark, is published as UTF-8. A byte order "
    "mark before the first line is dropped. --header and --timeout apply to each line. The command stops at the first "
    "line that fails, and gives its number; all earlier lines were published. After a lost connection, some later "
    "lines may have been published too. At the end of the input, --json prints pool, subject, lines and bytes.",
    "gossip subscribe": "A line has the time, the subject and the headers in quotes, the size, the sender and the whole "
    "data, with escapes for unprintable characters. With --json, each object has time (when the agent read it), pool "
    "and event: publication or publications_lost. A publication also has subject, sender, headers, size, data_base64 "
    "and text (with escapes for bytes that are not UTF-8). If the output is not read, the agent keeps 4 MiB of "
    "publications, and then replaces them with publications_lost.",
    "gossip topics": "It exits with 0 whatever it finds. --json prints one object for each row, with pool, member, "
    "topic, state, troubled and reason; unknown values are null. The fields replied, failed, not_taken and late count "
    "the requests that ended in the period given by seconds, and rate is their sum per second. The fields unfinished, "
    "mean_ms and longest_ms are the columns queue, mean and longest, and overdue counts the unfinished requests whose "
    "timeout has expired.",
    "gossip explain": "With --json, path is unknown (no recent answer), direct, slow (answers come after probe_timeout), "
    "one_way (datagrams to the member are lost), relayed (only other members reach it), stream_only (only TCP works) "
    "or cut (nothing reaches it).",
}

SAVED_MAPS = {
    "Format": "gossip map --dump and --json print one object per line, with the fields below. --dump leaves out own "
    "entries, and fails unless it has every value. A new file has mode 0600. An empty dump first renames a --file "
    "that has entries to FILE.previous.",
    "version": "1, the version of this format",
    "pool": "the pool, into which the entry is loaded unless you give --pool",
    "key, value_base64, size": "the key, the whole value, and its length in bytes",
    "text, shortened": "the first 256 bytes of the value, with escapes for bytes that are not UTF-8, and whether "
    "there are more",
    "expires": "a time such as 2030-01-31T12:00:00Z, or null",
    "own, writer, written": "whether it is an own entry, who wrote it, and when by the writer's clock",
    "number, count": "the number of the entry, and of all entries in the file",
    "Loading": "--load reads these files, the response of /map.jsonl, and files written by hand, in UTF-8 or UTF-16. "
    'Each line needs key, and either value_base64 or an unshortened text: {"key": "flags/dark", "text": "on"}. '
    "Loaded entries are new writes of the agent: they replace present values, even newer ones, and keep their expiry "
    "time. Own and expired entries are skipped, and other keys stay.",
    "Failures": "--load writes nothing if a line is invalid, the entries do not fit, or the file was cut short. If "
    "entries were removed from the middle, it only warns. If a signal, a lost connection or a full map stops it "
    "halfway, it says how many entries it has written.",
}

HTTP = {
    "Tokens": "By default, every route except the probes and the dashboard's static files needs a token. Send it as "
    "Authorization: Bearer, or for reading also as the password of Basic. The read token can also be the query "
    "parameter token. The control socket needs no token.",
    "GET /members.json": "a snapshot of the members, counters and recent events",
    "GET /events": "the same snapshot, then every event, as server-sent events",
    "GET /metrics, /healthz, /readyz": "the metrics and the probes",
    "GET /explain?pool=ID&to=NAME": "time and text of an explanation",
    "GET /topics.json?pool=ID": "asks all members, and returns the rows of gossip topics in the field topics",
    "GET /map.json?pool=ID": "entries of the map; select them with prefix, start and limit (at most 1000)",
    "GET /map.jsonl?pool=ID": "a line with their count, then the whole entries; takes prefix and limit. With "
    "complete=true it fails if the agent lacks part of the map",
    "POST /doctor": "diagnoses a member; takes pool and to. GET says whether this client may",
    "Commands": "Post a JSON object with pool and the fields below, with bytes in base64 and durations "
    "as seconds or as text such as 1m30s, to the control socket or "
    "with the token. The response is a JSON object, or a line of text for an error. Responses about the map say "
    "whether it is complete. For example: curl --unix-socket /run/gossip/agent-7946.sock "
    """http://localhost/control/publish -d '{"subject": "room:42", "data": "aGVsbG8="}'""",
    "POST /control/send": "to, data, reliable (then the response has delivery: acknowledged or closed)",
    "POST /control/request": "to, topic, data, headers (an object of texts), timeout (default 10 s, at most 300). "
    "The response has result: replied "
    "with reply_base64; failed or not_taken with error and reason; or in_doubt with error. At most 16 run at a time",
    "POST /control/call": "topic, data, headers, timeout, and optionally key, as text. The response is that of a request, "
    "and to names the server. With all: true, its field results has to and the result of each server",
    "POST /control/publish": "subject, data, headers, timeout (default 10 s, at most 300). At most 16 run at a time. "
    "The optional list more has further data, which is published in order until an item would wait or fail. The "
    "response then has count, which includes the first publication; send the remaining items again",
    "POST /control/subscribe": "subject, prefix (true or false). The response has one JSON object per line: the event "
    "subscribed, then those of gossip subscribe --json without text. An empty line follows each second without an "
    "event. The subscription lasts until the client disconnects, even if it reads nothing. At most 16 run at a time",
    "POST /control/broadcast, /control/meta": "data",
    "POST /control/ping, /control/explain": "to",
    "POST /control/forget": "to; accept_loss (true or false), which ends the wait of a start for all absent hosts",
    "POST /control/doctor": "to, timeout (default 5 s, at most 15)",
    "POST /control/join": "seeds, a list",
    "POST /control/get": "key of the map; member for an own entry. The response has data, or the status 404",
    "POST /control/set, /control/delete": "key; for set also data, and ttl",
    "POST /control/load": "entries, each with key, data and expires (Unix time)",
    "POST /control/room": "no fields; the response has the map's free bytes",
    "POST /control/keys": "action: list; install with key; use or remove with fingerprint; rotate with optional key, "
    "timeout, without_lost and without_crashed; rotate_held (--never-send) also with by_hand (--shut-out); "
    "rotate_until and rotate_held_until also with until",
    "POST /control/dashboard": "no fields; the response has url, and token, which is the read token or null",
    "POST /control/leave": "no fields",
    "Limits": "The server accepts one HTTP/1.1 request per connection: up to 8 KiB of headers and 72 KiB of body "
    "(2 MiB for calls, publications and writes to the map), within 5 s. It allows 128 connections, 32 per address, and 64 followers of "
    "/events. The control socket allows 32 connections of its own. "
    "The server disconnects a client that reads nothing for 10 s or falls 512 events behind; gossip watch then "
    "reconnects, and prints or counts the missed events.",
    "Browsers": "Other web sites can link to the dashboard, but cannot send it requests through your browser. This "
    "protection is complete only on loopback and over TLS, where browsers name the site that made a request.",
}

INDENTS = {".SH": 0, ".SS": 2, ".B": 4, "": 8}
"""The macros whose text the plain page shows, and their columns."""
ESCAPES = {r"\e": "\\", r"\-": "-", r"\(aq": "'", r"\(ga": "`", r"\&": "", r"\fB": "", r"\fI": "", r"\fR": ""}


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
    print(plain_page(arguments.parser) if sys.stdout.isatty() else page(arguments.parser), end="")
    return DONE


def page(parser: argparse.ArgumentParser) -> str:
    """The page as troff source."""
    return "\n".join(_lines(parser)) + "\n"


def plain_page(parser: argparse.ArgumentParser) -> str:
    """The page as plain text, for a terminal without the program `man`."""
    width = min(max(shutil.get_terminal_size().columns, 40), 120)
    lines = []
    for line in _lines(parser):
        macro, _, text = line.partition(" ") if line.startswith(".") else ("", "", line)
        if macro in (".SH", ".SS"):
            lines.append("")
        if macro in INDENTS:
            text = re.sub("|".join(map(re.escape, ESCAPES)), lambda found: ESCAPES[found[0]], text)
            wrapped = textwrap.wrap(text, width - INDENTS[macro], break_on_hyphens=False)
            lines += (" " * INDENTS[macro] + part for part in wrapped)
    return "\n".join(lines).lstrip() + "\n"


def _lines(parser: argparse.ArgumentParser) -> Iterator[str]:
    yield f'.TH GOSSIP 1 "" "gossip {__version__}" "User Commands"'
    yield from (".SH NAME", r"gossip \- run a gossip node, or inspect and control a running one")
    yield from (".SH SYNOPSIS", r"\fBgossip\fR \fICOMMAND\fR [options]")
    yield from (".SH DESCRIPTION", _text((parser.description or "").partition("\n")[0]))
    yield ".SH COMMANDS"
    for name, (_, command) in subcommands(parser).items():
        yield from _command(f"gossip {name}", command)
    environment = {**ENVIRONMENT, "GOSSIP_AGENT": "the agent that commands talk to"}
    sections = {
        "EVENTS": EVENTS,
        "RESULTS": RESULTS,
        "SAVED MAPS": SAVED_MAPS,
        "HTTP INTERFACE": HTTP,
        "ENVIRONMENT": environment,
        "FILES": FILES,
    }
    for heading, entries in sections.items():
        yield f".SH {heading}"
        for name, about in entries.items():
            yield from _entry(name, about)
    yield ".SH EXIT STATUS"
    for status, about in STATUSES.items():
        yield from _entry(str(status), about)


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
