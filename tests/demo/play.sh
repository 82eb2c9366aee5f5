#!/bin/sh
# Plays the demonstration, after `make built`. With the argument `manual`, it then plays the README, the guides and the tutorial.
set -eu
build=$(CDPATH='' cd "${CARGO_TARGET_DIR:-target}" && pwd)
python=${PYTHON:-python3}
export PYTHONPATH="$PWD/bindings/python/src"
c99="${CC:-cc} -std=c99 -Wall -Wextra -pedantic -Iinclude"
cxx17="${CXX:-c++} -std=c++17 -Wall -Wextra -pedantic -Iinclude"
wanted=${1:-demo}
# The flags with which a program finds the library by its run path.
set -- -L"$build/debug" -lgossip -Xlinker -rpath -Xlinker "$build/debug"

mkdir -p "$build/demo"
$c99 tests/demo/demo_node.c -o "$build/demo/demo_node" "$@" -pthread
"$python" tests/demo/demo.py "$build/demo/demo_node" tests/demo/demo_node.py "$build/debug/demo_node"
[ "$wanted" = manual ] || exit 0

# shellcheck disable=SC2086 # A compiler and its flags are separate words.
{
    "$python" tests/demo/readme.py $c99 -- $cxx17 -- "$@"
    "$python" tests/demo/guides.py
    "$python" tests/demo/programs.py
    "$python" tests/demo/tutorial.py $c99 -- "$@"
}
