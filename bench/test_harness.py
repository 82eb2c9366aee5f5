"""Tests of the tables and pictures."""

import asyncio
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import xml.dom.minidom
from collections.abc import Sequence
from contextlib import closing, nullcontext, suppress
from dataclasses import replace
from math import inf
from pathlib import Path
from unittest.mock import AsyncMock, Mock, patch

import campaigns
import pytest
from cases import CASES, HEADLINES, chats
from cases.broadcast import delays
from cases.join import storm
from cases.map_redis import measure as measure_workers
from cases.port import under_load
from cases.publishers import BOARD_BYTES, Group, Load, check_unsaturated
from faults import table as fault_table
from harness import builds, document, pages, plot, store
from harness.case import Options
from harness.encryption import Wire
from harness.machine import Machine
from harness.members import Cluster, wait
from harness.peers import FORMER, GO
from harness.programs import BENCH, Broken, Missing, compile_c, former_library
from harness.runs import Command, Figures, interleaved, lines, serving, with_best
from harness.tables import Row, Table
from harness.units import cost, duration, number, rate
from publish_peer import Member, nothing
from rig import namespaces
from rig.process import Process

QUIET = Machine(0.1, 2, "a machine", "a compiler", "2030-01-01", "abc1234")


def absent() -> Figures:
    raise Missing("no Go toolchain")


class TestRounds:
    def test_contenders_take_turns(self) -> None:
        order: list[str] = []

        def turn(name: str) -> Figures:
            order.append(name)
            return {"rate": float(len(order))}

        samples = interleaved({"a": lambda: turn("a"), "b": lambda: turn("b")}, 2)
        assert order == ["a", "b", "a", "b"]
        assert samples.of("b", "rate") == [2.0, 4.0]

    def test_the_cpu_time_of_a_span_ends_with_the_span_although_the_join_is_late(self) -> None:
        node = Mock()
        readings = [2, 1, 0]
        node.cpu.side_effect = readings.pop
        # The join ends only after the second reading.
        node.ask.side_effect = lambda _: {"members": 2 - len(readings)}
        with patch("cases.join.started", return_value=nullcontext(node)):
            figures = storm("a", 1, 0.01)
        assert (figures["all cpu"], figures["cpu"]) == (1, 2)

    def test_one_that_fails_is_asked_no_more(self) -> None:
        calls: list[int] = []

        def fails() -> Figures:
            calls.append(1)
            return absent()

        samples = interleaved({"a": fails}, 3)
        assert len(calls) == 1
        assert dict(samples.rounds) == {}
        with pytest.raises(Missing, match="no Go toolchain"):
            samples.of("a", "rate")

    def test_a_peer_that_does_not_build_fails_its_rows_and_spares_the_others(self) -> None:
        samples = interleaved({"a": Mock(side_effect=Broken("no build")), "gossip": lambda: {"rate": 1.0}}, 2)
        table = Table("case", "about")
        table.add("rate", rate(), samples, "rate", "a")
        assert (table.rows[0].ours, table.rows[0].why, table.rows[0].failed) == ([1, 1], "a: no build", True)

    def test_a_join_that_does_not_finish_has_no_cpu_time(self) -> None:
        node = Mock(**{"cpu.return_value": 0, "ask.return_value": {"members": 0}})
        with patch("cases.join.started", return_value=nullcontext(node)), patch("cases.join.JOIN_LIMIT", 0.02):
            assert storm("a", 1, 0.01) == {"seconds": 0.02, "all cpu": 0}

    def test_the_trial_that_chooses_a_peer_is_not_a_sample(self) -> None:
        lucky = iter([9.0, 2.0, 3.0])
        candidates = {"absent": absent, "slow": lambda: {"x": 1.0}, "fast": lambda: {"x": next(lucky)}}
        samples, best = with_best({"gossip": lambda: {"x": 5.0}}, candidates, "x", 2)
        assert (best, samples.of(best, "x"), samples.of("gossip", "x")) == ("fast", [2, 3], [5, 5])

    def test_a_broadcast_ends_with_its_last_receiver(self) -> None:
        heard = [{"1": 22.0}, {"0": 13.0}, {"0": 11.0}]
        nodes = [Mock(**{"ask.return_value": times}) for times in heard]
        assert delays(nodes, [(nodes[0], 10), (nodes[1], 20)]) == [3, inf]

    def test_the_cases_of_the_manual_are_planned_for_21_minutes(self) -> None:
        assert sum(CASES[name][1] for name in HEADLINES) <= 21 * 60


