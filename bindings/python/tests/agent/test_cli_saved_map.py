"""The JSON that `gossip map --load` reads."""

import base64
import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
from cli import DONE, USAGE, run

from .fakes import FakeAgent, Json, fake_agent

# Written by the first release with this format. Later ones must read it too.
VERSION_1 = """\
{"version":1,"pool":1,"key":"caf\\u00e9","writer":"a","own":false,"written":"2026-01-01T00:00:00.000Z","expires":null,\
"size":4,"text":"caf\\\\xe9","shortened":false,"value_base64":"Y2Fm6Q=="}
{"version":1,"pool":1,"key":"web","writer":"a","own":true,"expires":null,"value_base64":""}
{"key":"日本","text":"on","expires":"2030-01-01T01:00:00+01:00"}
"""
ENTRIES = [("café", b"caf\xe9", None), ("日本", b"on", 1893456000)]
ROOM = {"pool": 1, "map_size": 2 << 20, "live": 0, "deletions": 0, "needed": 0, "reclaimed": 0, "free": 2 << 20}


@dataclass
class Load:
    """A run of `gossip map --load`, and the requests that it has made."""

    done: subprocess.CompletedProcess[str]
    fake: FakeAgent

    @property
    def entries(self) -> list[tuple[str, bytes, float | None]]:
        assert self.done.returncode == DONE, self.done.stderr
        entries = (entry for body in self.fake.bodies("load") for entry in body["entries"])
        return [(entry["key"], base64.b64decode(entry["data"]), entry.get("expires")) for entry in entries]

    @property
    def pool(self) -> int | None:
        """The pool that the file names."""
        return self.fake.bodies("room")[-1].get("pool")

    @property
    def own(self) -> int:
        return int(json.loads(self.done.stdout)["own"])

    @property
    def warnings(self) -> list[str]:
        return [line.removeprefix("gossip: warning: ") for line in self.done.stderr.splitlines()]

    @property
    def error(self) -> str:
        assert (self.done.returncode, self.done.stdout, self.fake.bodies("load")) == (USAGE, "", []), self.done
        return self.done.stderr.splitlines()[-1].removeprefix("gossip: ")


@pytest.fixture(autouse=True)
def own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def accept(path: str, body: Json) -> Json:
    answer = ROOM if path == "/control/room" else {"pool": 1, "loaded": len(body["entries"]), "expired": 0}
    return {**answer, "complete": True}


def load(file: str, *options: str) -> Load:
    with fake_agent(accept) as fake:
        return Load(run(Path.cwd(), "map", "--load", file, *options, "--json", "--agent", fake.address), fake)


def read(data: bytes, *options: str) -> Load:
    Path("map.json").write_bytes(data)
    return load("map.json", *options)


def assert_is_version_1(loaded: Load) -> None:
    assert (loaded.entries, loaded.pool, loaded.own, loaded.warnings) == (ENTRIES, 1, 1, [])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r", " \n\n", "\n\ufeff"])
def test_encodings_and_line_endings(encoding: str, end: str) -> None:
    assert_is_version_1(read(VERSION_1.replace("\n", end).encode(encoding)))


def test_objects_may_be_indented() -> None:
    indented = "\n".join(json.dumps(json.loads(line), indent=2) for line in VERSION_1.splitlines())

    assert_is_version_1(read(indented.encode()))


def test_a_blank_file_loads_only_with_an_option() -> None:
    blank = b"\xef\xbb\xbf\r\n"
    assert "add --partial" in read(blank).error

    loaded = read(blank, "--partial")
    assert (loaded.entries, loaded.pool, loaded.own) == ([], None, 0)


