"""Installs libgossip and the command, moves the tree, and uses it as programs do. ctest runs these tests; see run.sh."""

import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import manual
import pytest
from rig.commands import run
from rig.paths import ROOT, TARGET
from rig.skipping import need
from terminal import new_host, readme_programs, run_first_program

import examples

CONSUMER = ROOT / "tests/install/consumer"
STATIC = ROOT / "tests/install/static"
MODULES = CONSUMER / "pkg-config"
# A folder that CMake has configured and built.
BUILD = Path(os.environ.get("GOSSIP_TEST_CMAKE_BUILD") or TARGET / "cmake").resolve()
# The fixture `installed` sets these.
WORK = Path()
TREE = Path()

STRICT = ["-Wall", "-Wextra", "-Wconversion", "-Wundef", "-pedantic", "-Werror"]
# What the library may need: the C library, in its parts, and the unwinder.
SYSTEM = re.compile(r"(libc|libm|libpthread|libdl|librt|libutil|libgcc_s|ld-linux[\w-]*)\.so\.\d+")

STATIC_GO = """package main

// #cgo pkg-config: gossip-static
// #include <gossip/gossip.h>
import "C"

import "fmt"

func main() { fmt.Println(C.GoString(C.gossip_version_string())) }
"""


def version() -> str:
    """The version of the workspace."""
    found = re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)
    assert found
    return found[1]


SONAME = "libgossip.so." + ".".join(version().split(".")[:2])


def package(*words: str, tree: Path | None = None) -> list[str]:
    """What pkg-config says about the tree, and nothing else."""
    need("pkg-config")
    found = {"PKG_CONFIG_LIBDIR": str((tree or TREE) / "lib/pkgconfig"), "PATH": os.environ["PATH"]}
    return run("pkg-config", *words, env=found).split()


def loading() -> dict[str, str]:
    """The environment in which the loader finds the tree's library."""
    return {**os.environ, "LD_LIBRARY_PATH": str(TREE / "lib")}


def needed(program: Path) -> list[str]:
    """The shared libraries that a program or library names."""
    return re.findall(r"\(NEEDED\).*\[(.*)\]", run(need("readelf"), "--dynamic", "--wide", program))


@pytest.fixture(scope="module", autouse=True)
def installed() -> Iterator[None]:
    """Installs, and moves what was installed."""
    global WORK, TREE
    with tempfile.TemporaryDirectory() as temporary:
        WORK = Path(temporary).resolve()
        first = WORK / "first"
        run("cmake", "--install", BUILD, "--prefix", first, env={k: v for k, v in os.environ.items() if k != "DESTDIR"})
        TREE = first.rename(WORK / "moved here")
        yield


