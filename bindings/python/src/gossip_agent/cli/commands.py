"""The commands that talk to a running agent."""

import argparse
import base64
import json
import os
import re
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from select import select as wait_until_ready
from typing import Any

from ..config.keys import ROTATION_LONGEST, ROTATION_TIMEOUT, keys_in, read_keys
from ..output.files import make_output_private
from ..output.table import print_table
from ..output.terminal import STATES, clean, complain, spinner
from ..status import DONE, FAILED, USAGE, Failure
from .client import Agent, agent_of

__all__ = [
    "broadcast", "dashboard", "done", "explain", "forget", "generate", "join", "keys", "leave", "lines_of", "members", "meta", "metrics", "ping", "read_input", "read_some", "rotate", "send",
]  # fmt: skip

HEAD = ("pool", "name", "address", "state", "rtt", "meta")
LIVE = ("alive", "suspect")
FINGERPRINT = re.compile(r"[0-9a-fA-F]{0,16}")
MESSAGE_LIMIT = 48 << 10


def members(arguments: argparse.Namespace) -> int:
    """`gossip members`"""
    asked = _states(arguments.state) if arguments.state else None
    snapshot = agent_of(arguments).members()
    if asked:
        for pool in snapshot["pools"]:
            pool["gone"] += pool.pop("lost", ())
    # Scripts use the JSON and the exit status to find live members, so only the table adds the dead by default.
    rows = select(snapshot, arguments, asked or LIVE)
    if arguments.json:
        for row in rows:
            print(json.dumps(row, separators=(",", ":")))
    else:
        # A reader that ends early, as `head` does, must not change the exit status.
        with suppress(BrokenPipeError):
            show(select(snapshot, arguments, asked or (*LIVE, "dead")))
        for pool in pools_of(snapshot, arguments.pool):
            _warn_of_absences(pool)
    return DONE if rows else FAILED


def _warn_of_absences(pool: dict[str, Any]) -> None:
    if pool.get("isolated") and pool.get("others_ended"):
        complain(f"warning: this node is alone in pool {pool['id']}, because the other members' processes have ended")
    elif pool.get("isolated"):
        complain(f"warning: this node is isolated in pool {pool['id']}; check its network and its seeds")
    unreachable = pool.get("unreachable", ())
    for node in unreachable:
        complain(f"warning: {node['text']}")
    for host in pool.get("hosts_missing", ()):
        if all(node["seen_at"] != host for node in unreachable):
            complain(f"warning: no worker runs on the seed host {host}; start its workers, or remove it from the seeds")
    by_host: dict[str, list[str]] = {}
    for member in pool.get("lost", ()):
        by_host.setdefault(member["endpoint"].rpartition(":")[0].strip("[]"), []).append(member["name"])
    for host, names in by_host.items():
        complain(
            f"warning: pool {pool['id']} has lost members on {host}: {', '.join(names)}; "
            "if they will not return, pass their names or that address to gossip forget"
        )


def _states(text: str) -> list[str]:
    # Serf and Consul call dead members "failed".
    states = [word.strip() for word in text.lower().replace("failed", "dead").split(",")]
    if not {*STATES, "all"}.issuperset(states):
        raise Failure(f"--state is {text!r}, must be all, or one or more of {', '.join(STATES)}", USAGE)
    return states


def pools_of(snapshot: dict[str, Any], id: int | None) -> list[dict[str, Any]]:
    """The pools of a snapshot that `--pool` selects."""
    if not (pools := [pool for pool in snapshot["pools"] if id in (None, pool["id"])]):
        raise Failure(f"the agent has no pool {id}; it has {', '.join(str(pool['id']) for pool in snapshot['pools'])}")
    return pools


