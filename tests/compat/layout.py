"""Reads the layout of the types in the namespace `gossip` from a compiler's debug information (DWARF)."""

import difflib
import re
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field

# For each type or enumerator, by its full name, the facts that compiled code relies on.
Layout = dict[str, list[str]]

ENTRY = re.compile(r" <(\d+)><(\w+)>: .*\(DW_TAG_(\w+)\)")
ATTRIBUTE = re.compile(r" +<\w+> +DW_AT_(\w+) *: (?:\(indirect .*?\): )?(.*)")
TYPES = ("class_type", "structure_type", "union_type", "enumeration_type")
NUMBERS = ("byte_size", "alignment", "data_member_location", "data_bit_offset", "bit_size", "upper_bound")


@dataclass
class Entry:
    tag: str
    attributes: dict[str, str] = field(default_factory=dict)
    children: list[Entry] = field(default_factory=list)
    type: Entry | None = None

    @property
    def name(self) -> str:
        return self.attributes.get("name", "")


def parse(dump: str) -> Entry:
    """The tree in readelf's output."""
    path, by_offset = [Entry("root")], {}
    for line in dump.splitlines():
        if found := ATTRIBUTE.match(line):
            path[-1].attributes[found[1]] = found[2]
        elif found := ENTRY.match(line):
            entry = by_offset[f"<0x{found[2]}>"] = Entry(found[3])
            del path[int(found[1]) + 1 :]
            path[-1].children.append(entry)
            path.append(entry)
    for entry in by_offset.values():
        entry.type = by_offset.get(entry.attributes.get("type", ""))
    return path[1]


def describe(entry: Entry | None) -> str:
    if entry is None:
        return "void"
    if entry.tag == "typedef":
        return describe(entry.type)
    words = [entry.name or entry.tag, *(f"{key}={entry.attributes[key]}" for key in NUMBERS if key in entry.attributes)]
    if not (entry.tag in TYPES and entry.name):
        words += [f"({describe(child)})" for child in entry.children]
    return " ".join(words) + (f": {describe(entry.type)}" if entry.type else "")


def facts(kind: Entry) -> Iterator[str]:
    yield describe(kind)
    for child in kind.children:
        if child.tag in ("member", "inheritance"):
            yield describe(child)
        elif "virtuality" in child.attributes:
            # The table of virtual functions has the order of their declarations.
            yield f"virtual {describe(child)}"


def types_in(scope: Entry, prefix: str) -> Iterator[tuple[str, list[str]]]:
    for child in scope.children:
        name = f"{prefix}::{child.name}"
        if child.tag == "enumerator":
            yield name, [child.attributes["const_value"]]
        elif child.tag in TYPES and child.name and "declaration" not in child.attributes:
            yield name, list(facts(child))
        if child.tag in (*TYPES, "namespace"):
            yield from types_in(child, name)


def layout(source: str, *flags: str) -> Layout:
    everything = ["-gdwarf-5", "-fno-eliminate-unused-debug-types", "-femit-class-debug-always"]
    with tempfile.TemporaryDirectory() as folder:
        command = ["g++", "-std=c++17", *everything, *flags, "-c", "-x", "c++", "-", "-o", f"{folder}/types.o"]
        subprocess.run(command, input=source, text=True, check=True)
        dump = subprocess.check_output(["env", "LC_ALL=C", "readelf", "--debug-dump=info", command[-1]], text=True)
    (namespace,) = (each for each in parse(dump).children if (each.tag, each.name) == ("namespace", "gossip"))
    return dict(types_in(namespace, "gossip"))


def differences(former: Layout, today: Layout) -> list[str]:
    """How the types differ that have the same name in both. The name includes the inline namespace."""
    return [
        line
        for name in sorted(former.keys() & today.keys())
        for line in difflib.unified_diff(former[name], today[name], name, name, n=0, lineterm="")
    ]