class TestTree:
    """What is in the tree."""

    def test_everything_is_where_packagers_expect_it(self) -> None:
        files = {str(path.relative_to(TREE)) for path in TREE.rglob("*") if not path.is_dir()}
        expected = {
            "bin/gossip",
            "include/gossip/gossip.h",
            "lib/libgossip.a",
            "lib/libgossip-static.a",
            "lib/libgossip.so",
            f"lib/{SONAME}",
            f"lib/libgossip.so.{version()}",
            "lib/pkgconfig/gossip.pc",
            "lib/pkgconfig/gossip-static.pc",
            "lib/cmake/gossip/gossipConfig.cmake",
            "lib/cmake/gossip/gossipConfigVersion.cmake",
            "share/doc/gossip/CHANGELOG.md",
            "share/doc/gossip/LICENSE-MIT",
            "share/doc/gossip/LICENSE-APACHE",
            "share/doc/gossip/THIRD_PARTY.md",
            "share/doc/gossip/manual/languages/c.md",
            "share/gossip/valgrind.supp",
            "share/gossip/tsan.supp",
        }
        headers = {f"include/gossip/{path.name}" for path in (ROOT / "include/gossip").iterdir()}
        assert set() == (expected | headers) - files
        assert f"libgossip.so.{version()}" == os.readlink(TREE / "lib" / SONAME)
        assert SONAME == os.readlink(TREE / "lib/libgossip.so")
        assert "libgossip.a" == os.readlink(TREE / "lib/libgossip-static.a")

    def test_nothing_names_the_place_where_it_was_installed_or_built(self) -> None:
        for path in [*(TREE / "lib/pkgconfig").iterdir(), *(TREE / "lib/cmake/gossip").iterdir()]:
            for place in (WORK / "first", BUILD, ROOT):
                assert str(place) not in path.read_text(), path.name

    def test_the_version_is_one_everywhere(self) -> None:
        assert [version()] == package("--modversion", "gossip")
        assert [version()] == package("--modversion", "gossip-static")
        header = (TREE / "include/gossip/gossip.h").read_text()
        parts = [re.search(rf"GOSSIP_VERSION_{part} (\d+)", header) for part in ("MAJOR", "MINOR", "PATCH")]
        assert version() == ".".join(part[1] for part in parts if part)

    def test_make_install_puts_the_same_files_below_destdir_and_prefix(self) -> None:
        root = WORK / "root"
        given = [f"DESTDIR={root}", "PREFIX=/opt/gossip", f"INSTALL_BUILD={BUILD}"]
        run(need("make"), "--directory", ROOT, "install", *given)
        there = root / "opt/gossip"
        files = {path.relative_to(there) for path in there.rglob("*")}
        assert {path.relative_to(TREE) for path in TREE.rglob("*")} == files


class TestCommand:
    """The installed command."""

    def test_it_runs_without_python_and_without_the_library(self) -> None:
        for name in needed(TREE / "bin/gossip"):
            assert SYSTEM.fullmatch(name)
        assert f"gossip {version()}" == run(TREE / "bin/gossip", "--version", env={}).strip()

    @pytest.mark.parametrize(
        ("file", "words"),
        [
            ("man/man1/gossip.1", "man"),
            ("bash-completion/completions/gossip", "completion bash"),
            ("zsh/site-functions/_gossip", "completion zsh"),
            ("fish/vendor_completions.d/gossip.fish", "completion fish"),
        ],
    )
    def test_its_man_page_and_completions_are_installed(self, file: str, words: str) -> None:
        text = (TREE / "share" / file).read_text(encoding="utf-8")
        assert "gossip" in text
        assert run(TREE / "bin/gossip", *words.split()) == text


class TestManual:
    """The installed pages."""

    def test_no_link_or_reference_leads_nowhere(self) -> None:
        assert [] == manual.problems(TREE / "share/doc/gossip")

    def test_the_check_finds_each_kind_of_fault(self) -> None:
        folder = WORK / "faulty/doc"
        for name in ("manual", "examples"):
            (folder / name).mkdir(parents=True)
        (folder.parent / "outside.md").touch()
        (folder / "manual/README.md").write_text("# The `C` manual\n```sh\n# comment\n```\n")
        faults = {
            "[a](../manual/README.md#the-c-manual), [b](https://example.org/b.md), `[c](languages/c.md)`, `README.md`": 0,
            "[a](gone.md)": 1,
            "![a](gone.png)": 1,
            "[a]: gone.md": 1,
            "[a](#gone)": 1,
            "[a](../manual/README.md#comment)": 1,
            "[a](../../outside.md)": 1,
            "It is in the source\ntree.": 1,
            "See `design/WIRE.md`.": 1,
        }
        for text, count in faults.items():
            (folder / "examples/README.md").write_text(text)
            assert count == len(manual.problems(folder)), text


