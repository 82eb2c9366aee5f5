"""`gossip doctor`: diagnoses the connection to a node."""

import argparse
import ipaddress
import json
import os
import shlex
import socket
import sys
from contextlib import suppress
from typing import Any

from gossip import Config, Finding, Gossip, GossipError, PoolConfig

from ..binding import mark_as_doctor, split
from ..config.settings import one_pool
from ..daemon.control import DOCTOR_LONGEST, DOCTOR_TIMEOUT, diagnosed
from ..output.terminal import complain, spinner
from ..state import endpoint
from ..status import DONE, FAILED, USAGE, Failure
from .client import Agent, agent_of
from .commands import lines_of

__all__ = ["run"]

ABSENT = {Finding.CANNOT_SEND, Finding.UNREACHABLE, Finding.NOT_LISTENING}
"""Findings after which the node may still be at another address of its host."""


def run(arguments: argparse.Namespace) -> int:
    """Runs the checks; returns 0 if they find no problem."""
    timeout = DOCTOR_TIMEOUT if arguments.timeout is None else arguments.timeout
    if not 0 < timeout <= DOCTOR_LONGEST:
        raise Failure(f"--timeout is {timeout:g}, must be more than 0 and at most {DOCTOR_LONGEST:g} seconds", USAGE)
    if arguments.alone is None:
        answer = _by_agent(arguments, timeout)
    else:
        with spinner("diagnosing"):
            answer = _alone(arguments, timeout)
    print(json.dumps(answer, separators=(",", ":")) if arguments.json else lines_of(answer["text"]))
    if not arguments.json:
        # The warnings refer to the report, so they follow it in a pipe too.
        with suppress(BrokenPipeError):
            sys.stdout.flush()
        for warning in answer.get("warnings", ()):
            complain(f"warning: {warning}")
    return DONE if answer["healthy"] else FAILED


def _by_agent(arguments: argparse.Namespace, timeout: float) -> dict[str, Any]:
    if arguments.key_file is not None:
        raise Failure(
            "--key-file requires --as; a running agent uses its own keys, and --app uses GOSSIP_KEY_FILE", USAGE
        )
    agent = agent_of(arguments)
    with spinner("diagnosing"):
        answer = agent.command("doctor", pool=arguments.pool, to=arguments.to, timeout=timeout)
    if arguments.app is None:
        return answer
    if Finding.CANNOT_SEND in answer["findings"]:
        _check_can_leave_host(agent, arguments)
    if Finding.LARGE_DATAGRAMS_LOST in answer["findings"]:
        answer["warnings"].append(
            f"this command sends datagrams of {PoolConfig.lan(1).udp_buffer_size} bytes, whatever udp_buffer_size the "
            "workers have; if you have already lowered theirs, test that size by replacing --app with "
            f"--as {shlex.quote(f'1,label={arguments.app},udp_buffer_size=SIZE')}"
        )
    return answer


def _check_can_leave_host(agent: Agent, arguments: argparse.Namespace) -> None:
    """A worker without seeds listens on loopback. The findings would then blame a healthy network."""
    hosts = [split(address)[0] for address in agent.members()["node"]["addresses"]]
    if not all(ipaddress.ip_address(host).is_loopback for host in hosts):
        return
    has_seeds = bool(os.environ.get("GOSSIP_SEEDS", "").strip())
    cause = "GOSSIP_SEEDS or GOSSIP_BIND names only loopback" if has_seeds else "GOSSIP_SEEDS is not set"
    raise Failure(
        f"this command listens only on loopback, because {cause}, so it cannot test the path to {arguments.to}; "
        f"give it the seeds and addresses of the workers of {arguments.app!r}",
        USAGE,
    )


def _alone(arguments: argparse.Namespace, timeout: float) -> dict[str, Any]:
    """Uses a temporary node, which joins no cluster."""
    if arguments.agent is not None or arguments.pool is not None:
        raise Failure("--agent and --pool cannot be combined with --as", USAGE)
    pool_config = one_pool(arguments.alone, arguments.key_file, os.environ)
    name, slash, where = arguments.to.rpartition("/")
    try:
        # The default port must be 7946, not the random port of the temporary node.
        host, port = split(where)
    except ValueError as error:
        raise Failure(str(error), USAGE) from None
    answers = []
    try:
        for near_end, far_end in _routes(host, port):
            with Gossip(Config(name="doctor", bind_addr=near_end, bind_port=0)) as node:
                mark_as_doctor(node, (far_end, port))
                pool = node.register_pool(pool_config)
                answers.append(diagnosed(pool, pool.doctor(f"{name}{slash}{endpoint((host, port))}", timeout=timeout)))
            if ABSENT.isdisjoint(answers[-1]["findings"]):
                return answers[-1]
    except (GossipError, OSError, ValueError) as error:
        # An error with IPv6, such as a link-local source address, must not hide the diagnosis for IPv4.
        if not answers:
            why = f"{host}: {(error.strerror or str(error)).lower()}" if isinstance(error, OSError) else str(error)
            raise Failure(why, FAILED) from None
    return answers[0]


def _routes(host: str, port: int) -> list[tuple[str, str]]:
    """Both addresses of the route to the peer, for each IP version. IPv4 is first, because agents prefer it."""
    found: dict[int, tuple[str, str]] = {}
    errors = []
    for family, kind, _, _, address in socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM):
        try:
            with socket.socket(family, kind) as probe:
                # Sends nothing.
                probe.connect(address)
                found.setdefault(family, (str(probe.getsockname()[0]), str(address[0]).partition("%")[0]))
        except OSError as error:
            errors.append(error)
    if not found:
        raise errors[0]
    return [found[family] for family in (socket.AF_INET, socket.AF_INET6) if family in found]
