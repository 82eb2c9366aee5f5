#!/bin/sh
# The jobs for Python: python.sh quick-tools | quick-wheels | tools | quick | slow | tests | free-threaded | types | package [all]
#
# What can't be had is said and skipped; with CI=true it is a failure.
set -eu
cd "$(dirname "$0")/.."
python=${PYTHON:-python3}
mkdir -p "${CARGO_TARGET_DIR:-target}"
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
venv=$target/venv
tools=$PWD/tests/python-tools.txt
free_threaded=3.15
# The tests start Python hundreds of times. Without bytecode, each start would compile its modules again.
unset PYTHONDONTWRITEBYTECODE
# Some users configure pip to install into their home, which it refuses to do in a virtual environment.
export PIP_USER=0

skip() {
    echo "SKIPPED: $1" >&2
    [ "${CI:-}" != true ] || exit 1
}

# Whether a tool is there.
have() {
    [ -x "$venv/bin/$1" ] || { skip "$1 can't be installed"; return 1; }
}

make_venv() {
    [ -x "$venv/bin/pip" ] || "$python" -m venv "$venv"
}

# Creates an environment with the free-threaded Python in the folder $1, or skips the job.
make_free_threaded() {
    # pyenv has a command for each of its versions, which fails unless that version is selected.
    if "python${free_threaded}t" -c '' 2>/dev/null; then
        "python${free_threaded}t" -m venv "$1"
    elif ! micromamba create --quiet --yes --no-pyc --prefix "$1" --override-channels --channel conda-forge \
        "python-freethreading=$free_threaded" pip; then
        skip "python${free_threaded}t is missing, and micromamba can't install it"
        exit 0
    fi
}

# Installs a package with pip, and builds it in a folder of its own, unoptimised: pip_install_dev PYTHON FOLDER PACKAGE
pip_install_dev() {
    flags=--profile=dev
    for crate in gossip-core gossip-python; do
        flags="$flags --config=profile.dev.package.$crate.opt-level=0 --config=profile.dev.package.$crate.debug=0"
    done
    CARGO_TARGET_DIR=$2 "$1" -m pip install --quiet --root-user-action ignore --config-settings=build-args="$flags" "$3"
}

run_pytest() {
    if [ ! -x "$venv/bin/pytest" ]; then
        echo "pytest is missing; install Python's module venv, and run: sh tests/python.sh quick-tools" >&2
        exit 1
    fi
    # The path of a UNIX socket has at most 107 bytes (unix(7)), and pytest's own folder would add the user's name.
    export TMPDIR="${TMPDIR:-/tmp}"
    if [ -w /tmp ] && { [ ${#TMPDIR} -gt 16 ] || [ ! -w "$TMPDIR" ]; }; then
        TMPDIR=/tmp
    fi
    files=$(mktemp -d "$TMPDIR/gossip-XXXXXX")
    "$venv/bin/python" -m pytest -q --basetemp="$files" "$@"
    rm -rf "$files"
}

test_binding() {
    cd bindings/python
    # Most tests wait, so their number doesn't depend on the cores.
    run_pytest -n 4 --dist worksteal "$@"
}

# Runs the tests of the command against the script that pip has installed: test_script SCRIPT [all]
test_script() {
    # The tests set PYTHONPATH, with which the script would load the package from the checkout.
    GOSSIP_TEST_COMMAND=$("$python" -c 'import shlex, sys; print(shlex.join(sys.argv[1:]))' "$(command -v env)" -u PYTHONPATH "$1")
    export GOSSIP_TEST_COMMAND
    if [ "$2" = all ]; then
        test_binding tests/agent tests/dashboard
    else
        # These cover what differs inside an interpreter: arguments, streams, signals, the exit, and the demo's children.
        test_binding tests/agent/test_agent.py tests/agent/test_cli.py tests/agent/test_demo.py tests/agent/test_system.py
    fi
}

case ${1:-} in
quick-tools)
    make_venv
    "$venv/bin/pip" install --quiet --no-compile --constraint "$tools" pytest pytest-xdist
    ;;
quick-wheels)
    # The same packages, as files in the folder $2, for a machine without a network.
    make_venv
    "$venv/bin/pip" download --quiet --dest "$2" --constraint "$tools" pytest pytest-xdist
    ;;
tools)
    make_venv
    "$venv/bin/pip" install --quiet -r "$tools" || grep '^[a-z]' "$tools" | while read -r package; do
        "$venv/bin/pip" install --quiet "$package" || skip "$package can't be installed"
    done
    ;;
quick)
    test_binding tests --quick="$target/quick-python-tests.txt"
    ;;
slow)
    test_binding tests --rest="$target/quick-python-tests.txt"
    ;;
tests)
    # The tests outside of the Python package. The further arguments are those of pytest.
    shift
    run_pytest "$@"
    ;;
