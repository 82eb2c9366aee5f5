"""The codec."""

from harness.case import Options
from harness.programs import Broken, Peer, ours
from harness.runs import Command, Figures, interleaved, lines
from harness.tables import Table, at_least

GO = "Go memberlist"
FIGURES = {
    "alive out": at_least(20),
    "alive in": at_least(20),
    "compound of 20 out": at_least(20, noise=15),
    "compound of 20 in": at_least(20, noise=17),
    "lzw 1400 out": at_least(2),
    "lzw 1400 in": at_least(10),
    "aes-gcm 1400 out": at_least(3),
    "aes-gcm 1400 in": at_least(3, noise=2.5),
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
        {"ours": lambda: rates([ours(), "codec"]), GO: lambda: rates([peer.path(), "codec"])}, options.rounds(3)
    )
    for figure, goal in FIGURES.items():
        if len(sizes.get(figure, set())) > 1:
            raise Broken(f"{figure}: the contenders produce different sizes: {sizes[figure]} bytes")
        table.add(figure, "k/s", samples, figure, peer=GO, goal=goal, scale=1e-3)
        if figure == "alive in":
            table.headline("membership messages decoded")
    table.note(
        "“out” is encoding and “in” is decoding, including the parts of a compound. As in a real node, this library "
        "reuses its buffers, coders and ciphers, and memberlist creates new ones."
    )
