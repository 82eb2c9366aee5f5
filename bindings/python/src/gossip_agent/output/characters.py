"""What a terminal shows as one character, and how wide it is."""

import re
import unicodedata
from collections.abc import Iterator

__all__ = ["clusters", "is_text", "width"]

JOINER, NON_JOINER = "\u200d", "\u200c"
EMOJI_STYLE = "\ufe0f"
EMOJI = range(0x1F000, 0x1FB00)
SKIN_TONES = range(0x1F3FB, 0x1F400)
FLAG_LETTERS = range(0x1F1E6, 0x1F200)
TAGS = range(0xE0020, 0xE0080)
FLAG_OF_REGION = re.compile("\U0001f3f4[\U000e0030-\U000e0039\U000e0061-\U000e007a]{3,6}\U000e007f")


def is_text(text: str, index: int) -> bool:
    """Whether a character can be shown as it is.

    Joiners are part of emoji, and of words in Persian and Indic scripts. After ASCII they would only hide a difference
    between two names. Emoji that are newer than Python's tables are text too.
    """
    character = text[index]
    if character.isprintable() or ord(character) in EMOJI:
        return True
    if character in (JOINER, NON_JOINER) and index > 0:
        before = text[index - 1]
        return not before.isascii() and (before.isprintable() or ord(before) in EMOJI)
    if ord(character) in TAGS:
        flags = FLAG_OF_REGION.finditer(text, max(index - 7, 0), index + 7)
        return any(flag.start() < index < flag.end() for flag in flags)
    return False


def clusters(text: str) -> Iterator[str]:
    """Each character with the marks, joined emoji and skin tones that belong to it."""
    start = 0
    for index in range(1, len(text)):
        if not _continues(text, start, index):
            yield text[start:index]
            start = index
    if text:
        yield text[start:]


def _continues(text: str, start: int, index: int) -> bool:
    character = text[index]
    if unicodedata.category(character) in ("Mn", "Me", "Cf"):
        return True
    if ord(character) in FLAG_LETTERS:
        return index == start + 1 and ord(text[start]) in FLAG_LETTERS
    if ord(character) in SKIN_TONES or text[index - 1] == JOINER:
        return ord(text[start]) in EMOJI or unicodedata.category(text[start]) == "So"
    return False


def width(text: str) -> int:
    """The width of the text in terminal columns."""
    if text.isascii():
        return len(text)
    return sum(map(_cluster_width, clusters(text)))


def _cluster_width(cluster: str) -> int:
    first = cluster[0]
    if unicodedata.category(first) in ("Mn", "Me", "Cf"):
        return 0
    is_emoji = EMOJI_STYLE in cluster or (len(cluster) > 1 and ord(first) in EMOJI)
    return 2 if is_emoji or unicodedata.east_asian_width(first) in "WF" else 1
