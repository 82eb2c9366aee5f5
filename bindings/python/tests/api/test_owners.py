"""`owners` passes keys and names on unchanged. The core tests the spread."""

import gossip
import pytest

NAMES = ["ada", "bob", "cy", "zoë", "\udcff", "a\0b", "", *(f"node-{number}" for number in range(20))]
MEMBERS = [gossip.Member(name=name, host="192.0.2.1", port=7946) for name in NAMES]


def fnv1a(data: bytes) -> int:
    h = 0xCBF29CE484222325
    for byte in data:
        h = (h ^ byte) * 0x100000001B3 % 2**64
    return h


def score_by_the_manual(key: bytes, name: str) -> int:
    h = fnv1a(key) ^ fnv1a(name.encode("utf-8", "surrogateescape"))
    h = (h ^ (h >> 30)) * 0xBF58476D1CE4E5B9 % 2**64
    h = (h ^ (h >> 27)) * 0x94D049BB133111EB % 2**64
    return h ^ (h >> 31)


@pytest.mark.parametrize("key", [b"user:42", b"", b"a\0b", "größe".encode(), b"\xff"])
def test_the_order_is_that_of_the_manual(key: bytes) -> None:
    assert score_by_the_manual(b"user:42", "ada") == 0x0627DABC65C75A0B
    expected = sorted(MEMBERS, key=lambda member: -score_by_the_manual(key, member.name))

    assert gossip.owners(key, MEMBERS) == expected
    assert gossip.owners(key.decode("utf-8", "surrogateescape"), reversed(MEMBERS)) == expected
    assert gossip.owners(memoryview(key), MEMBERS) == expected
    for count in (0, 1, 3, 10**30):
        assert gossip.owners(bytearray(key), MEMBERS, count) == expected[:count]
    assert gossip.owners(key, []) == []


def test_wrong_arguments_are_named() -> None:
    with pytest.raises(TypeError, match="key must be str or bytes, not int"):
        gossip.owners(42, MEMBERS)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="Member objects, not str"):
        gossip.owners("key", ["ada"])  # type: ignore[list-item]
    with pytest.raises(ValueError, match="negative"):
        gossip.owners("key", MEMBERS, -1)