@pytest.mark.slow
def test_lines_are_counted_across_the_pieces_of_a_long_file() -> None:
    entries = "".join(f'{{"key":"é{number}","text":"v"}}\r\n' for number in range(50))
    # Wherever a piece ends, it splits a line ending in one of the two files.
    for shift in ("", " "):
        text = shift + "\r\n" * (5 << 20) + entries
        assert len(read(text.encode("utf-16")).entries) == 50
        assert read(text.encode() + b"\xff").error.startswith(f"line {(5 << 20) + 51} ")


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ('{"key":"k","text":"v",}', "invalid JSON"),
        ('{"key":"k","te', "ends in the middle of an entry"),
        ("[]", "this is a list"),
        ("key=value", "not a JSON object"),
        ('{"version":2,"new":1}', "has version 2"),
        ('{"version":"1"}', "version must be the number 1"),
        ('{"key":"k","text":"v","ttl":5}', "the field 'ttl' is unknown"),
        ('{"key":"k","key":"l","text":"v"}', "a field is repeated"),
        ('{"key":"日本","text":"v"}', "also in line 3"),
        ('{"key":"k","text":"v","pool":2}', "a file for each pool"),
        ('{"text":"v"}', "key is missing"),
        ('{"key":"","text":"v"}', "must have 1 to 255"),
        ('{"key":"\\ud800","text":"v"}', "not valid Unicode"),
        ('{"key":"k","text":null,"value_base64":null}', "has no value"),
        ('{"key":"k","text":"v","shortened":true}', "the text is shortened"),
        ('{"key":"k","text":"caf\\\\xe9","size":4}', "size must be 7"),
        ('{"key":"k","text":"off","value_base64":"b24="}', "text and value_base64 differ"),
        ('{"key":"k","value_base64":"b24é"}', "not base64"),
        ('{"key":"k","text":"v","own":"no"}', "own must be true or false"),
        ('{"key":"k","text":"v","expires":"2030-01-01T00:00:00"}', "with its zone"),
        pytest.param('{"key":"k","text":"%s"}' % ("v" * (1 << 20) + "v"), "must have at most", id="long"),
        pytest.param('{"key":' + "[" * 100_000, "", id="deep"),
    ],
)
def test_an_invalid_entry_is_refused_with_its_line(line: str, reason: str) -> None:
    assert re.fullmatch(
        f"line 4 of map.json: .*{reason}.*; nothing was loaded", read((VERSION_1 + line).encode()).error
    )


def test_an_endless_file_is_refused() -> None:
    assert re.search("line 1 .* not a JSON object", load("/dev/zero").error)


def dump(prefix: str = "k", count: int = 5) -> list[str]:
    return [f'{{"key":"{prefix}{n}","text":"on","number":{n + 1},"count":{count}}}\n' for n in range(count)]


def response(count: int = 5, complete: bool = True) -> list[str]:
    head = {"pool": 1, "count": count, "total": count, "complete": complete, "values": True}
    return [f"{json.dumps(line)}\n" for line in (head, *({"key": f"r{n}", "text": "on"} for n in range(count)))]


def read_lines(lines: list[str]) -> Load:
    return read("".join(lines).encode())


@pytest.mark.slow
@pytest.mark.parametrize("lines", [dump(), response()], ids=["dump", "response"])
def test_a_file_is_refused_wherever_it_was_cut(lines: list[str]) -> None:
    data = "".join(lines).encode()
    for end in range(1, len(data) - 1):
        assert re.search("was cut short|ends in the middle", read(data[:end]).error), data[:end]


@pytest.mark.parametrize("lines", [dump(), response()], ids=["dump", "response"])
def test_a_file_may_lack_its_last_line_ending_and_with_an_option_more(lines: list[str]) -> None:
    assert len(read("".join(lines).encode()[:-1]).entries) == 5
    assert len(read("".join(lines[:-2]).encode(), "--partial").entries) == 3


@pytest.mark.parametrize(
    "lines",
    [
        dump()[:3] + dump("l"),
        dump("l", 2) + dump()[:3],
        response()[:4] + dump(),
        dump()[:3] + response(),
        dump()[2::-1],
    ],
)
def test_a_cut_is_noticed_in_joined_and_sorted_files(lines: list[str]) -> None:
    assert re.search("only the first 3 of 5 saved entries; .*--partial; nothing was loaded", read_lines(lines).error)


def test_a_dump_may_be_sorted_joined_extended_and_filtered() -> None:
    copied = dump()[0].replace("k0", "copy")
    for lines in (dump()[::-1], dump() + dump("l"), [*dump(), copied, '{"key":"new","text":""}']):
        saved = read_lines(lines)
        assert len(saved.entries) == len(lines) and not saved.warnings
    assert read_lines(dump()[1:3]).warnings == ["map.json has only 2 of 5 saved entries"]
    empty = read_lines(response(0))
    assert (empty.entries, empty.pool, empty.own) == ([], 1, 0)
    assert "had not received the whole map" in read_lines(response(complete=False)).warnings[0]


@pytest.mark.parametrize(
    "line", ["a=b", "[1]", '{"key":"k","value":"v"}', '{"key":"k"}', '{"key":"k","text":1}', '{"key":{}', "{'key':1}"]
)
def test_an_error_shows_a_valid_line(line: str) -> None:
    error = read_lines([line, "\n\n"]).error
    assert error.startswith("line 1 of")
    example = error.partition("a valid line is ")[2].partition(";")[0]
    assert len(read_lines([example]).entries) == 1