class TestServers:
    def test_cpu_time_is_that_of_the_process_and_a_failure_names_its_cause(self) -> None:
        script = """
import json, time
print(json.dumps({"addr": "127.0.0.1:0"}), flush=True)
while input():
    print(json.dumps({"cpu": time.process_time()}), flush=True)
raise SystemExit("the cause")
"""
        with serving([sys.executable, "-c", script]) as server:
            readings = [server.ask("cpu")["cpu"], server.cpu(), server.ask("cpu")["cpu"]]
            assert readings == sorted(readings)
            with pytest.raises(Missing, match="the cause"):
                server.ask("")


class TestPublications:
    """Each program delivers publications without a network. Its argument says how often the third one arrives."""

    IN_C = """
#include "publish.h"
static int copies;
static const char *open_nothing(void) { return ""; }
static void prepare(void) {}
static void publish(const char *data)
{
    static long count;
    for (int left = ++count == 3 ? copies : 1; left > 0; left--)
        deliver(data, size);
}
int main(int argc, char **argv)
{
    copies = atoi(argv[1]);
    return run_member(argc - 1, argv + 1, &(struct system){open_nothing, prepare, publish, NULL});
}
"""
    IN_PYTHON = """
import sys
from publish_peer import HEAD, Member
member = Member(sys.argv[2], "1", "2", "1", "1", str(HEAD.size), "0", "0")
for number in [0, 1, *[2] * int(sys.argv[1]), 3]:
    member.deliver(HEAD.pack(0, 0, number, 0))
"""
    FAULT = "missing, repeated or out of order"

    def test_a_subscriber_in_c_fails_after_a_gap_or_a_repetition(self) -> None:
        def measure(program: Command) -> Figures:
            with closing(Group(Load(1, 1, 1), 0.001)) as group:
                return group.measure(program)

        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "c").mkdir()
            Path(folder, "c", "member.c").write_text(self.IN_C)
            with patch("harness.programs.BENCH", Path(folder)):
                program = compile_c("member", [f"-I{BENCH}/c"], Path(folder))
            assert measure([program, "1"])["rate"] > 0
            for copies in "02":
                with pytest.raises(Missing, match=self.FAULT):
                    measure([program, copies])

    def test_a_subscriber_in_python_fails_after_a_gap_or_a_repetition(self) -> None:
        with tempfile.NamedTemporaryFile() as board:
            board.truncate(BOARD_BYTES)
            for copies in "012":
                command = [sys.executable, "-c", self.IN_PYTHON, copies, board.name]
                ended = subprocess.run(command, cwd=BENCH, capture_output=True, text=True, timeout=60)
                assert (ended.returncode != 0, self.FAULT in ended.stderr) == (copies != "1",) * 2


