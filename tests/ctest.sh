#!/bin/sh
# Builds and runs the programs of one preset in CMakePresets.json, after `make built`: ctest.sh PRESET [OPTION OF CTEST...]
set -eu
cd "$(dirname "$0")/.."
target=$(CDPATH='' cd "${CARGO_TARGET_DIR:-target}" && pwd)
preset=${1:?name a preset, such as quick}
shift
cores=$(nproc 2>/dev/null || echo 2)

cmake -S tests --preset "$preset" -B "$target/ctest/$preset" -DGOSSIP_LIBRARY_DIR="$target/debug"
# The compilers must not make the tests of other jobs miss their deadlines.
nice cmake --build "$target/ctest/$preset" --parallel "$cores"
export CTEST_PARALLEL_LEVEL="${CTEST_PARALLEL_LEVEL:-$cores}"
exec ctest --test-dir "$target/ctest/$preset" --output-on-failure --no-tests=error "$@"
