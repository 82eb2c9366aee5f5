"""Suggests the intended setting for an unknown name. A similar spelling alone is not enough for a suggestion."""

from collections.abc import Collection

__all__ = ["meant_by"]

OTHER_NAMES = {
    "seeds": "join joins join_members join_addrs start_join retry_join peers seed_nodes",
    "key_file": "key keys secret_key keyring keyring_file encrypt encrypt_key",
    "name": "node_name",
    "bind_addr": "bind bind_address",
    "bind_port": "port",
    "advertise_addr": "advertise advertise_address",
    "meta": "metadata",
    "label": "cluster_label",
    "tcp_timeout": "stream_timeout",
    "retransmit_mult": "retransmit_factor",
    "push_pull_interval": "pull_push_interval",
    "reconnect_interval": "retry_interval rejoin_interval",
    "gossip_to_the_dead_time": "gossip_to_dead_nodes_time",
    "enable_compression": "compression compression_enabled",
}
"""What other programs, most of them in Go, call these settings."""


def meant_by(name: str, known: Collection[str]) -> str | None:
    """The setting that has this name in another style or program, or with one typing error."""
    given = _letters(name.removesuffix("_ms"))
    spellings = {_letters(other): key for key in known for other in (key, *OTHER_NAMES.get(key, "").split())}
    if given in spellings:
        return spellings[given]
    return next((key for key in known if _is_typo(given, key)), None)


def _letters(name: str) -> str:
    """The same for `probe_interval`, `probe-interval` and `ProbeInterval`."""
    return "".join(filter(str.isalnum, name)).lower()


def _is_typo(given: str, key: str) -> bool:
    """Whether one letter is missing, added or wrong, or two are swapped."""
    right = _letters(key)
    # With another first letter, it is usually another word: `reset`, `mode`.
    if given[:1] != right[:1]:
        return False
    same = next((at for at, (one, other) in enumerate(zip(given, right, strict=False)) if one != other), None)
    if same is None:
        return abs(len(given) - len(right)) == 1
    # So is a short word with another letter: `max_size`.
    has_short_words = all(word in given for word in key.split("_") if len(word) <= 3)
    given, right = given[same:], right[same:]
    is_replaced = given[1:] == right[1:] and has_short_words
    return is_replaced or right in (given[1:], right[0] + given, given[1::-1] + given[2:])