class TestPauses:
    """A process that is paused during a short sample doesn't make the sample fail."""

    # It reports the datagrams that it has served only when it is asked for the third time, and then only this share.
    LATE_SERVER = """
import json, sys
print(json.dumps({"addr": "127.0.0.1:0"}), flush=True)
for asked, _ in enumerate(sys.stdin, 1):
    print(json.dumps({"served": float(sys.argv[1]) * 100 * (asked >= 3)}), flush=True)
"""

    def test_a_publisher_with_a_gap_makes_all_publications_after_a_late_start(self) -> None:
        with tempfile.NamedTemporaryFile() as board:
            board.truncate(BOARD_BYTES)
            member = Member(board.name, "0", "2", "1", "1", "100", "0.002", "0")
        asyncio.run(member.publish_for(publish := AsyncMock(), nothing, time.monotonic() - 2, 0.02))
        assert publish.await_count == 11

    def test_the_loads_of_a_port_are_never_empty(self, tmp_path: Path) -> None:
        datagrams, connections = (compile_c(name, [], tmp_path) for name in ("datagrams", "load"))
        with socket.socket(type=socket.SOCK_DGRAM) as sink:
            sink.bind(("127.0.0.1", 0))
            assert lines([datagrams, *map(str, sink.getsockname()), "0"]) == [{"sent": 1}]
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(60)
            command: Command = [connections, *map(str, listener.getsockname()), "1", "0"]
            with Process(*command) as load, listener.accept()[0] as client:
                client.sendall(b"k")
                assert load.finish() == '{"answered": 1, "failed": 0}\n'

    def test_a_server_may_catch_up_but_must_not_drop_datagrams(self) -> None:
        def measure(share: str) -> Figures:
            with patch("cases.port.lines", return_value=[{"sent": 100}]):
                return under_load(lambda: [sys.executable, "-c", self.LATE_SERVER, share], "sink", Path())

        assert "cpu" in measure("1")
        with patch("harness.runs.CATCH_UP", 0.1), pytest.raises(Missing, match="it served only"):
            measure("0.9")

    def test_the_delay_of_a_write_is_awaited(self) -> None:
        writer = Mock(**dict.fromkeys(["cpu", "field", "proportional"], lambda *_: 0))
        script = """
import json, sys
print(json.dumps({"addr": "127.0.0.1:0"}), flush=True)
for asked, _ in enumerate(sys.stdin, 1):
    print(json.dumps({"delay": 2, "count": int(asked >= 4)}), flush=True)
"""
        with serving([sys.executable, "-c", script]) as observer:
            figures = measure_workers([writer, observer], Options(None, short=True), 1, 1, is_observed=True)
        assert figures["delay"] == 2


class TestRooms:
    def test_each_room_has_two_members_and_each_member_twenty_rooms(self) -> None:
        for members in (3, 8, 24, 48):
            rooms = chats.Chat(members, 1).rooms()
            assert {len(room) for room in rooms} == {2}
            assert {sum(member in room for room in rooms) for member in range(members)} == {20}

    def test_a_delivery_to_the_publisher_counts_but_has_no_latency(self) -> None:
        deliveries = [chats.Delivery(10, 10, is_remote=False), chats.Delivery(10, 11, is_remote=True)]
        figures = chats.figures_of(chats.Chat(2, 1), chats.Reading(10, 5, 100), chats.Reading(14, 6, 106), deliveries)
        assert figures == {"cpu": 0.5, "packets": 3, "latency": 1, "cores": 0.25, "share": 0.125}

    def test_a_missing_or_surplus_delivery_fails(self) -> None:
        reports = [{"deliveries": [[1, 2, True]]}] * 2
        with patch("cases.chats.ask_all", return_value=reports), patch("cases.chats.PATIENCE", 0):
            assert len(chats.collect([], 2)) == 2
            for due in (1, 3):
                with pytest.raises(Missing, match=f"2 deliveries were made instead of {due}"):
                    chats.collect([], due)

    def test_a_steady_load_that_fills_the_cpus_is_refused(self) -> None:
        with patch("cases.publishers.CPUS", [0, 1]):
            check_unsaturated({"cores": 1.2})
            with pytest.raises(Missing, match="needs 1.9 of 2 CPUs"):
                check_unsaturated({"cores": 1.9})


