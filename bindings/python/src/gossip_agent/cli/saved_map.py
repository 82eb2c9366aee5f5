"""The JSON in which `gossip map` saves entries, and the checks before it loads them again."""

import base64
import binascii
import codecs
import json
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from ..binding import value_preview
from ..config.files import encoding_of
from ..dashboard.entries import FORMAT_VERSION, KEY_MAX, VALUE_MAX, room_of
from ..status import USAGE, Failure

__all__ = ["SavedEntry", "SavedMap", "numbered", "read_saved_map"]

FIELDS = (
    "version", "pool", "key", "writer", "own", "written", "expires", "size", "text", "shortened", "value_base64", "number", "count",
)  # fmt: skip
HEAD_FIELDS = ("pool", "count", "total", "complete", "values")
"""Those of the first line of `/map.jsonl`."""
EXAMPLE = '{"key": "flags/dark", "text": "on"}'
ENTRY_MAX = 8 << 20
"""Characters of one entry: the longest value as text, with every byte escaped, and the other fields."""
CHUNK = 4 << 20
BETWEEN_ENTRIES = re.compile("[ \t\n\ufeff]*")
"""Files that were joined have a byte order mark in the middle."""


@dataclass(frozen=True)
class SavedEntry:
    """A shared entry. `expires` is a Unix time."""

    key: str
    value: bytes
    expires: float | None


@dataclass
class SavedMap:
    """The content of a valid file."""

    pool: int | None = None
    entries: list[SavedEntry] = field(default_factory=list)
    own: int = 0
    """The number of own entries, which only their members can write."""
    warnings: list[str] = field(default_factory=list)


class _Invalid(Exception):
    """The reason why a line is refused."""


class _Malformed(_Invalid):
    """A reason that an example helps with."""

    def __str__(self) -> str:
        return f"{self.args[0]}; a valid line is {EXAMPLE}"


def numbered(entries: Iterable[str]) -> Iterator[str]:
    """The lines of a saved map, from a JSON object for each entry.

    Each gets its `number` and the `count` of all, by which a load notices missing lines.
    """
    # All entries are read first: the agent disconnects a client that stalls, as this one does while a pager waits.
    lines = list(entries)
    return (f'{line[:-1]},"number":{number},"count":{len(lines)}}}\n' for number, line in enumerate(lines, 1))


def read_saved_map(read: Callable[[int], bytes], name: str, room_max: int, *, partial: bool = False) -> SavedMap:
    """Reads and checks a whole file. `read` returns fewer bytes than requested only at the end.

    Raises a `Failure` that names the line and the reason, or says that the entries need more than `room_max` bytes,
    or, unless `partial`, that the file was cut short.
    """
    saved = SavedMap()
    first_lines: dict[str, int] = {}
    room = 0
    text, tally = _Text(read), _Tally()
    try:
        for fields in text.objects():
            is_head = "count" in fields and "key" not in fields and "number" not in fields
            _check_format(fields, HEAD_FIELDS if is_head else FIELDS)
            saved.pool = _pool(fields, saved.pool)
            if is_head:
                tally.begin(_count(fields, "count", 0))
                if not _flag(fields, "complete", True):
                    saved.warnings.append(f"{name} was saved by an agent that had not received the whole map")
                continue
            entry = SavedEntry(_key(fields), _value(fields), _expiry(fields))
            tally.add(fields)
            if _flag(fields, "own"):
                saved.own += 1
                continue
            if entry.key in first_lines:
                raise _Invalid(f"the key {entry.key!r} is also in line {first_lines[entry.key]}")
            first_lines[entry.key] = text.line
            room += room_of(entry.key, len(entry.value))
            if room > room_max:
                raise _Invalid(f"the entries up to here need more than the agent's map_size of {room_max} bytes")
            saved.entries.append(entry)
    except _Invalid as error:
        raise Failure(f"line {text.line} of {name}: {error}; nothing was loaded", USAGE) from None
    for found, count, is_cut in () if partial else tally.gaps():
        if is_cut:
            reason = f"{name} was cut short: it has only the first {found} of {count} saved entries"
            raise Failure(f"{reason}; to load them anyway, add --partial; nothing was loaded", USAGE)
        saved.warnings.append(f"{name} has only {found} of {count} saved entries")
    return saved


