#!/bin/sh
# Builds the library by CMake, from what cargo's debug profile already has, and has ctest install and use it.
# With the argument `programs`, ctest runs the programs of tests/c and tests/cpp instead.
#
# It needs the pytest of `sh tests/python.sh quick-tools`. Without CMake that is said and skipped; with CI=true it is a failure.
set -eu
cd "$(dirname "$0")/../.."
unset MAKEFLAGS MAKELEVEL
target=${CARGO_TARGET_DIR:-$PWD/target}

if ! command -v cmake >/dev/null; then
    echo "SKIPPED: no cmake; the installed library is not tested" >&2
    [ "${CI:-}" != true ]
    exit
fi
# The other packages only so that cargo takes the library that other tests have built (see packaging/scripts/build.sh).
cmake -S . -B "$target/cmake" -DGOSSIP_TARGET_DIR="$target" -DGOSSIP_PROFILE=dev -DGOSSIP_TESTS=ON -DCMAKE_INSTALL_LIBDIR=lib \
    "-DGOSSIP_CARGO_FLAGS=-p;gossip-python;-p;gossip-examples" -DGOSSIP_PYTHON="$target/venv/bin/python" >/dev/null
cmake --build "$target/cmake"
cd "$target/cmake"
[ "${1:-}" != programs ] || exec ctest --output-on-failure --parallel 4 --label-regex programs
ctest --output-on-failure --label-exclude programs
# ctest shows nothing of a test that passed.
grep -E 'SKIPPED|^[0-9]+ passed' Testing/Temporary/LastTest.log || true
