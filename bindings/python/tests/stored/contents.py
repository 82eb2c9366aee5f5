"""What the files in `samples` contain. The library wrote each of them, at the commit in its name. Never edit them."""

SAVED = {
    "flags/dark": b"on",
    "empty": b"",
    "binary": bytes(range(256)) * 4,
    "not text": b"\xff\xfe\0",
    "looks escaped": rb"\xff \u00e9",
    "größe/日本語/🙂": "Zürich 🙂".encode(),
    "e\u0301": b"two code points",
    "\u00e9": b"one code point",
    ' "a"\t\\b\n\x1b\u2028\ufeff': b'{"lines": "\r\n"}\n',
    "k" * 255: b"x" * 256,
    "cut in a character": b"x" * 255 + "é".encode(),
    "lease": b"until 2200",
}
"""The shared entries of most samples. Only the last one expires. Each writer also had an own entry, `load`."""

DELETED = {"deleted long ago": b"back", "gelöscht/削除": b"back"}
"""The entries of each `earlier.map`. The sample beside it has their deletions."""

PADDING = {f"padding/{number}": bytes(600_000) for number in range(2)}
SURPLUS = {f"surplus/{number}": bytes([number]) * 2000 for number in range(5)}

DUMPS = {
    "5199ea8-list.json": (["flags/dark", "empty", "größe/日本語/🙂"], 1),
    "81e7019-empty.json": ([], 0),
    "81e7019-list.json": (["flags/dark"], 1),
    "b3f0abe9-route.json": (["empty", "e\u0301"], 0),
    **{
        f"{commit}-dump.json": (list(SAVED), 0)
        for commit in ("81e7019", "b3f0abe9", "998e98fb", "9dabd25e", "dc78c123", "a914bf00", "d586d121")
    },
}
"""The output of `gossip map --dump`, `--json` and `/map.jsonl` for pool 7: its shared keys, and how many own entries."""

MAP_FILES = {
    "5cd2e329-empty.map": {},
    "5cd2e329-earlier.map": DELETED | {"flags/dark": b"off"},
    "5cd2e329-entries.map": SAVED,
    "a914bf00-earlier.map": DELETED | {"flags/dark": b"off"},
    "a914bf00-entries.map": SAVED,
    "d586d121-earlier.map": DELETED | {"flags/dark": b"off"},
    "d586d121-entries.map": SAVED,
}
"""The `map_file` of pool 7 of the node "ada". The later files also have an entry `expired`, which lived for seconds."""

WORKERS = {
    # Two workers that never met have saved this file in turn.
    "81ca182f": (SAVED, {"ada", "bob"}),
    # These workers were killed, so only their journals have SAVED and the deletions. One of the journals is sealed.
    "464c9418": (SAVED, {"ada", "bob"}),
    # The writer was on another host, so the only journal is that of the saver.
    "464c9418-large": (SAVED | PADDING, {"bob"}),
    # The entries didn't fit into the workers' `map_size` of 4 KiB, so an empty journal has stayed.
    "886b18a7-overfull": (SAVED | SURPLUS, None),
    # These workers were killed too.
    "a914bf00": (SAVED | PADDING, {"ada", "bob"}),
    # So were these. They had three seed hosts, so the folder also has the note for the last host.
    "d586d121": (SAVED | PADDING, {"ada", "bob"}),
}
"""The folders of the application "shop": their entries, and the workers that wrote SAVED."""

KEY_FILES = {
    "998e98fb-created.key": [bytes(range(32))],
    "998e98fb-rotating.key": [b"\xfb\xff" * 12, bytes(range(32)), bytes(16)],
    "a914bf00-rotating.key": [b"\xfb\xff" * 12, bytes(range(32)), bytes(16)],
    "d586d121-rotating.key": [b"\xfb\xff" * 12, bytes(range(32)), bytes(16)],
}
"""The keys of each file, beginning with the primary one."""
