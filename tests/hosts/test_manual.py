"""Each program of docs/embedding.md compiles, and ends with 0."""

import re

import pytest
from rig.commands import run
from rig.namespaces import SCRATCH
from rig.paths import ROOT
from rig.sandbox import Sandbox

PROGRAMS = re.findall(r"```c\n(.*?)```", (ROOT / "docs/embedding.md").read_text(encoding="utf-8"), re.DOTALL)
# For the page's function that joins.
JOIN_MAIN = 'int main(void) { return join(NULL, "127.0.0.1") == GOSSIP_ERR_NULL_ARG ? 0 : 1; }\n'


@pytest.mark.parametrize("text", PROGRAMS, ids=range(1, len(PROGRAMS) + 1))
def test_a_program_of_the_manual_runs(sandbox: Sandbox, text: str) -> None:
    source = SCRATCH / "manual.c"
    source.write_text(text if "int main(" in text else text + JOIN_MAIN, encoding="utf-8")
    run(sandbox.build(source))
