#!/usr/bin/env python3
"""Runs the README's commands as an ordinary user, on a machine with few features and unusual settings. It needs root.

    ordinary.py             `make demo`, `make run`, `make test` and `cargo test`, in a new copy of the sources
    ordinary.py COMMAND     a shell command, in the last copy with today's sources; its build is kept

The copy is in target/ordinary. The user sees it in /home, in a mount namespace and a network namespace of its own.
"""

import filecmp
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from rig.paths import ROOT, TARGET
from runner.counts import SKIPPED, Count

WORK = TARGET / "ordinary"
# The name has a space, and a letter that isn't ASCII.
SOURCES = "zoë's files/gossip main"
# /etc/passwd doesn't list it, as with `docker run --user`.
USER = 54321
# rustdoc runs its examples from TMPDIR, and no program can run from this machine's /tmp.
COMMANDS = (
    "make -j16 demo",
    "python3 -E tests/pages/first_steps.py",
    "make -j16 test",
    'TMPDIR="$PWD/target/tmp" cargo test --locked --no-fail-fast',
)
# This machine lacks nothing else that the tests need.
EXPECTED_SKIP = re.compile("needs IPv6|this processor has no")

# Nothing listens in the new network namespace.
PROXY = "http://127.0.0.1:9"
LONG_TMPDIR = "temporary files/" + "long" * 25
VARIABLES = {
    "HOME": "/nonexistent",
    "PATH": "/home/rust/bin:/home/python/bin:/usr/local/bin:/usr/bin:/bin",
    "TMPDIR": f"/tmp/{LONG_TMPDIR}",
    # As after `su`.
    "XDG_RUNTIME_DIR": "/run/user/0",
    "LC_ALL": "C",
    "TZ": "CHAST-12:45",
    "RUST_TEST_THREADS": "16",
    **{name: PROXY for scheme in ("http", "https", "all") for name in (f"{scheme}_proxy", f"{scheme.upper()}_PROXY")},
    # Settings from a user's profile.
    "CARGO_TERM_COLOR": "always",
    "CDPATH": ".:/",
    "COLUMNS": "40",
    "FORCE_COLOR": "1",
    "NO_COLOR": "1",
    "TERM": "dumb",
    "PIP_USER": "1",
    "PYTEST_ADDOPTS": "--cov",
    "PYTHONOPTIMIZE": "2",
    "PYTHONSAFEPATH": "1",
    "PYTHONWARNINGS": "error",
    "GOSSIP_KEY_FILE": "/etc/gossip/keys",
    "GOSSIP_MAP_FILE": "/var/lib/shop/map",
    "GOSSIP_MIN_HOSTS": "2",
    "GOSSIP_NAME": "laptop",
    "GOSSIP_SEEDS": "127.0.0.1:9",
    # These replace the downloads.
    "CARGO_HOME": "/home/cargo",
    "PIP_FIND_LINKS": "/home/wheels",
    "PIP_NO_INDEX": "1",
}

# It runs as root in the new namespaces. Its arguments are WORK, the folders of Rust and of Python, and the command.
MACHINE = f"""
ip link set lo up
[ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6
echo unknown-host >/proc/sys/kernel/hostname
mount --bind -o ro "$2" "$1/rust"
mount --bind -o ro "$3" "$1/python"
mount --bind "$1/hosts" /etc/hosts
[ ! -e /etc/resolv.conf ] || mount --bind "$1/resolv.conf" /etc/resolv.conf
mount --rbind "$1" /home
mount -t tmpfs -o noexec,mode=1777 tmpfs /tmp
install -d -o {USER} -m 700 "/tmp/{LONG_TMPDIR}"
cd "/home/{SOURCES}"
umask 077
shift 3
exec prlimit --nofile=1024:4096 --nproc=4096 setpriv --reuid={USER} --regid={USER} --clear-groups "$@"
"""


def copy_sources() -> None:
    """Writes the files of a source archive. Unchanged files keep their time, so that cargo doesn't build them again."""
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT)
    for name in filter(None, os.fsdecode(listed).split("\0")):
        source, copy = ROOT / name, WORK / SOURCES / name
        if not os.path.lexists(source) or (copy.exists() and filecmp.cmp(source, copy, shallow=False)):
            continue
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.unlink(missing_ok=True)
        shutil.copy(source, copy, follow_symlinks=False)
        for path in (copy, *(WORK / SOURCES / folder for folder in Path(name).parents)):
            os.lchown(path, USER, USER)
            if not path.is_symlink():
                path.chmod(path.stat().st_mode & 0o700)


def prepare() -> None:
    """Downloads the crates and the Python packages, which the user can't reach."""
    shutil.rmtree(WORK, ignore_errors=True)
    for folder in ("cargo", "rust", "python"):
        (WORK / folder).mkdir(parents=True)
    vendor = [os.environ.get("CARGO", "cargo"), "vendor", "--quiet", "--locked", "--respect-source-config"]
    subprocess.run([*vendor, WORK / "crates"], cwd=ROOT, check=True)
    replacement = 'source.crates-io.replace-with = "copy"\nsource.copy.directory = "/home/crates"\n'
    (WORK / "cargo/config.toml").write_text(replacement)
    subprocess.run(["sh", "tests/python.sh", "quick-wheels", WORK / "wheels"], cwd=ROOT, check=True)
    subprocess.run(["chmod", "-R", "a+rX", WORK], check=True)
    os.chown(WORK / "cargo", USER, USER)
    # Distributions list both addresses, even if IPv6 is turned off.
    (WORK / "hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
    (WORK / "resolv.conf").write_text("")


def as_user(command: str) -> tuple[int, str]:
    """Runs a command without a terminal. Returns its status and its output, which is also printed."""
    rust = subprocess.check_output(["rustc", "--print", "sysroot"], cwd=ROOT, text=True).strip()
    login = ["env", "-i", *(f"{name}={value}" for name, value in VARIABLES.items()), "sh", "-c", command]
    machine = ["unshare", "--mount", "--net", "--uts", "sh", "-ec", MACHINE, "machine", str(WORK)]
    print(f"$ {command}", flush=True)
    lines = []
    with subprocess.Popen(
        [*machine, rust, sys.base_prefix, *login],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    ) as process:
        assert process.stdout
        for line in process.stdout:
            lines.append(line.decode(errors="replace"))
            print(lines[-1], end="", flush=True)
    return process.returncode, "".join(lines)


def main(arguments: list[str]) -> int:
    if os.geteuid() != 0:
        print("SKIPPED ordinary: needs root, to create namespaces and change the user")
        return 0
    os.umask(0o022)
    if not arguments or not (WORK / "hosts").exists():
        prepare()
    copy_sources()
    if arguments:
        return as_user(" ".join(arguments))[0]

    total = Count()
    for command in COMMANDS:
        status, output = as_user(command)
        needless = [line for line in SKIPPED.findall(output) if not EXPECTED_SKIP.search(line)]
        for line in needless:
            print(f"this machine has what the test needs: {line}")
        total += Count(failed=1) if status or needless else Count(passed=1)
    print(total)
    return int(total.failed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
