"""Gets the files of a release from the project's history.

    history.py NAME [COMMIT]

prints a folder with the files of COMMIT, by default of the last release. Each NAME has a folder of its own, which later
calls keep, along with whatever was built there.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.paths import ROOT as ROOT
from rig.paths import TARGET as TARGET

RELEASE: str = re.findall(r"(?m)^RELEASE \?= (\S+)", (ROOT / "Makefile").read_text())[0]


def git(*words: str) -> bytes:
    return subprocess.check_output(["git", *words], cwd=ROOT)


def require(commit: str) -> None:
    """Ends the program if the history lacks a commit. That is a skip, or a failure in CI."""
    try:
        git("rev-parse", "--quiet", "--verify", f"{commit}^{{commit}}")
    except OSError, subprocess.CalledProcessError:
        print(f"SKIPPED: needs a git clone whose history has {commit}; in a shallow one, run: git fetch --unshallow")
        sys.exit(int(os.environ.get("CI") == "true"))


def extract(commit: str, folder: Path) -> Path:
    """Replaces the folder's contents with the files of a commit, and returns the folder."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", folder], input=git("archive", commit), check=True)
    return folder


def main(name: str, commit: str = RELEASE) -> None:
    try:
        digest = git("rev-parse", "--quiet", "--verify", f"{commit}^{{commit}}").decode()[:12]
    except OSError, subprocess.CalledProcessError:
        sys.exit(f"the history lacks {commit}; in a shallow git clone, run: git fetch --unshallow")
    folder = TARGET / "former" / f"{name}-{digest}"
    if not folder.exists():
        extract(commit, folder.with_suffix(".part")).rename(folder)
    print(folder)


if __name__ == "__main__":
    main(*sys.argv[1:])
