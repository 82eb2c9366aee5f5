#!/bin/sh
# Runs today's benchmarks with the library of another commit: former.sh COMMIT MAKE_ARGUMENT...
# Without arguments for make, it only prepares the copy and prints its path.
# Everything is built and written in target/former/bench-COMMIT. The benchmarks use only released functions for this reason.
set -eu
cd "$(dirname "$0")/.."
commit=$(git rev-parse --short=8 "$1^{commit}")
shift
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
copy=$(python3 tests/compat/history.py bench "$commit")
# tar keeps the times of the files, so cargo builds only what has changed.
rm -rf "$copy/bench/rust" "$copy/bench/go" "$copy/bench/cases" "$copy/bench/results" "$copy/tests/rig"
tar -c --exclude=bench/results --exclude=bench/core --exclude=__pycache__ \
    bench tests/rig packaging/scripts docs/reference/performance.md Makefile | tar -x -C "$copy"
# Today's benchmarks may need other crates than those of that commit.
"${CARGO:-cargo}" update --quiet --workspace --manifest-path "$copy/Cargo.toml"
if [ $# -eq 0 ]; then
    echo "$copy"
    exit
fi
# The peers don't depend on the commit.
mkdir -p "$target/bench/peers"
export BENCH_COMMIT="$commit" BENCH_PEERS="$PWD/bench/peers" BENCH_PEERS_TARGET="$target/bench/peers"
CARGO_TARGET_DIR=$copy/target exec make -C "$copy" "$@"