class TestSymbols:
    """What the libraries show and what they need."""

    def test_header_shared_and_static_library_have_the_same_functions_and_nothing_else(self) -> None:
        nm = need("nm")
        header = (TREE / "include/gossip/gossip.h").read_text()
        code = re.sub(r"//[^\n]*|/\*.*?\*/", "", header, flags=re.DOTALL)
        declared = set(re.findall(r"^\S.*[ *](gossip_\w+)\(", code, re.MULTILINE))
        assert len(declared) > 80
        listed = {
            "shared": run(nm, "-D", "--defined-only", "--format=posix", TREE / "lib/libgossip.so"),
            "static": run(nm, "-g", "--defined-only", "--format=posix", TREE / "lib/libgossip.a"),
        }
        for library, lines in listed.items():
            symbols = [line.split() for line in lines.splitlines() if re.match(r"\w+ [A-Za-z] ", line)]
            assert declared == {name for name, *_ in symbols}, library
            assert {"T"} == {kind for _, kind, *_ in symbols}, f"{library}: no data is exported"

    def test_the_shared_library_needs_the_system_and_nothing_else(self) -> None:
        for name in needed(TREE / "lib/libgossip.so"):
            assert re.search(f"^{SYSTEM.pattern}$", name)

    def test_the_shared_library_is_named_by_its_version_bound_at_once_and_never_unloaded(self) -> None:
        dynamic = run(need("readelf"), "--dynamic", "--wide", TREE / "lib/libgossip.so")
        assert f"[{SONAME}]" in dynamic
        assert "NODELETE" in dynamic
        assert "NOW" in dynamic
        assert "TEXTREL" not in dynamic
        assert "RPATH" not in dynamic
        assert "RUNPATH" not in dynamic

    def test_loading_the_library_runs_no_code_of_ours(self) -> None:
        # Two constructors: the compiler's frame_dummy, and that of Rust's std, which keeps argc and argv.
        dynamic = run(need("readelf"), "--dynamic", "--wide", TREE / "lib/libgossip.so")
        size = re.search(r"INIT_ARRAYSZ\)\s+(\d+)", dynamic)
        assert (int(size[1]) if size else 0) <= 16

    def test_another_rust_library_can_stand_beside_the_static_one(self) -> None:
        rustc = need(os.environ.get("RUSTC", "rustc"))
        run(rustc, "--edition=2024", "--crate-type=staticlib", STATIC / "other.rs", cwd=WORK)
        ours = [word.replace("\\", "") for word in self.static_words()]
        # The other library is taken whole, so that every symbol that both have would meet.
        other = ["-Wl,--whole-archive", "libother.a", "-Wl,--no-whole-archive"]
        linkers = [["-fuse-ld=bfd"]]
        for lld in Path(run(rustc, "--print", "sysroot").strip()).glob("lib/rustlib/*/bin/gcc-ld"):
            linkers.append(["-fuse-ld=lld", f"-B{lld}"])
        for linker in linkers:
            for libraries in (ours + other, other + ours):
                run(need("cc"), "-Wl,-S", *linker, STATIC / "both.c", *libraries, "-o", "both", cwd=WORK)
                run(WORK / "both")

    def test_a_plugin_with_the_static_library_starts_while_it_is_loaded_and_may_be_closed(self) -> None:
        plugin = WORK / "static-plugin.so"
        run(need("cc"), "-shared", "-fPIC", STATIC / "plugin.c", *self.static_words(), "-o", plugin)
        run("cc", STATIC / "host.c", "-pthread", "-ldl", "-o", WORK / "host")
        run(WORK / "host", plugin)

    @staticmethod
    def static_words() -> list[str]:
        """What a program with the static library is compiled with, without pkg-config."""
        config = (TREE / "lib/pkgconfig/gossip.pc").read_text()
        private = re.search(r"^Libs.private: (.*)$", config, re.MULTILINE)
        assert private
        return [f"-I{TREE / 'include'}", "-DGOSSIP_STATIC", str(TREE / "lib/libgossip.a"), *private[1].split()]