free-threaded)
    # The quick tests and the stress test without the GIL. The stable ABI doesn't cover this build, so pip compiles the module.
    home=$target/python-${free_threaded}t
    [ -x "$home/bin/python" ] || make_free_threaded "$home"
    "$home/bin/python" -m pip install --quiet --root-user-action ignore --no-compile --only-binary :all: --constraint "$tools" \
        pytest pytest-xdist
    pip_install_dev "$home/bin/python" "$home-target" ./bindings/python
    # With -W error, an import that turns the GIL on fails.
    unset PYTHON_GIL
    "$home/bin/python" -W error bindings/python/tests/installed.py
    # The tests import the package from src. This interpreter prefers the copy to _core.abi3.so, and others ignore it.
    built=$("$home/bin/python" -c 'import gossip; print(gossip._core.__file__)')
    copy=$PWD/bindings/python/src/gossip/${built##*/}
    trap 'rm -f "$copy"' EXIT
    cp "$built" "$copy"
    cd bindings/python
    "$home/bin/python" -m pytest -q tests/process/test_many_threads.py
    "$home/bin/python" -m pytest -q -n "${WORKERS:-4}" --dist worksteal tests --quick="$home-tests.txt"
    ;;
types)
    cd bindings/python
    if have mypy; then
        # With one cache for all folders, mypy reads the standard library only once.
        export MYPY_CACHE_DIR="$target/mypy"
        "$venv/bin/python" -m mypy --strict src
        MYPYPATH=src:../../tests "$venv/bin/python" -m mypy --strict tests ../../examples/python/*.py ../../examples/demo/demo_node.py
        (cd ../../bench && MYPYPATH=../tests:../bindings/python/src "$venv/bin/python" -m mypy --strict .)
        (cd ../../tests && MYPYPATH=compat:pages:../packaging:../bindings/python/src "$venv/bin/python" -m mypy --strict ./*.py rig runner compat/*.py)
        (cd ../../tests && MYPYPATH=.:pages "$venv/bin/python" -m mypy --strict ffi/test_languages.py install/*.py pages/first_steps.py pages/readme.py pages/tutorial.py pages/programs.py)
        for folder in workers traffic rollout hosts examples; do
            (cd "../../tests/$folder" && MYPYPATH=..:../compat:../../bindings/python/src "$venv/bin/python" -m mypy --strict .)
        done
        (cd ../../packaging && MYPYPATH=../tests "$venv/bin/python" -m mypy --strict .)
        # The stub of the compiled part is what the binary says, name by name and argument by argument.
        PYTHONPATH=src MYPYPATH=src "$venv/bin/python" -m mypy.stubtest gossip._core
    fi
    # pyright is a program for Node, which its first run fetches.
    if have pyright; then
        if "$venv/bin/pyright" --version >/dev/null 2>&1; then
            PYTHONPATH=$PWD/tests:$PWD/../../examples/python:$PWD/../../tests "$venv/bin/pyright" --pythonpath "$venv/bin/python" src tests ../../examples/python
            # With --verifytypes, pyright finds packages through the first Python on the PATH.
            PATH=$venv/bin:$PATH PYTHONPATH=src "$venv/bin/pyright" --verifytypes gossip --ignoreexternal
        else
            skip "pyright can't fetch Node; the types are checked by mypy alone"
        fi
    fi
    ;;
package)
    # What `pip install` does, from the source distribution, in an environment without anything else.
    have maturin || exit 0
    dist=$target/python-dist
    rm -rf "$dist"/*.tar.gz "$dist/venv"
    "$venv/bin/maturin" sdist --manifest-path bindings/python/rust/Cargo.toml --out "$dist" >"$dist.log" 2>&1 ||
        { cat "$dist.log" >&2; exit 1; }
    "$python" -m venv "$dist/venv"
    if "$dist/venv/bin/pip" download --quiet --no-deps --dest "$dist/probe" 'maturin>=1.17,<2'; then
        # Always in the same folder, so that cargo knows what it has built; unoptimised: what is tested is the package.
        rm -rf "$dist/source" && mkdir "$dist/source"
        # The archive's files have a fixed date in the past. With it, cargo would keep the module of an earlier run.
        tar -xmzf "$dist"/*.tar.gz -C "$dist/source" --strip-components=1
        # maturin's settings make cargo build pyo3 again. In the shared folder, the next test would then have to build pyo3
        # and the module once more. So this build has its own folder, which begins with a copy of the dependencies.
        if [ ! -d "$dist/target" ]; then
            mkdir -p "$dist/target/debug/build"
            find "$target/debug/build" -mindepth 1 -maxdepth 1 ! -name 'gossip-*' -exec cp -Rp -t "$dist/target/debug/build" {} + 2>/dev/null || true
        fi
        # Cargo reuses the copy only with the wrapper that has built it.
        export RUSTC_WRAPPER="${RUSTC_WRAPPER-$PWD/.cargo/rustc}"
        pip_install_dev "$dist/venv/bin/python" "$dist/target" "$dist/source"
        "$dist/venv/bin/python" -W error bindings/python/tests/installed.py
        test_script "$dist/venv/bin/gossip" "${2:-some}"
    else
        skip "maturin can't be downloaded; the package is not built as pip does"
    fi
    ;;
*)
    sed -n '2,4s/^# \{0,1\}//p' "$0" >&2
    exit 2
    ;;
esac