class _Tally:
    """Finds out which entries of its dumps a file lacks. Users also sort, filter, extend and join such files."""

    def __init__(self) -> None:
        self._numbers: defaultdict[int, Counter[int]] = defaultdict(Counter)
        """For each `count`, how often each `number` occurs."""
        self._heads: list[list[int]] = []
        """For each first line of `/map.jsonl`, the entries that have followed it, and its `count`."""

    def begin(self, count: int) -> None:
        self._heads.append([0, count])

    def add(self, fields: dict[str, Any]) -> None:
        if "number" in fields or "count" in fields:
            number, count = _count(fields, "number", 1), _count(fields, "count", 1)
            if number > count:
                raise _Invalid("number is higher than count; remove both from an entry that you have added")
            self._numbers[count][number] += 1
        elif self._heads:
            self._heads[-1][0] += 1

    def gaps(self) -> Iterator[tuple[int, int, bool]]:
        """For each dump that lacks entries: how many it has, how many it had, and whether it lacks just its end."""
        yield from ((found, count, True) for found, count in self._heads if found < count)
        for count, numbers in self._numbers.items():
            if len(numbers) < count:
                yield len(numbers), count, max(numbers) == len(numbers)
            # Numbers repeat in joined dumps of equal length, but also where a user has copied a line.
            while numbers := numbers - Counter(numbers.keys()):
                if 1 < len(numbers) == max(numbers) < count:
                    yield len(numbers), count, True


class _Text:
    """A file of JSON objects, read piece by piece, so that a wrong file is refused at once however long it is."""

    def __init__(self, read: Callable[[int], bytes]) -> None:
        self.line = 1
        """The line of the current object, or of the error."""
        self._read = read
        self._decoder: codecs.IncrementalDecoder | None = None
        self._text = ""
        self._at = 0
        self._has_ended = False
        self._held = ""
        """A carriage return at the end of a piece, whose line feed may be in the next."""

    def objects(self) -> Iterator[dict[str, Any]]:
        parser = json.JSONDecoder(object_pairs_hook=_without_repeats)
        while self._find_next():
            if self._text[self._at] == "[":
                raise _Malformed("this is a list; write one object per line, for example with: jq -c '.[]'")
            if self._text[self._at] != "{":
                raise _Malformed("this is not a JSON object")
            try:
                fields, end = parser.raw_decode(self._text, self._at)
            except json.JSONDecodeError as error:
                raise self._syntax_error(error) from None
            except (ValueError, RecursionError):
                raise _Malformed("a number is too long, or the entry is nested too deeply") from None
            yield fields
            self._move_to(end)

    def _syntax_error(self, error: json.JSONDecodeError) -> _Invalid:
        is_last = "\n" not in self._text[error.pos :].rstrip()
        if is_last and not self._has_ended:
            return _Invalid(f"the entry is longer than {ENTRY_MAX} characters")
        if is_last and not self._text.rstrip().endswith("}"):
            return _Malformed("the file ends in the middle of an entry")
        begin = self.line
        self._move_to(min(error.pos, len(self._text.rstrip())))
        where = "" if self.line == begin else f", in the entry that begins in line {begin}"
        return _Malformed(f"invalid JSON{where}: {error.msg[0].lower()}{error.msg[1:].removesuffix(' at')}")

    def _find_next(self) -> bool:
        """Moves to the next object, and reads far enough that it is complete. Returns false at the end."""
        while True:
            blank = BETWEEN_ENTRIES.match(self._text, self._at)
            self._move_to(blank.end() if blank else self._at)
            if self._has_ended or len(self._text) - self._at >= ENTRY_MAX:
                return self._at < len(self._text)
            self._read_more()

    def _move_to(self, place: int) -> None:
        self.line += self._text.count("\n", self._at, place)
        self._at = place

    def _read_more(self) -> None:
        data = self._read(CHUNK)
        self._has_ended = len(data) < CHUNK
        if self._decoder is None:
            encoding, mark = encoding_of(data)
            self._decoder = codecs.getincrementaldecoder(encoding)()
            data = data[mark:]
        try:
            more = self._held + self._decoder.decode(data, self._has_ended)
        except UnicodeDecodeError as error:
            valid = self._held + error.object[: error.start].decode(error.encoding, "replace")
            self.line += self._text.count("\n", self._at) + _with_line_feeds(valid).count("\n")
            raise _Invalid(f"this is not {error.encoding.upper()}; save the file as UTF-8") from None
        self._held = "\r" if more.endswith("\r") and not self._has_ended else ""
        self._text = self._text[self._at :] + _with_line_feeds(more.removesuffix(self._held))
        self._at = 0


