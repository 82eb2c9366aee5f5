#!/bin/sh
# Runs the programs of tests/c and tests/cpp with an optimised library, and prints its size: optimised.sh TREE
#
# TREE is the prefix of `make install OPTIMISE=1`, or the archive of `make dist`.
set -eu
tree=$(realpath "$1")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
if [ -f "$tree" ]; then
    tar -xzf "$tree" -C "$work" --strip-components=1
    tree=$work
fi

strip -o "$work/stripped" "$tree/lib/libgossip.so"
echo "libgossip.so has $(wc -c <"$work/stripped") bytes when stripped"

cmake -S tests --preset quick -B "$work/build" -DGOSSIP_LIBRARY_DIR="$tree/lib" -DGOSSIP_HEADER_DIR="$tree/include"
cmake --build "$work/build" --parallel "$(nproc)"
# Only a debug build can run the code for other systems.
ctest --test-dir "$work/build" --output-on-failure --parallel "$(nproc)" --exclude-regex portable
