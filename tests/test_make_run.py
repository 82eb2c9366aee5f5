"""`make run` and `make gossip` behave like the programs that they start. Run `make built` before these tests."""

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from rig.compiling import soname
from rig.paths import LIBRARY, ROOT, TARGET
from rig.process import Process, supervised
from terminal import readme_programs, run_first_program

PATIENCE = 120

# Both print their arguments and their input. They fail at the end of the input, and clean up after a signal.
ECHO_C = r"""
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
static void stop(int number) { _exit(write(1, "stopped\n", 8) < 0); }
int main(int argc, char **argv) {
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (int i = 1; i < argc; i++) puts(argv[i]);
    for (int letter; (letter = getchar()) != EOF;) putchar(letter);
    return gossip_abi_version() == GOSSIP_ABI_VERSION ? 7 : 0;
}
"""
ECHO_PYTHON = r"""
import os, select, signal, sys, gossip
for number in (signal.SIGINT, signal.SIGTERM):
    signal.signal(number, lambda *_: os._exit(os.write(1, b"stopped\n") < 0))
for argument in sys.argv[1:]:
    print(argument, flush=True)
# Python would miss a signal that arrives just before a read without a time limit.
while not select.select([0], [], [], 0.05)[0]:
    pass
print(sys.stdin.read(), end="")
sys.exit(7)
"""
ECHOES = {"ada's echo.c": ECHO_C, "-echo $1.py": ECHO_PYTHON}

FAILING_CARGO = """#!/bin/sh
[ "$1" != --version ] || exec echo cargo 1.200.0
echo "cargo has failed, with [$CC$CFLAGS$CPPFLAGS]" >&2
exit 1
"""


class TestCommands:
    @pytest.fixture(autouse=True)
    def prepare(self) -> Iterator[None]:
        """Makes a clone with a space in its path, which borrows the build. Some systems run no programs from /tmp."""
        with tempfile.TemporaryDirectory(prefix="ada's clone ", dir=TARGET) as folder, supervised():
            self.clone = Path(folder)
            for name in ("Makefile", "Cargo.toml", "bindings", "include", "packaging"):
                (self.clone / name).symlink_to(ROOT / name)
            (self.clone / "target/debug").mkdir(parents=True)
            for name in ("libgossip.so", soname()):
                (self.clone / "target/debug" / name).symlink_to(LIBRARY)
            (self.clone / "target/debug/gossip").symlink_to(TARGET / "debug/gossip")
            self.save("cargo", FAILING_CARGO)
            (self.clone / "cargo").chmod(0o755)
            left_out = ("CARGO_TARGET_DIR", "MAKEFLAGS", "MAKELEVEL")
            self.variables = {name: value for name, value in os.environ.items() if name not in left_out}
            self.variables |= {"PYTHON": sys.executable, "CARGO": "./cargo"}
            yield

    def save(self, name: str, text: str) -> str:
        (self.clone / name).parent.mkdir(exist_ok=True)
        (self.clone / name).write_text(text, encoding="utf-8")
        return f"FILE={name}"

    def start(self, *words: str, is_built: bool = True) -> Process:
        command = ["make", *(["--old-file=built"] if is_built else []), *words]
        return Process(*command, cwd=self.clone, env=self.variables, own_session=True, deadline=PATIENCE)

    def errors_of(self, make: Process, output: str = "") -> str:
        assert make.finish(status=2) == output, make.log()
        return make.log()

    def test_the_programs_of_the_readme_run(self) -> None:
        for name, text in readme_programs().items():
            command = ["make", "--old-file=built", "run", self.save(name, text)]
            run_first_program(Path(name).suffix, command, self.clone, self.variables)

    def test_a_cpp_program_gets_the_users_flags(self) -> None:
        text = "#include <gossip/gossip.hpp>\n#include <cstdio>\nint main() { gossip::config c; std::putchar(LETTER); }"
        assert self.start("run", self.save("a.cc", text), "CXXFLAGS=-DLETTER=65").finish() == "A"

    def test_flags_mean_what_they_mean_to_the_rules_of_make(self) -> None:
        self.save("my headers/a.h", "#include <stdio.h>")
        file = self.save("a.c", '#include <a.h>\nint main(void) { printf("%s|%s|%d", ONE, TWO, THREE); return 0; }')
        self.variables["CPPFLAGS"] = '-I"my headers" -DTHREE=`echo 3`'
        flags = [r"""CFLAGS=-DONE='"a,  $$b *"' -DTWO=\"$(WORD)\" $$UNSET""", "WORD=c", "LDFLAGS=-L'my headers'"]
        self.start("a", *flags).finish()
        assert subprocess.check_output(self.clone / "a", text=True) == "a,  $b *|c|3"
        assert self.start("run", file, *flags).finish() == "a,  $b *|c|3"

    def test_the_users_flags_do_not_reach_the_build_of_the_library(self) -> None:
        self.variables["CPPFLAGS"] = "-DDEBUG"
        self.variables.pop("CC", None)
        for words in (["run", self.save("a.c", ""), "CFLAGS=-Werror", "CC=clang"], ["demo"], ["gossip"]):
            assert "cargo has failed, with []" in self.errors_of(self.start(*words, is_built=False))

    def test_arguments_input_and_failure_are_passed_on(self) -> None:
        for name, text in ECHOES.items():
            make = self.start("run", self.save(name, text), "ARGS=--one 'two words' '' '$(x #'")
            make.send("typed")
            assert "Error 7" in self.errors_of(make, "--one\ntwo words\n\n$(x #\ntyped\n")

    def test_two_copies_start_together_and_get_ctrl_c_and_sigterm(self) -> None:
        for name, text in ECHOES.items():
            file = self.save(name, text)
            copies = [self.start("run", file, "ARGS=ready") for _ in range(2)]
            assert [make.line() for make in copies] == ["ready"] * 2
            # A terminal signals the whole group, but `kill` only make.
            os.killpg(copies[0].pid, signal.SIGINT)
            copies[1].send_signal(signal.SIGTERM)
            assert [make.line() for make in copies] == ["stopped"] * 2
            for make in copies:
                make.wait()

    def test_the_old_program_does_not_run_after_a_compile_error(self) -> None:
        self.start("run", self.save("a.c", "int main(void) { return 0; }")).finish()
        assert "a.c:1" in self.errors_of(self.start("run", self.save("a.c", "int main(")))

    def test_the_users_modules_are_found_but_not_another_gossip(self) -> None:
        self.save("home/gossip.py", "raise SystemExit('another project')")
        self.save("home/mine.py", "print('mine')")
        self.save("home/code/a.py", "import gossip, mine")
        self.variables |= dict.fromkeys(("HOME", "PYTHONPATH"), str(self.clone / "home"))
        assert self.start("run", "FILE=~/code/a.py").finish() == "mine\n"

    def test_the_library_is_built_first(self) -> None:
        for words in (["run", self.save("a.py", "print('too early')")], ["gossip", "ARGS=--version"]):
            assert "cargo has failed" in self.errors_of(self.start(*words, is_built=False))

    def test_a_wrong_name_is_refused_before_the_build(self) -> None:
        for name, message in (("", "name a program"), ("absent.c", "there is no file"), ("Cargo.toml", "must end in")):
            assert message in self.errors_of(self.start("run", f"FILE={name}", is_built=False))

    def test_the_command_gossip_runs_a_cluster(self) -> None:
        assert "hello from" in self.start("gossip", "ARGS=demo --nodes 2 --port 0 --once").finish()
        assert "nonsense" in self.errors_of(self.start("gossip", "ARGS=nonsense"))
