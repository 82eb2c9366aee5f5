"""The codec."""

from harness.case import Options
from harness.peers import GO
from harness.programs import Broken, Peer, gossip_bench
from harness.runs import Command, Figures, interleaved, lines
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import rate

FIGURES = {
    "alive out": ratio(20),
    "alive in": ratio(20),
    "compound of 20 out": ratio(20),
    "compound of 20 in": ratio(20),
    "lzw 1400 out": ratio(2),
    "lzw 1400 in": ratio(10),
    "aes-gcm 1400 out": ratio(3),
    "aes-gcm 1400 in": ratio(3),
}


def codec(table: Table, options: Options) -> None:
    """encoding and decoding, compared with memberlist's own functions"""
    peer = Peer("memberlist")
    sizes: dict[str, set[float]] = {}

    def rates(command: Command) -> Figures:
        told = lines(command)
        for line in told:
            sizes.setdefault(str(line["figure"]), set()).add(line["bytes"])
        return {str(line["figure"]): 1e9 / line["ns"] for line in told}

    samples = interleaved(
        {"gossip": lambda: rates([gossip_bench(), "codec"]), GO: lambda: rates([peer.path(), "codec"])},
        options.rounds(HEADLINE_SAMPLES),
    )
    for figure, goal in FIGURES.items():
        if len(sizes.get(figure, set())) > 1:
            raise Broken(f"{figure}: the contenders produce different sizes: {sizes[figure]} bytes")
        table.add(f"codec: {figure}", rate("k/s", 1e-3), samples, figure, GO, goal)
    table.note(
        "“out” is encoding and “in” is decoding, including the parts of a compound. As in a real node, this library "
        "reuses its buffers, coders and ciphers, and memberlist creates new ones."
    )
