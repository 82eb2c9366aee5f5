"""The comparison of C++ layouts notices what can break a program, and ignores what can't."""

import pytest
from layout import differences, layout

SOURCE = """namespace gossip { inline namespace v1 {
    enum class step { accept, speak };
    struct delegate { virtual void join(int); virtual void leave(int); };
    class options { long size; bool first; bool last; struct inner { char text[2]; }; };
} }"""


def differs(old: str, new: str, namespace: str = "v1") -> bool:
    assert old in SOURCE
    return bool(differences(layout(SOURCE), layout(SOURCE.replace(old, new).replace("v1", namespace))))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("virtual void leave", "virtual void update(); virtual void leave"),
        ("join(int); virtual void leave", "leave(int); virtual void join"),
        ("join(int)", "join(long)"),
        ("bool last;", "bool last; bool in_the_padding;"),
        ("first; bool last", "last; bool first"),
        ("long size", "double size"),
        ("text[2]", "text[3]"),
        ("accept, speak", "speak, accept"),
    ],
)
def test_a_changed_layout_needs_a_new_namespace(old: str, new: str) -> None:
    assert differs(old, new)
    assert not differs(old, new, namespace="v2")


@pytest.mark.parametrize(
    ("old", "new"), [("long", "void reset(); long"), ("enum", "struct more {}; enum"), ("speak", "speak, require")]
)
def test_methods_types_and_enumerators_can_be_added(old: str, new: str) -> None:
    assert not differs(old, new)
