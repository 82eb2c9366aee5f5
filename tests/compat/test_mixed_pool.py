"""Processes of the last release and of today's library share an encrypted pool."""

import itertools
import json
import os
import random
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from release_build import SOURCES
from rig.paths import ROOT
from rig.process import Process
from rig.waiting import eventually

PATIENCE = 90
KEYS = [f"user:{number}" for number in range(40)]
# Compression can't make it fit into a datagram.
LARGE = random.Random(0).randbytes(100_000).hex()
# The publications of four members fit into a subscription's queue, so a slow machine loses none.
TEXTS = ["", LARGE, *map(str, range(100))]
# Members store a broadcast for 60 s.
LONGER_THAN_STORED = 75


class Member(Process):
    """A process of pool_member.py."""

    def __init__(self, name: str, package: Path, map_file: Path, seeds: list[str]) -> None:
        command: list[str | Path] = [sys.executable, Path(__file__).with_name("pool_member.py"), name, map_file, *seeds]
        variables = {**os.environ, "PYTHONPATH": str(package)}
        super().__init__(*command, name=name, env=variables, deadline=PATIENCE)
        self.package = package

    def ask(self, method: str, *arguments: object) -> Any:
        self.send(json.dumps([method, *arguments]))
        return json.loads(self.line())

    def expect(self, wanted: object, method: str, *arguments: object) -> None:
        """Repeats a command until it has this result."""
        what = f"{method} of {self.name} is {wanted!r:.500}"
        try:
            eventually(lambda: self.ask(method, *arguments) == wanted, what, PATIENCE)
        except AssertionError as error:
            error.add_note(f"its last result was {self.last_line():.500}")
            raise

    @contextmanager
    def absent(self) -> Iterator[None]:
        """Suspends the process and fills its socket, so that the kernel drops the members' datagrams."""
        host, port = self.ask("address").split(":")
        self.freeze()
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            for size in [60_000] * 300 + [1] * 300:
                sender.sendto(bytes(size), (host, int(port)))
        yield
        self.resume()


class FourMembers:
    @pytest.fixture(autouse=True)
    def prepare(self, last_release: Path, tmp_path: Path, no_processes_left: None) -> None:
        self.folder = tmp_path
        self.members: list[Member] = []
        self.entries: dict[str, str] = {}
        former, today = last_release / SOURCES, ROOT / SOURCES
        self.other_version = {former: today, today: former}
        for name, package in (("ada", former), ("bob", today), ("eve", former), ("ken", today)):
            self.start(name, package)

    def start(self, name: str, package: Path) -> None:
        """Starts a member, which joins through the newest one."""
        seeds = [member.ask("address") for member in self.members[-1:]]
        member = Member(name, package, self.folder / name, seeds)
        assert Path(member.ask("library")).parents[1] == package
        self.members.append(member)
        self.wait_until_agreed()

    def wait_until_agreed(self) -> None:
        for member in self.members:
            member.expect(sorted(each.name for each in self.members), "servers")
            member.expect(self.entries, "entries")


