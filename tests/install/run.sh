#!/bin/sh
# Builds the library and the command by CMake, from what cargo's debug profile already has, and has ctest install and use them.
#
# It needs the pytest of `sh tests/python.sh quick-tools`.
set -eu
cd "$(dirname "$0")/../.."
unset MAKEFLAGS MAKELEVEL
target=${CARGO_TARGET_DIR:-$PWD/target}

# tests/ctest.sh runs the test programs. One of them shows that they also work in this build.
# The other packages only so that cargo takes the build that other tests have made (see packaging/scripts/build.sh).
cmake -S . -B "$target/cmake" -DGOSSIP_TARGET_DIR="$target" -DGOSSIP_PROFILE=dev -DCMAKE_INSTALL_LIBDIR=lib \
    -DGOSSIP_TESTS=ON -DGOSSIP_TEST_SOURCES=c/loading.c \
    "-DGOSSIP_CARGO_FLAGS=-p;gossip-command;-p;gossip-ffi;-p;gossip-python;-p;gossip-examples" \
    -DGOSSIP_PYTHON="$target/venv/bin/python" >/dev/null
cmake --build "$target/cmake"
cd "$target/cmake"
ctest --output-on-failure
# ctest shows nothing of a test that passed.
grep -E 'SKIPPED|^[0-9]+ passed' Testing/Temporary/LastTest.log || true