class TestPkgConfig:
    """Programs that find the library by pkg-config; the tree stands where no blank is in the path."""

    @pytest.fixture(autouse=True)
    def prepare(self, request: pytest.FixtureRequest) -> None:
        self.tree, self.test = WORK / "plain", request.node.name
        if not self.tree.exists():
            shutil.copytree(TREE, self.tree, symlinks=True)

    def build(self, compiler: str, source: Path, *words: str) -> Path:
        program = WORK / f"{source.stem}-{self.test}"
        run(need(compiler), *STRICT, source, *words, "-o", program)
        return program

    def shared(self) -> list[str]:
        return package("--cflags", "--libs", "gossip", tree=self.tree)

    def test_the_sysroot_is_named_once(self) -> None:
        root = WORK / "sysroot"
        shutil.copytree(TREE, root / "usr", symlinks=True)
        where = {
            "PKG_CONFIG_LIBDIR": str(root / "usr/lib/pkgconfig"),
            "PKG_CONFIG_SYSROOT_DIR": str(root),
            "PATH": os.environ["PATH"],
        }
        for tool in ("pkg-config", "pkgconf"):
            for name in ("gossip", "gossip-static"):
                words = run(need(tool), "--cflags", "--libs", name, env=where).split()
                found = {word[:2]: Path(word[2:]).resolve() for word in words if word.startswith(("-I", "-L"))}
                assert {"-I": root / "usr/include", "-L": root / "usr/lib"} == found

    def test_a_relative_search_path_works(self) -> None:
        where = {"PKG_CONFIG_PATH": f"{self.tree.name}/lib/pkgconfig", "PATH": os.environ["PATH"]}
        for name in ("gossip", "gossip-static"):
            words = run(need("pkg-config"), "--cflags", "--libs", name, env=where, cwd=WORK).split()
            run(need("cc"), CONSUMER / "consumer.c", *words, "-o", "relative", cwd=WORK)
            assert "works" in run(WORK / "relative", env=loading())

    def test_c_shared(self) -> None:
        program = self.build("cc", CONSUMER / "consumer.c", "-std=c99", *self.shared())
        assert SONAME in needed(program)
        assert "works" in run(program, env=loading())

    def test_cpp_shared(self) -> None:
        program = self.build("c++", CONSUMER / "consumer.cpp", "-std=c++17", *self.shared())
        assert SONAME in needed(program)
        assert "works" in run(program, env=loading())

    def test_c_static_by_the_package_that_is_always_static(self) -> None:
        words = package("--cflags", "--libs", "gossip-static", tree=self.tree)
        program = self.build("cc", CONSUMER / "consumer.c", "-std=c99", *words)
        assert SONAME not in needed(program)
        assert "works" in run(program)

    def test_cpp_static(self) -> None:
        words = package("--cflags", "--libs", "gossip-static", tree=self.tree)
        program = self.build("c++", CONSUMER / "consumer.cpp", "-std=c++17", *words)
        assert SONAME not in needed(program)
        assert "works" in run(program)

    def test_c_static_where_only_the_static_library_is_installed(self) -> None:
        tree = WORK / "static"
        shutil.copytree(TREE, tree, symlinks=True, ignore=shutil.ignore_patterns("*.so*"))
        words = package("--static", "--cflags", "--libs", "gossip", tree=tree)
        program = self.build("cc", CONSUMER / "consumer.c", "-std=c99", *words)
        assert SONAME not in needed(program)
        assert "works" in run(program)

    def test_c_with_nothing_but_the_static_library_and_the_usual_words(self) -> None:
        tree = WORK / "static-usual"
        shutil.copytree(TREE, tree, symlinks=True, ignore=shutil.ignore_patterns("*.so*"))
        words = package("--cflags", "--libs", "gossip", tree=tree)
        program = self.build("cc", CONSUMER / "consumer.c", "-std=c99", *words)
        assert SONAME not in needed(program)
        assert "works" in run(program)

    def test_c_fully_static(self) -> None:
        words = package("--static", "--cflags", "--libs", "gossip-static", tree=self.tree)
        program = self.build("cc", CONSUMER / "consumer.c", "-std=c99", "-static", *words)
        assert [] == needed(program)
        assert "works" in run(program)

    def test_the_static_library_can_be_linked_whole(self) -> None:
        words = package("--cflags", "--libs", "gossip-static", tree=self.tree)
        program = self.build("cc", CONSUMER / "consumer.c", "-Wl,--whole-archive", *words, "-Wl,--no-whole-archive")
        assert "works" in run(program)

    def built_by_another_tool(self, build: Path, *ways: str) -> None:
        for way in ways:
            for name in ("gossip", "gossip-static"):
                program = build / f"{way}-{name}"
                assert (name == "gossip") == (SONAME in needed(program)), program
                assert "works" in run(program, env=loading())

    def finding(self) -> dict[str, str]:
        need("pkg-config")
        return {**os.environ, "PKG_CONFIG_PATH": str(self.tree / "lib/pkgconfig")}

    def test_pkg_check_modules_of_cmake(self) -> None:
        build = WORK / "modules-cmake"
        run(need("cmake"), "-S", MODULES, "-B", build, env=self.finding())
        run("cmake", "--build", build)
        self.built_by_another_tool(build, "target", "paths", "names", "flags")

    def test_meson(self) -> None:
        build = WORK / "modules-meson"
        ninja = need("ninja")
        run(need("meson"), "setup", build, MODULES, env=self.finding())
        run(ninja, "-C", build)
        self.built_by_another_tool(build, "dependency")

    def test_cgo_links_the_static_library(self) -> None:
        environment = {name: value for name, value in self.finding().items() if not name.startswith("CGO_")}
        environment |= {"CGO_ENABLED": "1", "GOWORK": "off"}
        # The source needs a new folder, or Go's cache would repeat the flags of an earlier run.
        program, source = WORK / "go-static", WORK / "version.go"
        source.write_text(STATIC_GO)
        run(need("go"), "build", "-buildvcs=false", "-o", program, source, cwd=WORK, env=environment)
        assert SONAME not in needed(program)
        assert version() in run(program)

    def test_cgo_accepts_the_flags(self) -> None:
        go, program = need("go"), WORK / "go-member"
        environment = {name: value for name, value in loading().items() if not name.startswith("CGO_")}
        environment |= {"CGO_ENABLED": "1", "GOWORK": "off", "PKG_CONFIG_PATH": str(self.tree / "lib/pkgconfig")}
        source = self.tree / "share/doc/gossip/examples/go"
        run(go, "build", "-buildvcs=false", "-o", program, cwd=source, env=environment)
        environment |= {"GOSSIP_BIND": "127.0.0.1:0", "GOSSIP_WORKER_PORTS": "0"}
        assert 'reply "HELLO"' in run(program, stdin="call shout hello\n", env=environment)

    def test_every_example_builds_from_the_installed_tree_and_runs(self) -> None:
        for source in examples.sources():
            installed = self.tree / "share/doc/gossip/examples" / source.relative_to(ROOT / "examples")
            program = WORK / source.parent.name / source.stem
            program.parent.mkdir(exist_ok=True)
            compiler = ("cc", "-std=c23") if source.suffix == ".c" else ("c++", "-std=c++23")
            libraries = [*self.shared(), *examples.other_flags(source), "-pthread"]
            run(need(compiler[0]), compiler[1], *STRICT, installed, *libraries, "-o", program)
            examples.run(program, loading())


