#!/usr/bin/env python3
"""The modules of examples/hosts in Debian's servers, in one cluster with an ordinary node.

run.py FOLDER_OF_LIBGOSSIP, such as target/debug. Everything else is in a temporary folder, on loopback and in Unix
sockets. Servers that are missing are skipped in sight of all; with CI=true that is a failure.
"""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path

from servers import Host, Member, Nginx, Node, PostgreSQL, Redis, Work, run, until

PAGE = Path(__file__).resolve().parents[2] / "docs/embedding.md"
HOSTS: tuple[type[Host], ...] = (Redis, Nginx, PostgreSQL)
# For the page's function that joins.
JOIN_MAIN = 'int main(void) { return join(NULL, "127.0.0.1") == GOSSIP_ERR_NULL_ARG ? 0 : 1; }\n'
ODD = "odd \udcff\udc80 \x01 'quoted' \\ %s"  # no UTF-8, a control character, and what SQL or printf might take amiss


class Report:
    """Says what worked."""

    passed = 0

    def ok(self, what: str) -> None:
        self.passed += 1
        print(f"ok: {what}", flush=True)


def manual(work: Work, report: Report) -> None:
    """Each program of the manual's page compiles, and ends with 0."""
    for number, text in enumerate(re.findall(r"```c\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)):
        source = work.folder / f"manual{number}.c"
        source.write_text(text if "int main(" in text else text + JOIN_MAIN, encoding="utf-8")
        work.build(source, source.with_suffix(""))
        run(source.with_suffix(""))
        report.ok(f"program {number + 1} of {PAGE.name} runs")


def until_heard(member: Member, text: str) -> None:
    until(f"{member.name} hears {text!r}", lambda: text in member.messages())


def until_known(host: Host, names: set[str]) -> None:
    until(f"{host.name} knows {', '.join(names)}", lambda: all(name in host.members() for name in names))


def cluster(work: Work, kinds: list[type[Host]], report: Report) -> None:
    """From the start of all to their end."""
    node = Node(work)
    hosts = [kind(work, node.addr) for kind in kinds]
    everyone: list[Member] = [node, *hosts]
    names = {member.name for member in everyone}
    for host in hosts:
        until_known(host, names)
        report.ok(f"{host.name} has all members")

    node.say(ODD)
    for speaker in everyone:
        if isinstance(speaker, Host) and not speaker.speaks:
            continue
        speaker.say(f"from {speaker.name} to all")
        for member in everyone:
            if member is not speaker:
                until_heard(member, f"from {speaker.name} to all")
        report.ok(f"all hear {speaker.name}")
    for host in hosts:  # PostgreSQL has it in hexadecimal digits
        assert any(odd in host.messages() for odd in ("odd ", b"odd ".hex())), f"{host.name} lost odd bytes"
    for host in hosts:
        host.overdo()

    for host in hosts:
        report.ok(host.reload())
        until_known(host, names)
        node.say(f"after the reload of {host.name}")
        until_heard(host, f"after the reload of {host.name}")
        assert f"{host.name} is gone" not in node.messages(), f"the others lost {host.name} in its reload"
    for host in hosts:
        host.stop()
        until_heard(node, f"* {host.name} is gone: left")
        report.ok(f"{host.name} says goodbye")
    node.stop()


def main() -> int:
    report, missing = Report(), 0
    kinds: list[type[Host]] = []
    for kind in HOSTS:
        if lack := kind.lacks():
            print(f"SKIPPED: no {lack}; {kind.name} is not tested. apt-get install {kind.packages}", file=sys.stderr)
            missing += 1
        else:
            kinds.append(kind)
    with Work(Path(sys.argv[1])) as work:
        manual(work, report)
        if kinds:
            cluster(work, kinds, report)
    failed = missing if os.environ.get("CI") == "true" else 0
    print(f"{report.passed} passed, {failed} failed, {missing} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