def select(snapshot: dict[str, Any], arguments: argparse.Namespace, states: Sequence[str]) -> list[dict[str, Any]]:
    """The members of a snapshot that match, each with the id of its pool."""
    try:
        pattern = re.compile(arguments.name or "")
    except (re.error, OverflowError, RecursionError, ValueError) as error:
        raise Failure(f"--name is {arguments.name!r}, which is not a regular expression: {error}", USAGE) from None
    return [
        {"pool": pool["id"], **member}
        for pool in pools_of(snapshot, arguments.pool)
        for member in [*pool["members"], *pool["gone"]]
        if ("all" in states or member["state"] in states) and pattern.search(member["name"])
    ]


def show(rows: list[dict[str, Any]]) -> None:
    """Prints a table of members, unhealthy members first."""
    rows = in_order(rows)
    print_table(HEAD, [cells_of(row) for row in rows], [style_of(row) for row in rows])


def style_of(row: dict[str, Any]) -> str:
    """The colour of a member's row."""
    return "warn" if _blockage(row) else STATES.get(row["state"], "plain")


def _blockage(row: dict[str, Any]) -> str:
    if row.get("udp_blocked"):
        return "UDP blocked"
    return "TCP blocked" if row.get("tcp_blocked") else ""


def in_order(rows: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Sorts members by state, unhealthy members first. The sort is stable."""
    ranks = {state: rank for rank, state in enumerate(STATES)}
    return sorted(rows, key=lambda row: (ranks.get(row["state"], 0), not _blockage(row)))


def cells_of(row: dict[str, Any]) -> list[str]:
    """A member's row."""
    rtt = row.get("rtt_ms")
    shown = _blockage(row) or ("" if rtt is None else f"{rtt:.2f} ms")
    return [str(row["pool"]), row["name"], row["endpoint"], row["state"], shown, row["meta"]]


def send(arguments: argparse.Namespace) -> int:
    """`gossip send`"""
    data = _message(arguments)
    agent = agent_of(arguments)
    answer = agent.command(
        "send", pool=arguments.pool, to=arguments.to, data=_base64(data), reliable=arguments.reliable
    )
    return done(arguments, answer, f"sent {answer['bytes']} bytes to {clean(answer['to'])} in pool {answer['pool']}")


def broadcast(arguments: argparse.Namespace) -> int:
    """`gossip broadcast`"""
    data = _message(arguments)
    answer = agent_of(arguments).command("broadcast", pool=arguments.pool, data=_base64(data))
    text = (
        f"queued a broadcast of {answer['bytes']} bytes in pool {answer['pool']}, which has {answer['members']} members"
    )
    return done(arguments, answer, text)


def ping(arguments: argparse.Namespace) -> int:
    """`gossip ping`"""
    answer = agent_of(arguments).command("ping", pool=arguments.pool, to=arguments.to)
    return done(arguments, answer, f"{clean(answer['to'])} answered in {answer['rtt_ms']:.2f} ms")


def explain(arguments: argparse.Namespace) -> int:
    """`gossip explain`"""
    answer = agent_of(arguments).command("explain", pool=arguments.pool, to=arguments.to)
    return done(arguments, answer, lines_of(answer["text"]))


def forget(arguments: argparse.Namespace) -> int:
    """`gossip forget`"""
    if not arguments.accept_loss:
        if arguments.to is None:
            raise Failure("name the member or the host to forget, or pass --accept-loss to end a wait for hosts", USAGE)
        answer = agent_of(arguments).command("forget", pool=arguments.pool, to=arguments.to)
        text = f"pool {answer['pool']} will forget {clean(answer['to'])}, unless it still responds"
        return done(arguments, answer, text)
    answer = agent_of(arguments).command("forget", pool=arguments.pool, to=arguments.to, accept_loss=True)
    if "without" not in answer:
        raise Failure("the agent runs an older version; restart it once with min_hosts = 1 instead")
    if answer["still_waits"]:
        raise Failure(f"the absent hosts are forgotten, but the start still waits: {clean(answer['still_waits'])}")
    if not answer["has_reached_all"]:
        complain("warning: some members, or the map file, could not be told; if a host still waits, repeat the command")
    if not answer["without"]:
        return done(arguments, answer, f"pool {answer['pool']} waits for no absent host, and no further pool will")
    hosts = clean(", ".join(answer["without"]))
    return done(arguments, answer, f"pool {answer['pool']} starts without {hosts}, and lacks their last writes")


def lines_of(text: str) -> str:
    """Several lines, each cleaned."""
    return "\n".join(map(clean, text.split("\n")))


def join(arguments: argparse.Namespace) -> int:
    """`gossip join`"""
    with spinner("joining"):
        answer = agent_of(arguments).command("join", pool=arguments.pool, seeds=arguments.seeds)
    failed = "".join(f"; could not join {clean(seed)}: {clean(why)}" for seed, why in answer["failed"].items())
    return done(arguments, answer, f"joined through {', '.join(answer['joined'])}{failed}")


def meta(arguments: argparse.Namespace) -> int:
    """`gossip meta`"""
    try:
        data = arguments.meta.encode()
    except UnicodeEncodeError:
        raise Failure("the metadata is not UTF-8", USAGE) from None
    answer = agent_of(arguments).command("meta", pool=arguments.pool, data=_base64(data))
    return done(arguments, answer, f"announced {answer['bytes']} bytes in pool {answer['pool']}")


def leave(arguments: argparse.Namespace) -> int:
    """`gossip leave`"""
    agent = agent_of(arguments)
    return done(arguments, agent.command("leave"), f"the agent at {agent.where} is leaving")


def metrics(arguments: argparse.Namespace) -> int:
    """`gossip metrics`"""
    sys.stdout.write(agent_of(arguments).metrics())
    return DONE


def dashboard(arguments: argparse.Namespace) -> int:
    """`gossip dashboard`"""
    agent = agent_of(arguments)
    answer = agent.command("dashboard")
    make_output_private()
    return done(arguments, answer, clean(answer["url"]))


def keys(arguments: argparse.Namespace) -> int:
    """`gossip keys list`, `install`, `use`, `remove`"""
    if arguments.action in ("use", "remove") and not FINGERPRINT.fullmatch(arguments.fingerprint):
        # The text may be the key itself, so it is neither quoted nor sent.
        raise Failure("a fingerprint has at most 16 hexadecimal digits; see: gossip keys list", USAGE)
    agent = agent_of(arguments)
    if arguments.action != "list":
        agent.check_known()
    fields: dict[str, Any] = {"action": arguments.action}
    if arguments.action == "install":
        fields["key"] = _key(arguments.file, agent)
    elif arguments.action in ("use", "remove"):
        fields["fingerprint"] = arguments.fingerprint
    answer = agent.command("keys", pool=arguments.pool, **fields)
    is_for_workers = getattr(arguments, "app", None) is not None
    if answer.get("to_do"):
        # Without an agent, no process keeps an unsaved key.
        if is_for_workers:
            raise Failure(answer["to_do"])
        complain(f"warning: {answer['to_do']}")
    if arguments.json:
        print(json.dumps(answer, separators=(",", ":")))
    elif not answer["keys"]:
        print(f"pool {answer['pool']} has no keys: nothing is encrypted")
    else:
        cells = [[key["fingerprint"], str(key["bits"]), "primary" if key["primary"] else ""] for key in answer["keys"]]
        print_table(
            ("fingerprint", "bits", "use"), cells, ["good" if key["primary"] else "plain" for key in answer["keys"]]
        )
        if is_for_workers and arguments.action == "install":
            print("running workers do not have the new key yet; reload those of this host")
    return DONE


def rotate(arguments: argparse.Namespace) -> int:
    """`gossip keys rotate`"""
    timeout = ROTATION_TIMEOUT if arguments.timeout is None else arguments.timeout
    if not 0 < timeout <= ROTATION_LONGEST:
        raise Failure(f"--timeout is {timeout:g}, must be more than 0 and at most {ROTATION_LONGEST:g} seconds", USAGE)
    if arguments.shut_out and not arguments.never_send:
        raise Failure("--shut-out requires --never-send", USAGE)
    is_whole, is_for_workers = arguments.until == "require", arguments.app is not None
    if is_for_workers and not is_whole and arguments.file is None:
        raise Failure("with --app, --until requires a file with the new key, which the later steps need too", USAGE)
    agent = agent_of(arguments)
    agent.check_known()
    key = None if arguments.file is None else _key(arguments.file, agent)
    action = "rotate_held" if arguments.never_send else "rotate"
    fields = {
        "action": action if is_whole else f"{action}_until",
        "key": key,
        "timeout": timeout,
        "until": arguments.until,
        "without_lost": arguments.without_lost or None,
        "without_crashed": arguments.without_crashed or None,
        "by_hand": arguments.shut_out or None,
    }
    with spinner("rotating"):
        answer = agent.command("keys", pool=arguments.pool, extra_time=timeout, **fields)
    new = answer.get("new") or answer["keys"][0]["fingerprint"]
    kept = answer["to_do"] or f"it is saved in {answer['file']}"
    if not is_whole:
        rest = "the members still accept the old key; to continue, run the command with a later --until, or without it"
    elif is_for_workers:
        rest = "the workers that took part have saved it in their key files; only those without a file still need it"
    else:
        rest = (
            "the other agents have saved it in their key files, or have logged a warning;\n"
            "other programs have saved it too if they have a key file, and otherwise need it for their next start"
        )
    return done(arguments, answer, f"{lines_of(answer['text'])}\nthe new key is {new}; {clean(kept)}\n{rest}")


def _key(file: str, agent: Agent) -> str:
    """The only key in a file. Fails unless the agent is on this machine."""
    if not agent.is_here:
        raise Failure(f"the key would be sent to {agent.where} unencrypted; run this on that machine", USAGE)
    if file == "-":
        found = keys_in(read_input(65536), "standard input")
    else:
        found = read_keys(file)
    if len(found) != 1:
        raise Failure(f"{file} contains {len(found)} keys; give one at a time", USAGE)
    return _base64(found[0])


def generate(arguments: argparse.Namespace) -> int:
    """`gossip keys generate`"""
    make_output_private()
    print(_base64(os.urandom(arguments.bits // 8)))
    return DONE


def _message(arguments: argparse.Namespace) -> bytes:
    if arguments.message is None or arguments.message == "-":
        data = read_input(MESSAGE_LIMIT + 1)
    else:
        data = arguments.message.encode("utf-8", "surrogateescape")
    if len(data) > MESSAGE_LIMIT:
        raise Failure(f"the message is longer than {MESSAGE_LIMIT} bytes; send a link to the data instead")
    return data


def read_input(limit: int) -> bytes:
    """Reads `limit` bytes of standard input, or fewer at its end."""
    data = bytearray()
    while len(data) < limit and (part := read_some(limit - len(data))):
        data += part
    return bytes(data)


def read_some(limit: int) -> bytes:
    """Waits for standard input, and returns up to `limit` bytes that have arrived. At its end, the result is empty."""
    # If another program has made the input non-blocking, a buffered read takes a pause for the end.
    source = getattr(sys.stdin.buffer, "raw", sys.stdin.buffer)
    try:
        while (part := source.read(limit)) is None:
            wait_until_ready([source], [], [])
        return bytes(part)
    except OSError as error:
        raise Failure(f"standard input cannot be read: {(error.strerror or str(error)).lower()}") from None


def done(arguments: argparse.Namespace, answer: dict[str, Any], text: str) -> int:
    """Prints the result of a command, as JSON or as text."""
    print(json.dumps(answer, separators=(",", ":")) if arguments.json else text)
    return DONE


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()
