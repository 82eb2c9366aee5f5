"""libgossip as other languages call it without a binding of ours. Run `make built` before these tests.

Each program of this folder joins two nodes, sends a message, makes one muxed connection, and shuts down. What is
missing is skipped in sight of all; with CI=true that is a failure. cffi, koffi and JNA are installed beside the library.
"""

import os
import sys
from pathlib import Path

import pytest
from rig.commands import run
from rig.compiling import link_flags
from rig.paths import LIBRARY, ROOT, TARGET
from rig.skipping import need, skip

HERE = Path(__file__).resolve().parent
DECLARATIONS = ROOT / "include/gossip/gossip.cdef.h"
WORK = TARGET / "ffi"
KOFFI = "koffi@3"
JNA = "net.java.dev.jna:jna:5.19.1"


@pytest.fixture(autouse=True)
def work_folder() -> None:
    WORK.mkdir(exist_ok=True)


def test_python_ctypes() -> None:
    assert "works" in run(sys.executable, HERE / "smoke_ctypes.py", LIBRARY)


def test_python_cffi() -> None:
    venv = WORK / f"venv-{sys.implementation.cache_tag}"
    python = venv / "bin/python"
    if not (venv / "has-cffi").exists():
        try:
            run(sys.executable, "-m", "venv", "--clear", venv)
            run(python, "-m", "pip", "install", "--quiet", "cffi")
        except AssertionError as error:
            skip(f"needs cffi: {error}")
        (venv / "has-cffi").touch()
    assert "works" in run(python, HERE / "smoke_cffi.py", LIBRARY, DECLARATIONS)


def test_luajit() -> None:
    assert "works" in run(need("luajit"), HERE / "smoke.lua", LIBRARY, DECLARATIONS)


def test_go() -> None:
    go = need("go")
    need("cc")
    need("pkg-config")
    (WORK / "gossip.pc").write_text(
        f"Name: gossip\nDescription: the build folder\nVersion: 0\nCflags: -I{ROOT / 'include'}\n"
        f"Libs: -L{LIBRARY.parent} -lgossip\n"
    )
    need("readelf")
    link_flags(WORK, LIBRARY)
    environment = {
        **os.environ,
        "CGO_ENABLED": "1",
        "GOWORK": "off",
        "PKG_CONFIG_PATH": str(WORK),
        "LD_LIBRARY_PATH": str(WORK),
    }
    run(go, "vet", ".", cwd=HERE / "go", env=environment)
    run(go, "build", "-o", WORK / "smoke-go", ".", cwd=HERE / "go", env=environment)
    assert "works" in run(WORK / "smoke-go", env=environment)


def test_node_koffi() -> None:
    node, npm = need("node"), need("npm")
    if not (WORK / "node_modules/koffi").exists():
        try:
            run(npm, "install", "--silent", "--no-save", "--prefix", WORK, KOFFI)
        except AssertionError as error:
            skip(f"needs koffi: {error}")
    environment = {**os.environ, "NODE_PATH": str(WORK / "node_modules")}
    assert "works" in run(node, HERE / "smoke.js", LIBRARY, env=environment)


def test_java_jna() -> None:
    java, mvn = need("java"), need("mvn")
    need("javac")
    jar = WORK / f"jna-{JNA.rsplit(':', 1)[1]}.jar"
    if not jar.exists():
        try:
            run(
                mvn,
                "--batch-mode",
                "--quiet",
                "dependency:copy",
                f"-Dartifact={JNA}",
                f"-DoutputDirectory={WORK}",
                cwd=WORK,
            )
        except AssertionError as error:
            skip(f"needs JNA: {error}")
    run("javac", "-Xlint:all", "-Werror", "-cp", jar, "-d", WORK, HERE / "Smoke.java")
    # JNA loads a library of its own; newer Javas want that to be said.
    assert "works" in run(java, "-cp", f"{jar}:{WORK}", "Smoke", LIBRARY)
