#!/bin/sh
# Runs C programs under valgrind with what users get: the release build and the installed suppressions. The optimiser
# causes reports that the debug build never shows.
set -eu
cd "$(dirname "$0")/../.."
target=${CARGO_TARGET_DIR:-$PWD/target}
work=$target/tests/release

cargo build --quiet --locked --release --package gossip-ffi --lib

size "$target/release/libgossip.so"
"${PYTHON:-python3}" packaging/function_order.py --check "$target/release/libgossip.so"

mkdir -p "$work"
soname=$(objdump -p "$target/release/libgossip.so" | sed -n 's/^ *SONAME *//p')
cp "$target/release/libgossip.so" "$work/$soname"
for name in pool queue entries port; do
    cc -std=c23 -g -Iinclude "tests/c/$name.c" "$work/$soname" -pthread -o "$work/$name"
    LD_LIBRARY_PATH=$work valgrind --quiet --fair-sched=try --error-exitcode=9 --leak-check=full \
        --suppressions=cmake/checkers/valgrind.supp "$work/$name"
    echo "$name is clean under valgrind with the release build"
done