class TestMixedPool(FourMembers):
    def check_calls(self) -> None:
        for caller in self.members:
            for server in self.members:
                for text in ("", LARGE):
                    reply = caller.ask("request", server.name, text)
                    assert reply == f"{server.name} to {caller.name}: {text}", reply[:100]

        def common_owners() -> tuple[str, ...] | None:
            choices = {tuple(member.ask("call", KEYS)) for member in self.members}
            return choices.pop() if len(choices) == 1 else None

        # A call passes over an owner that is slow for a moment.
        owners = eventually(common_owners, "the members choose the same owners", PATIENCE)
        assert set(owners) == {member.name for member in self.members}

    def expect_publications(self, *publishers: Member) -> None:
        for member in self.members:
            received = member.ask("receive", len(publishers) * len(TEXTS))
            for publisher in publishers:
                problem = f"{member.name} has received other texts than {publisher.name} has published"
                assert received.get(publisher.name) == TEXTS, problem

    def check_publications(self) -> None:
        for member in self.members:
            member.ask("publish", TEXTS)
        self.expect_publications(*self.members)

    def put(self, member: Member, key: str, text: str) -> None:
        member.ask("put", key, text)
        self.entries[key] = text

    def check_map(self) -> None:
        """Each member overwrites one entry of the member before it, and deletes another."""
        for member in self.members:
            for key in [key for key in self.entries if key.startswith("large/")]:
                member.ask("delete", key)
                del self.entries[key]
            self.put(member, "last writer", member.name)
            self.put(member, f"large/{member.name}", LARGE)
            self.wait_until_agreed()

    def test_everything_works_while_members_are_upgraded_and_rolled_back(self) -> None:
        for _ in range(len(self.members)):
            self.check_calls()
            self.check_publications()
            self.check_map()

            oldest = self.members.pop(0)
            oldest.ask("publish", TEXTS)
            self.put(oldest, f"last words/{oldest.name}", "goodbye")
            oldest.finish()
            self.expect_publications(oldest)
            self.wait_until_agreed()
            self.start(oldest.name, self.other_version[oldest.package])

    def test_an_upgrade_and_a_rollback_under_load_lose_nothing(self) -> None:
        former, today = (member.package for member in self.members[:2])
        subjects = {member: f"load:{member.name}" for member in self.members}
        written: dict[str, int] = {}
        for member, subject in subjects.items():
            member.ask("start_load", subject)

        def stop_oldest() -> str:
            oldest = self.members.pop(0)
            subject = subjects[oldest]
            written[subject] = oldest.ask("stop_load")
            oldest.finish()
            for member in self.members:
                member.expect(True, "has_received", subject, written[subject])
            return oldest.name

        def wait_for_load() -> None:
            for reader, publisher in itertools.product(self.members, repeat=2):
                reader.expect(True, "has_received", subjects[publisher], 30)

        wait_for_load()
        for step, package in enumerate([former] * 4 + [today] * 4 + [former] * 4):
            self.start(stop_oldest(), package)
            subjects[self.members[-1]] = f"load:{step}"
            self.members[-1].ask("start_load", f"load:{step}")
            wait_for_load()
        names = [stop_oldest() for _ in range(4)]

        self.start(names[-1], today)
        assert {subject: self.members[0].ask("stored", subject) for subject in written} == written
        print(f"the members have published and stored {sum(written.values())} numbers")

    def test_publishers_go_on_beyond_their_limit_of_unacknowledged_data(self) -> None:
        # One member of each version publishes 5 MB. The limit is 4 MiB.
        for _ in range(25):
            for publisher in self.members[:2]:
                publisher.ask("publish", TEXTS)
            self.expect_publications(*self.members[:2])

    def test_each_broadcast_arrives_once_although_its_sender_leaves(self) -> None:
        texts = {member: [f"{member.name} {number}" for number in range(100)] for member in self.members}
        for member in self.members:
            member.ask("broadcast", texts[member])
        for member in self.members[:2]:
            member.finish()
        for reader in self.members[2:]:
            wanted = [text for sender in self.members if sender is not reader for text in texts[sender]]
            reader.expect(sorted(wanted), "broadcasts")

    def test_each_version_repairs_the_broadcasts_that_the_other_has_missed(self) -> None:
        for _ in range(2):
            self.members.pop().finish()
        for sender, reader in itertools.permutations(self.members):
            self.wait_until_agreed()
            texts = [str(number) for number in range(100)]
            with reader.absent():
                sender.ask("broadcast", texts)
                sender.ask("broadcast", ["replaced", "latest"], "setting")
                # By then, the sender has stopped repeating its datagrams.
                sender.expect([sender.name], "servers")
            reader.expect(sorted([*texts, "latest"]), "broadcasts")

    def test_the_survivors_go_on_after_a_crash_of_each_version(self) -> None:
        for _ in range(2):
            self.members.pop(0).kill()
            self.wait_until_agreed()
            self.check_calls()
            self.check_map()
        self.check_publications()

    def test_each_version_restores_the_map_file_of_the_other(self) -> None:
        self.check_map()
        writers = self.members[:2]
        for writer in writers:
            while self.members:
                self.members.pop().finish()
            self.start(writer.name, self.other_version[writer.package])
            assert self.members[0].ask("entries")["last writer"] == "ken"


class TestLongAbsence(FourMembers):
    """It outwaits the storage of broadcasts, so only the release tier runs it."""

    def test_only_members_that_have_missed_a_broadcast_report_a_loss(self) -> None:
        ada, bob, eve, ken = self.members
        with eve.absent(), ken.absent():
            for sender in (ada, bob):
                sender.ask("broadcast", [sender.name])
            time.sleep(LONGER_THAN_STORED)
        for reader in (eve, ken):
            reader.expect(["lost"], "broadcasts")

        # Neither a broadcast from before the join nor a replaced one is a loss.
        self.start("liz", ada.package)
        self.start("max", bob.package)
        newcomers = self.members[-2:]
        with newcomers[0].absent(), newcomers[1].absent():
            for sender in (eve, ken):
                sender.ask("broadcast", ["replaced", "latest"], "setting")
            eve.expect(["ada", "bob", "eve", "ken"], "servers")
        time.sleep(LONGER_THAN_STORED)
        for reader in newcomers:
            assert reader.ask("broadcasts") == ["latest", "latest"]
        for reader in (ada, bob):
            assert "lost" not in reader.ask("broadcasts")