class TestCMake:
    """Programs that find the library by CMake, in a path with a blank."""

    def consumers(self, name: str, *words: str, source: Path = CONSUMER) -> Path:
        build = WORK / name
        run(need("cmake"), "-S", source, "-B", build, *words)
        run("cmake", "--build", build)
        return build

    def all_work(self, build: Path) -> None:
        for program in ("c-gossip", "c-static", "cpp-gossip", "cpp-static"):
            assert "works" in run(build / program)
            assert program.endswith("gossip") == (SONAME in needed(build / program)), program

    def test_find_package(self) -> None:
        wanted = ".".join(version().split(".")[:2])
        self.all_work(self.consumers("find", f"-DCMAKE_PREFIX_PATH={TREE}", f"-DGOSSIP_WANTED={wanted}"))

    def test_find_package_accepts_the_version_that_an_earlier_manual_asks_for(self) -> None:
        self.all_work(self.consumers("earlier", f"-DCMAKE_PREFIX_PATH={TREE}", "-DGOSSIP_WANTED=0.1"))

    def test_find_package_refuses_a_version_that_is_not_compatible(self) -> None:
        major, minor, _ = map(int, version().split("."))
        with pytest.raises(AssertionError, match="compatible"):
            self.consumers("refused", f"-DCMAKE_PREFIX_PATH={TREE}", f"-DGOSSIP_WANTED={major}.{minor + 1}")

    def test_find_package_refuses_a_component_that_does_not_exist(self) -> None:
        folder = WORK / "component"
        folder.mkdir()
        (folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.16)\nproject(p LANGUAGES C)\nfind_package(gossip REQUIRED COMPONENTS nonsense)\n"
        )
        with pytest.raises(AssertionError, match="nonsense"):
            self.consumers("component-build", f"-DCMAKE_PREFIX_PATH={TREE}", source=folder)

    def test_add_subdirectory(self) -> None:
        cache = (BUILD / "CMakeCache.txt").read_text()
        same = re.findall(r"^(GOSSIP_(?:PROFILE|TARGET_DIR|OFFLINE|CARGO|CARGO_FLAGS)):\w+=(.*)$", cache, re.MULTILINE)
        flags = [f"-D{name}={value}" for name, value in same]
        flags += ["-DCMAKE_INSTALL_LIBDIR=lib", "-DCMAKE_INSTALL_RPATH=$ORIGIN/../lib"]
        build = self.consumers("embed", f"-DGOSSIP_SOURCE={ROOT}", *flags)
        self.all_work(build)

        prefix = WORK / "embed-installed"
        run("cmake", "--install", build, "--prefix", prefix)
        shutil.rmtree(build)
        assert "works" in run(prefix / "bin/c-gossip")
        assert {"bin", "lib"} == {path.name for path in prefix.iterdir()}
        assert not (prefix / "bin/gossip").exists()

    def test_what_the_manual_says_about_cmake_and_pkg_config(self) -> None:
        pages = "".join(
            (ROOT / name).read_text(encoding="utf-8")
            for name in ("README.md", "docs/languages/install.md", "docs/start/service-c.md")
        )

        def block(mark: str) -> str:
            found = re.search(rf"<!-- {mark} -->\n```\w+\n(.*?)```", pages, re.DOTALL)
            assert found, mark
            return found[1]

        folder = WORK / "manual"
        folder.mkdir()
        (folder / "service.c").write_text(readme_programs()["examples/hello.c"])
        (folder / "CMakeLists.txt").write_text(block("tested in tests/install: CMakeLists.txt"))
        build = self.consumers("manual-build", f"-DCMAKE_PREFIX_PATH={TREE}", source=folder)
        run_first_program(".c", [str(build / "service")], folder)
        need("pkg-config")
        tree = WORK / "manual-tree"
        shutil.copytree(TREE, tree, symlinks=True)
        environment = {**loading(), "PKG_CONFIG_PATH": str(tree / "lib/pkgconfig")}
        run("sh", "-euc", block("tested in tests/install: pkg-config"), cwd=folder, env=environment)
        run_first_program(".c", [str(folder / "service")], folder, environment)

        (folder / "examples").symlink_to(ROOT / "examples")
        (home := WORK / "manual-home").mkdir()
        (home / ".local").symlink_to(tree)
        run("sh", "-euc", block("tested in tests/install: hello"), cwd=folder, env=os.environ | {"HOME": str(home)})
        run_first_program(".c", [str(folder / "hello")], folder)

        run("sh", "-euc", block("tested in tests/install: shop").splitlines()[-1], cwd=folder, env=environment)
        assert "libgossip" not in run(need("readelf"), "--dynamic", folder / "shop")
        examples.stop_when_ready(folder / "shop", [], "listening", new_host())
