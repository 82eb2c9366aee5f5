"""Reads the rolls on the hosts' disks, to tell whether a start has to wait. design/ROLL.md has the format."""

import struct
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

HEAD = struct.Struct(">12sHQQQBH")
HOST = struct.Struct(">Q16sHHBB")
LISTED = 1


@dataclass(frozen=True)
class StoredRoll:
    disk: int
    version: tuple[int, int]
    # Whether the other hosts' seeds list each disk.
    hosts: dict[int, bool]


def read_roll(folder: Path) -> StoredRoll | None:
    try:
        content = (folder / "shop.map.hosts").read_bytes()
    except FileNotFoundError:
        return None
    _, _, disk, stamp, writer, _, count = HEAD.unpack_from(content)
    hosts, offset = {}, HEAD.size
    for _ in range(count):
        other, _, _, _, listing, name_length = HOST.unpack_from(content, offset)
        hosts[other] = listing == LISTED
        offset += HOST.size + name_length
    return StoredRoll(disk, (stamp, writer), hosts)


def has_most_of_roll(folders: Iterable[Path], are_all_seeds: bool) -> bool | None:
    """Whether the hosts with these folders are more than half of their newest roll. `None` if they have none."""
    rolls = [roll for roll in map(read_roll, folders) if roll]
    hosts = max(rolls, key=lambda roll: roll.version).hosts if rolls else {}
    if not hosts:
        return None
    present = hosts.keys() & {roll.disk for roll in rolls}
    absent = [disk for disk, is_listed in hosts.items() if disk not in present and not (are_all_seeds and is_listed)]
    return len(present) > len(absent) or not absent
