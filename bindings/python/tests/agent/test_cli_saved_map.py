"""The JSON that `gossip map --load` reads."""

import io
import json

import pytest
from gossip_agent.cli import saved_map
from gossip_agent.cli.saved_map import SavedEntry, SavedMap, numbered, read_saved_map
from gossip_agent.status import Failure

# Written by the first release with this format. Later ones must read it too.
VERSION_1 = """\
{"version":1,"pool":1,"key":"caf\\u00e9","writer":"a","own":false,"written":"2026-01-01T00:00:00.000Z","expires":null,\
"size":4,"text":"caf\\\\xe9","shortened":false,"value_base64":"Y2Fm6Q=="}
{"version":1,"pool":1,"key":"web","writer":"a","own":true,"expires":null,"value_base64":""}
{"key":"日本","text":"on","expires":"2030-01-01T01:00:00+01:00"}
"""
SAVED = SavedMap(1, [SavedEntry("café", b"caf\xe9", None), SavedEntry("日本", b"on", 1893456000)], own=1)


def read(data: bytes) -> SavedMap:
    return read_saved_map(io.BytesIO(data).read, "map.json", 2 << 20)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r", " \n\n", "\n\ufeff"])
def test_encodings_and_line_endings(encoding: str, end: str) -> None:
    assert read(VERSION_1.replace("\n", end).encode(encoding)) == SAVED


def test_objects_may_be_indented_and_the_file_empty() -> None:
    assert read("\n".join(json.dumps(json.loads(line), indent=2) for line in VERSION_1.splitlines()).encode()) == SAVED
    assert read(b"") == read(b"\xef\xbb\xbf\r\n") == SavedMap()


def test_lines_are_counted_across_the_pieces_of_a_long_file(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(saved_map, "ENTRY_MAX", 40)
    text = "".join(f'{{"key":"é{number}","text":"v"}}\r\n' for number in range(50))
    for size in range(4, 40):
        monkeypatch.setattr(saved_map, "CHUNK", size)
        assert len(read(text.encode("utf-16")).entries) == 50
        with pytest.raises(Failure, match="line 51 "):
            read(text.encode() + b"\xff")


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
    with pytest.raises(Failure, match=f"^line 4 of map.json: .*{reason}.*; nothing was loaded$"):
        read((VERSION_1 + line).encode())


def test_an_endless_file_is_refused() -> None:
    with pytest.raises(Failure, match="line 1 .* not a JSON object"):
        read_saved_map(bytes, "/dev/zero", 1 << 20)


def dump(prefix: str = "k", count: int = 5) -> list[str]:
    return list(
        numbered(
            json.dumps({"key": f"{prefix}{number}", "text": "on"}, separators=(",", ":")) for number in range(count)
        )
    )


def response(count: int = 5, complete: bool = True) -> list[str]:
    head = {"pool": 1, "count": count, "total": count, "complete": complete, "values": True}
    return [f"{json.dumps(line)}\n" for line in (head, *({"key": f"r{n}", "text": "on"} for n in range(count)))]


def read_lines(lines: list[str]) -> SavedMap:
    return read("".join(lines).encode())


@pytest.mark.parametrize("lines", [dump(), response()])
def test_a_file_is_refused_wherever_it_was_cut(lines: list[str]) -> None:
    data = "".join(lines).encode()
    for end in range(1, len(data) - 1):
        with pytest.raises(Failure, match="was cut short|ends in the middle"):
            read(data[:end])
    assert len(read(data[:-1]).entries) == 5
    cut = "".join(lines[:-2]).encode()
    assert len(read_saved_map(io.BytesIO(cut).read, "map.json", 1 << 20, partial=True).entries) == 3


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
    with pytest.raises(Failure, match="only the first 3 of 5 saved entries; .*--partial; nothing was loaded"):
        read_lines(lines)


def test_a_dump_may_be_sorted_joined_extended_and_filtered() -> None:
    copied = dump()[0].replace("k0", "copy")
    for lines in (dump()[::-1], dump() + dump("l"), [*dump(), copied, '{"key":"new","text":""}']):
        saved = read_lines(lines)
        assert len(saved.entries) == len(lines) and not saved.warnings
    assert read_lines(dump()[1:3]).warnings == ["map.json has only 2 of 5 saved entries"]
    assert read_lines(response(0)) == SavedMap(pool=1)
    assert "had not received the whole map" in read_lines(response(complete=False)).warnings[0]


@pytest.mark.parametrize(
    "line", ["a=b", "[1]", '{"key":"k","value":"v"}', '{"key":"k"}', '{"key":"k","text":1}', '{"key":{}', "{'key':1}"]
)
def test_an_error_shows_a_valid_line(line: str) -> None:
    with pytest.raises(Failure, match="^line 1 of") as caught:
        read_lines([line, "\n\n"])
    example = str(caught.value).partition("a valid line is ")[2].partition(";")[0]
    assert len(read_lines([example]).entries) == 1