class TestEncryption:
    def test_a_program_that_contradicts_its_row_is_refused(self) -> None:
        with pytest.raises(Broken, match="it encrypts with AES-256-GCM, but its row is unencrypted"):
            Wire().check("AES-256-GCM")
        with pytest.raises(Broken, match="it does not encrypt"):
            Wire(is_encrypted=True).check("")

    def test_a_row_names_each_cipher_that_was_reported(self) -> None:
        wire = Wire(is_encrypted=True)
        for cipher in "bab":
            wire.check(cipher)
        assert wire.cipher() == "a or b"

    def test_only_the_wire_decides_whether_a_program_gets_a_key(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setenv("BENCH_SECRETS", "/of/the/user")

        def folder(wire: Wire) -> str:
            return subprocess.check_output(wire.command(["printenv", "BENCH_SECRETS"]), text=True).strip()

        assert folder(Wire()) == ""
        assert Path(folder(Wire(is_encrypted=True)), "pool.key").stat().st_mode & 0o777 == 0o600


class TestMembers:
    def test_a_death_is_known_when_the_last_survivor_has_reported_it(self, request: pytest.FixtureRequest) -> None:
        script = "import sys; print(sys.argv[1], flush=True); sys.stdin.read()"
        cluster = Cluster()
        request.addfinalizer(cluster.end)
        for name, output in {
            "a": "1 join b\n1 join c\na line of a log\n11 suspect c\n12 leave c",
            "b": "1 join a\n1 join b\n1 join c\n1 join d\n14.5 leave c",
        }.items():
            cluster.start(name, [sys.executable, "-c", script, output])
        assert wait([cluster], lambda cluster: len(cluster.reports) == 8, 60)[0] < inf
        assert cluster.known_dead_after(10, ["c"]) == 4.5
        assert cluster.known_dead_after(10, ["c", "d"]) == inf
        assert not cluster.is_whole()

    def test_a_member_that_ends_is_named_with_its_signal(self, request: pytest.FixtureRequest) -> None:
        cluster = Cluster()
        request.addfinalizer(cluster.end)
        cluster.start("a", [sys.executable, "-c", "input()"])
        cluster.signal(["a"], signal.SIGTERM)
        with pytest.raises(Missing, match="a has ended by SIGTERM"):
            wait([cluster], lambda _: False, 60)


@pytest.mark.skipif(bool(namespaces.lacks()), reason="needs the right to create namespaces")
class TestNamespaces:
    def test_a_signal_to_the_process_group_ends_the_run_and_not_only_its_members(self) -> None:
        script = "import harness, rig.namespaces as it; it.own_processes(); print(flush=True); input(); print('still running')"
        with Process(sys.executable, "-c", script, cwd=BENCH, stderr="lines", own_session=True) as run:
            run.line()
            # As `timeout` does.
            os.killpg(run.pid, signal.SIGTERM)
            with suppress(BrokenPipeError):
                run.send("")
            assert run.finish(128 + signal.SIGTERM) == "stopped by SIGTERM\n"


class TestDifferences:
    def row(self, own: Sequence[float], theirs: Sequence[float]) -> Row:
        return Row("time", duration(), list(own), "peer", list(theirs), limit=20)

    def test_a_difference_needs_samples_that_show_it(self) -> None:
        for own, theirs, expected in (
            ([5.9, 6.7, 7.7], [6.8, 7.6, 8.9], "the same"),
            ([1, 2, 3], [3, 3, 4], "the same"),
            ([1.3, 2.6] * 4, [1, 2] * 4, "1.3 × slower"),
            ([1.3, 2.6] * 4, [2, 1] * 4, "the same"),
            ([1.3, 2.6] * 3, [1, 2] * 3, "the same"),
            ([4, 14, 17], [1.2, 1.6, 6], "the samples overlap"),
            ([1, 1, 1], [1.04, 1.04, 1.04], "the same"),
            ([4.5] * 5, [4.2, 4.2, 4.24, 4.3, 4.3], "1.06 × slower"),
            ([1.4] * 5, [1] * 4, "too few samples"),
            ([1, 1, 1], [9, 9], "too few samples"),
            ([9], [1, 1, 1], "too few samples"),
            ([0, 0, 0], [0, 0, 0], "the same"),
            ([1, 1, 1], [2, 3, 20], "3 × faster"),
        ):
            assert self.row(own, theirs).comparison() == expected, (own, theirs)

    def test_a_ratio_within_the_noise_is_still_given(self) -> None:
        for own, theirs, expected in (
            ([3] * 5, [1] * 5, "3 × slower"),
            ([4, 6, 6, 6, 7], [5] * 5, "1.2 × slower, within the noise"),
            ([1] * 5, [1] * 5, "the same"),
            ([0] * 5, [0] * 5, "the same"),
            ([3] * 4, [1] * 4, "too few samples"),
            ([3] * 5, [], ""),
        ):
            assert self.row(own, theirs).ratio() == expected, (own, theirs)

    def test_a_time_limit_is_no_figure(self) -> None:
        for late in ([20.0], [3.0, 20, 20], [3.0, 4, 20, 20]):
            for row in (self.row([1, 1, 1], late), self.row(late, [1, 1, 1])):
                assert (row.middle(late), row.comparison()) == ("did not finish in 20 s", "")
        assert self.row([], []).spread([2, 3, 20]) == "3 s (n = 3, 1 unfinished)"


class TestTables:
    @pytest.fixture(autouse=True)
    def prepare(self) -> None:
        own, theirs = iter([16.0, 30.0, 20.0]), iter([15.0, 5.0, 10.0])
        self.samples = interleaved(
            {"gossip": lambda: {"x": next(own)}, "Go": lambda: {"x": next(theirs)}, "foca": absent}, 3
        )
        self.table = Table("case", "about")

    def add(self, peer: str, own: str = "gossip") -> Row:
        self.table.add("rate", rate(), self.samples, "x", peer, own=own)
        return self.table.rows[-1]

    def test_the_difference_is_that_of_the_medians(self) -> None:
        self.add("Go")
        row = "| rate | 20 /s (n = 3, −20 +50 %) | Go | 10 /s (n = 3, −50 +50 %) | 2 × faster |"
        assert self.table.markdown().endswith(row)
        assert self.table.markdown(with_leads=True).endswith(f"{row} 2.00 (1.07 to 6.00) |")

    def test_a_factor_is_never_below_one(self) -> None:
        words = [unit.compare(each) for unit in (duration(), rate(), cost()) for each in (0.25, 1.2)]
        expected = ["4 × faster", "1.2 × slower", "4 × slower", "1.2 × faster", "4 × less", "1.2 × more"]
        assert words == expected
        assert cost().compare(1.001) == "the same"

    def test_a_missing_peer_is_a_row_that_says_why(self) -> None:
        assert not self.add("foca").failed
        assert "| rate | 20 /s (n = 3, −20 +50 %) | foca | | not run: foca: no Go toolchain |" in self.table.markdown()

    def test_a_missing_result_of_this_library_is_a_failure(self) -> None:
        assert self.add("Go", own="foca").failed

    def test_numbers_have_three_digits(self) -> None:
        shown = [number(each) for each in (0.0, 0.00123, 0.126, 1.234, 12.0, 123.4, 1234567.0)]
        assert shown == ["0", "0.0012", "0.126", "1.23", "12", "123", "1,234,567"]


class TestBuilds:
    def table(self, file: str) -> Table:
        times = {"optimised": iter([1.0, 4.0, 5.0]), "plain": iter([2.0, 3.0, 10.0])}
        with (
            tempfile.TemporaryDirectory() as folder,
            patch("harness.builds.OPTIMISED", builds.given("optimised", folder)),
        ):
            Path(folder, file).touch()
            own = builds.each_build("gossip", lambda build: {"x": next(times[build.name])})
        samples = interleaved({**own, "peer": lambda: {"x": 1.0}}, 3)
        table = Table("case", "about")
        for peer in ("peer", ""):
            table.add("time", duration(), samples, "x", peer)
        return table

    def test_the_plain_build_runs_alone_if_the_optimised_one_lacks_the_file(self) -> None:
        table = self.table(builds.MODULE)
        assert (table.rows[0].ours, table.rows[0].is_optimised, table.changes) == ([2, 3, 10], False, [])

    def test_the_optimised_build_is_paired_with_the_plain_one_in_each_round(self) -> None:
        table = self.table(builds.LIBRARY)
        assert (table.rows[0].ours, table.rows[0].is_optimised) == ([1, 4, 5], True)
        # The ratio of the medians would be 0.75.
        assert [(row.peer, row.paired()) for row in table.changes] == [("the plain build", "2.00 (0.75 to 2.00)")]

    def test_samples_that_are_missing_zero_or_unfinished_are_not_paired(self) -> None:
        for theirs in ([], [1.0], [0.0, 1.0], [1.0, 20.0]):
            assert Row("time", duration(), [1, 2], "peer", theirs, limit=20).paired() == ""

    def test_a_given_plain_build_is_never_built(self) -> None:
        with pytest.raises(Missing, match="BENCH_PLAIN has no libgossip.so"):
            builds.Build("plain", BENCH).file(builds.LIBRARY)

    def test_a_given_former_library_is_never_built(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            with pytest.raises(Broken, match="which has no libgossip.so"):
                former_library(folder)
            (library := Path(folder, builds.LIBRARY).resolve()).touch()
            assert former_library(folder) == library

    def test_a_former_library_takes_the_last_turn(self, tmp_path: Path) -> None:
        (tmp_path / builds.LIBRARY).touch()
        with patch("harness.builds.FORMER_COMMIT", str(tmp_path)):
            contenders = builds.each_library("gossip", lambda build: build.folder)
        assert (list(contenders), contenders[FORMER]()) == (["gossip", FORMER], tmp_path.resolve())

    def test_a_folder_without_the_library_is_named(self) -> None:
        with pytest.raises(Broken, match="bench, which has neither libgossip.so"):
            builds.Build("optimised", BENCH).check()


class TestDocuments:
    @pytest.fixture(autouse=True)
    def prepare(self) -> None:
        figures = {"gossip": {"a": 1.0, "b": 3.0}, GO: {"a": 4.0, "b": 1.0}, FORMER: {"a": 2.0, "b": 3.0}}
        table = Table("case", "about", notes=["a note"])
        for figure, key, rounds in (("win", "a", 5), ("loss", "b", 5), ("hasty", "a", 4)):
            samples = interleaved({name: figures[name].copy for name in figures}, rounds)
            table.add(figure, duration(), samples, key, GO, settings="timeout 4 s", limit=20)
            table.headline()
        table.add("detail", duration(), samples, "b", GO)
        self.printed = table.markdown()
        self.result = store.Result(replace(table, changes=[]), QUIET, 60)
        self.with_changes = replace(self.result, table=table)

    def test_the_summary_has_one_table_and_asks_for_five_samples(self) -> None:
        rows = [
            f"| win | 1 s | {GO} (timeout 4 s) | 4 s | 4 × faster |",
            f"| loss | 3 s | {GO} (timeout 4 s) | 1 s | 3 × slower |",
            f"| hasty | 1 s | {GO} (timeout 4 s) | 4 s | too few samples |",
        ]
        build = ["", "The table shows the plain build."]
        assert document.summary([self.result]).splitlines()[2:] == [*rows, *build, "", QUIET.measured()]

    WANTED = (
        document.Chosen("case", "loss", "Go", "a loss"),
        document.Chosen("case", "win", "Go", "a win"),
    )

    def manual(self, results: list[store.Result]) -> str:
        return document.manual(results, self.WANTED)

    def readme(self, results: list[store.Result]) -> str:
        return document.readme(results, self.WANTED)

    def test_the_readme_names_the_peer_and_the_ratio_also_of_a_loss(self) -> None:
        assert self.readme([self.result]).splitlines()[2:] == [
            f"| a loss | 3 s | {GO} (timeout 4 s) | 1 s | 3 × slower |",
            f"| a win | 1 s | {GO} (timeout 4 s) | 4 s | 4 × faster |",
            "",
            document.CIPHERS,
        ]

    def test_the_manual_names_the_command_and_the_machine_of_each_row(self) -> None:
        later = store.Result(
            replace(self.result.table, case="later"), replace(QUIET, date="2031-01-01", hardware="z"), 1
        )
        lines = document.manual(
            [self.result, later], [*self.WANTED, self.WANTED[0]._replace(case="later")]
        ).splitlines()
        assert [row.split(" | ")[-1] for row in lines[2:5]] == ["`case` |", "`case` |", "`later` |"]
        assert lines[-2:] == [
            f'- `make bench CASE="case"` ran on 2030-01-01, on {QUIET.hardware}.',
            '- `make bench CASE="later"` ran on 2031-01-01, on z.',
        ]

    def test_a_row_without_a_result_says_so(self) -> None:
        for case, figure, peer in (("new", "win", "Go"), ("case", "new", "Go"), ("case", "win", "Redis")):
            for page in (document.readme, document.manual):
                text = page([self.result], [document.Chosen(case, figure, peer, "words")])
                assert f"| words | not measured yet | {peer} | not measured yet | |" in text

    def test_each_chosen_row_is_a_headline_of_its_case(self) -> None:
        """Otherwise it would stay without a result for ever."""
        samples = Mock(**{"of.return_value": [1.0], "has.return_value": False})
        runners = {"requests": "interleaved", "mapredis": "interleaved", "chat": "in_series"}
        results = store.load(case for case in CASES if case not in runners)
        for case, runner in runners.items():
            measure, table = CASES[case][0], Table(case, "")
            with patch.object(sys.modules[measure.__module__], runner, return_value=samples):
                measure(table, Options(None, short=False))
            results.append(store.Result(table, QUIET, 1))
        assert set(document.README_ROWS) <= set(document.MANUAL_ROWS)
        assert document.NOT_MEASURED not in document.manual(results)

    def test_every_page_names_the_build_of_each_row(self) -> None:
        for count, daggers, sentence in (
            (0, 0, "shows the plain"),
            (1, 1, "Rows with †"),
            (4, 0, "shows the optimised"),
        ):
            for row in self.result.table.rows[:count]:
                row.is_optimised = True
            # bench/results.md has the row twice: in its summary, and in the table of its case.
            for page, times in ((self.manual, 1), (document.summary, 1), (document.everything, 2)):
                assert sentence in page([self.result])
                assert page([self.result]).count("† |") == daggers * times

    def test_pages_have_the_losses(self) -> None:
        assert "| 3 × slower |\n" in document.everything([self.result])

    def test_each_case_names_its_commit_and_day(self) -> None:
        later = store.Result(
            replace(self.result.table, case="later"), replace(QUIET, date="2031-01-01", commit="def"), 1
        )
        assert "- `case`: Measured on 2030-01-01 with commit abc1234," in document.summary([self.result, later])
        assert "- `later`: Measured on 2031-01-01 with commit def," in document.summary([self.result, later])
        assert "later: about\n\nMeasured on 2031-01-01 with commit def," in document.everything([self.result, later])

    def test_a_busy_machine_is_named_on_every_page(self) -> None:
        busy = replace(self.result, machine=replace(QUIET, load=1.5))
        for page in (self.readme, self.manual, document.everything):
            assert "not idle" in page([busy])
            assert "not idle" not in page([self.result])

    def test_a_former_commit_is_compared_in_print(self) -> None:
        assert f"| win | 1 s (n = 5) | {FORMER} | 2 s (n = 5) | 2 × faster |" in self.printed

    def test_the_published_tables_are_those_of_the_stored_results(self) -> None:
        results = store.load(CASES)
        for page, text in (
            (pages.README, document.readme),
            (pages.PERFORMANCE, document.manual),
            (document.DOCUMENT, document.everything),
        ):
            assert text(results) in page.read_text(), f"{page.name} is stale: python3 bench/bench.py --pages"
        shown = {result.table.case for result in results if any(row.in_manual for row in result.table.rows)}
        assert shown <= set(HEADLINES)

    def test_a_stored_result_is_read_back_without_a_former_commit(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            store.save(self.with_changes, Path(folder))
            assert store.load(["other", "case"], Path(folder)) == [self.result]

    def test_the_table_of_faults_shows_time_outs_and_missing_rows(self) -> None:
        result: fault_table.Result = {"figures": {"by victims": [0, 51], "back": [0.2345, inf]}, "measured": ""}
        text = fault_table.text({"a": "a cut", "b": "a loss"}, {"a": result})
        assert "| a cut | | 0 / 51 | | | 0.2 s / over 90 s |\n| a loss: no result | | | | | |\n" in text

    def test_only_the_generated_part_of_a_page_is_replaced(self) -> None:
        page_with = "a\n<!-- written by x -->\nkept\n<!-- end -->\n<!-- written by y -->\n{}<!-- end -->\nb\n".format
        with tempfile.TemporaryDirectory() as folder:
            page = Path(folder) / "page.md"
            page.write_text(page_with("old\n"))
            pages.fill(page, "y", "new")
            assert page.read_text() == page_with("\nnew\n\n")

    def test_pictures_are_well_formed(self) -> None:
        for picture in (
            plot.lines("a & b", "members", {"<own>": [(100, 1.0), (1000, 2.0)], "none": [(100, 0.0)]}),
            plot.lines("nothing", "members", {}),
            plot.amounts("a & b", "ms", {"<a>": 1.0, "b": 0.0}),
            plot.amounts("nothing", "ms", {}),
        ):
            xml.dom.minidom.parseString(picture)

    def test_every_case_says_what_it_is_about(self) -> None:
        for name, (case, _) in CASES.items():
            assert case.__doc__, name


PUBLICATIONS = """Played on 2030-01-01 with commit abc1234.

running 1 test
seeds 5000 to 6999
WantedComesAtOnce             armed      5241 times in    384 seeds
replay with: GOSSIP_SEED=N cargo test -p gossip-core --test publications deployments -- --nocapture
0 of 2000 seeds failed: {}
.
test result: ok. 1 passed; 0 failed; 0 ignored; 0 measured; 105 filtered out; finished in 149.00s
"""
PROMISES = """seeds 100 to 499
BROKEN HealedFollows (Eventually) in 1 seeds: healed follows (rule 13)
    seed 193, at 67.463844s: n0#1 gets no event
BROKEN LeaveIsQuick (Timeliness) in 2 seeds: leave takes milliseconds (rule 17)
    seed 301, at 7s: n1#1 is late
    seed 193, at 9s: n2#1 is late
replay with: GOSSIP_SEED=N cargo test -p gossip-core --test promises deployments -- --nocapture
2 of 400 seeds failed: {193, 301}
seeds that block a release: 0
worst delay: 430.5ms beyond the limit of LeaveIsQuick, in seed 301
safety: 0 of 400 seeds failed
eventually: 1 of 400 seeds failed
timeliness: 2 of 400 seeds failed
test result: FAILED. 0 passed; 1 failed; 0 ignored; 0 measured; 105 filtered out; finished in 149.00s
"""


class TestCampaigns:
    def test_a_failed_run_is_written_with_its_broken_promises(self) -> None:
        name, text = campaigns.result(PROMISES)
        assert name == "promises"
        assert "\n| 400 | 2 | 0 | 1 | 2 | 430.5 ms |\n" in text
        assert "| `LeaveIsQuick` (timeliness) | 2 |\n| `HealedFollows` (eventually) | 1 |\n" in text
        assert "**The campaign failed.** Its commit was not recorded." in text

    def test_no_seed_of_the_run_is_written(self) -> None:
        _, text = campaigns.result(PROMISES)
        assert [seed for seed in ("100", "499", "193", "301") if seed in text] == []

    def test_the_commit_is_that_of_the_run(self) -> None:
        name, text = campaigns.result(PUBLICATIONS)
        assert name == "publications"
        assert "\n| 2,000 | 0 |\n\nThe campaign passed. Played on 2030-01-01 with commit abc1234." in text
        assert (stamp := campaigns.stamp()) in campaigns.result(f"{stamp}\n{PROMISES}")[1]

    def test_only_one_whole_run_is_accepted(self) -> None:
        unfinished, stopped = PROMISES.partition("test result")[0], PROMISES.replace("2 of 400", "2 of 250")
        for output in ("", unfinished, stopped, PROMISES + PUBLICATIONS):
            with pytest.raises(Broken):
                campaigns.result(output)

    def test_a_second_run_replaces_the_first_on_the_page(self, tmp_path: Path) -> None:
        page, saved = Path(shutil.copy(pages.RELIABILITY, tmp_path)), tmp_path / "output.txt"
        for output in (PROMISES, PUBLICATIONS, PUBLICATIONS.replace("abc1234", "def5678")):
            saved.write_text(output)
            with patch.object(pages, "RELIABILITY", page), patch.object(sys, "argv", ["campaigns.py", str(saved)]):
                campaigns.main()
        assert [page.read_text().count(word) for word in ("430.5 ms", "abc1234", "def5678")] == [1, 0, 1]
