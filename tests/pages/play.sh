#!/bin/sh
# Plays the demonstration, the README, the guides and the tutorial, after `make built`.
set -eu
build=$(CDPATH='' cd "${CARGO_TARGET_DIR:-target}" && pwd)
python=${PYTHON:-python3}
export PYTHONPATH="$PWD/bindings/python/src"
c23="${CC:-cc} -std=c23 -Wall -Wextra -pedantic -Iinclude"
cxx23="${CXX:-c++} -std=c++23 -Wall -Wextra -pedantic -Iinclude"
# The flags with which a program finds the library by its run path.
set -- -L"$build/debug" -lgossip -Xlinker -rpath -Xlinker "$build/debug"

sh examples/demo/play.sh

# shellcheck disable=SC2086 # A compiler and its flags are separate words.
{
    "$python" tests/pages/readme.py $c23 -- $cxx23 -- "$@"
    "$python" tests/pages/guides.py
    "$python" tests/pages/programs.py
    "$python" tests/pages/tutorial.py $c23 -- "$@"
}