def _with_line_feeds(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _without_repeats(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    fields = dict(pairs)
    if len(fields) < len(pairs):
        raise _Malformed("a field is repeated")
    return fields


def _check_format(fields: dict[str, Any], known: tuple[str, ...]) -> None:
    # A file without a version has the first format.
    version = fields.get("version", FORMAT_VERSION)
    if type(version) is not int or version < 1:
        raise _Invalid(f"version must be the number {FORMAT_VERSION}")
    if version > FORMAT_VERSION:
        raise _Invalid(f"the format has version {version}, and this command reads version {FORMAT_VERSION}; update it")
    for name in fields:
        if name not in known:
            raise _Malformed(f"the field {name[:40]!r} is unknown; the fields are {', '.join(known)}")


def _pool(fields: dict[str, Any], earlier: int | None) -> int | None:
    pool = fields.get("pool")
    if pool is None:
        return earlier
    if type(pool) is not int or not 0 <= pool <= 255:
        raise _Invalid("pool must be a number from 0 to 255")
    if earlier not in (None, pool):
        raise _Invalid(f"the entry is of pool {pool}, and earlier ones are of pool {earlier}; use a file for each pool")
    return pool


def _count(fields: dict[str, Any], name: str, least: int) -> int:
    number = fields.get(name)
    if type(number) is not int or number < least:
        raise _Malformed(f"{name} must be a number of at least {least}")
    return number


def _flag(fields: dict[str, Any], name: str, default: bool = False) -> bool:
    flag = fields.get(name, default)
    if not isinstance(flag, bool):
        raise _Invalid(f"{name} must be true or false")
    return flag


def _utf8(text: object, name: str) -> bytes:
    if not isinstance(text, str):
        raise _Malformed(f"{name} must be text")
    try:
        return text.encode()
    except UnicodeEncodeError:
        raise _Invalid(f"{name} is not valid Unicode") from None


def _key(fields: dict[str, Any]) -> str:
    if "key" not in fields:
        raise _Malformed("the field key is missing")
    key = _utf8(fields["key"], "key")
    if not 1 <= len(key) <= KEY_MAX or b"\0" in key:
        raise _Invalid(f"the key has {len(key)} bytes, must have 1 to {KEY_MAX} and no zero byte")
    return key.decode()


def _value(fields: dict[str, Any]) -> bytes:
    """Errors never contain the value, which may be confidential."""
    encoded, text = fields.get("value_base64"), fields.get("text")
    if encoded is not None:
        try:
            value = base64.b64decode(_utf8(encoded, "value_base64"), validate=True)
        except binascii.Error:
            raise _Malformed("value_base64 is not base64") from None
        # If a user has edited only one of the two fields, loading the other would silently drop the edit.
        if text is not None and text != value_preview(value):
            raise _Invalid("text and value_base64 differ; remove the field that you did not edit, and size")
    elif text is None:
        raise _Malformed("the entry has no value; values are only saved with the control socket or the token")
    elif _flag(fields, "shortened"):
        raise _Invalid("the text is shortened, and value_base64 is missing")
    else:
        value = _utf8(text, "text")
    if len(value) > VALUE_MAX:
        raise _Invalid(f"the value has {len(value)} bytes, must have at most {VALUE_MAX}")
    size = fields.get("size", len(value))
    if type(size) is not int or size != len(value):
        raise _Invalid(f"size must be {len(value)}, the length of the value; remove size if you have edited the value")
    return value


def _expiry(fields: dict[str, Any]) -> float | None:
    expires = fields.get("expires")
    if expires is None:
        return None
    try:
        time = datetime.fromisoformat(expires)
    except (TypeError, ValueError):
        time = None
    if time is None or time.tzinfo is None:
        raise _Invalid("expires must be null, or a time with its zone such as 2030-01-31T12:00:00Z")
    return time.timestamp()
