#!/bin/sh
# Runs the programs of tests/c and tests/cpp with an optimised library, and checks its size: optimised.sh TREE [SOURCE...]
#
# TREE is the prefix of `make install OPTIMISE=1`, or the archive of `make dist`.
set -eu
tree=$(realpath "$1")
shift
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
if [ -f "$tree" ]; then
    tar -xzf "$tree" -C "$work" --strip-components=1
    tree=$work
fi
library=$tree/lib/libgossip.so

strip -o "$work/stripped" "$library"
size=$(wc -c <"$work/stripped")
[ "$size" -le 7400000 ] || { echo "libgossip.so has $size bytes when stripped, and the limit is 7400000"; exit 1; }

[ $# -gt 0 ] || set -- tests/c/*.c tests/c/embedding/fork_in_callback.c tests/c/embedding/destructors.c \
    tests/c/embedding/small_stack.c tests/cpp/*.cpp
failed=0
for source; do
    case $source in
    */loading.c) set -- cc -std=c23 "$source" -ldl ;;
    *.c) set -- cc -std=c23 "$source" "$library" ;;
    */plain.cpp) set -- c++ -std=c++17 -fno-exceptions -fno-rtti "$source" "$library" ;;
    *) set -- c++ -std=c++17 "$source" "$library" ;;
    esac
    "$@" -I"$tree/include" -pthread -o "$work/program"
    set --
    [ "$source" != tests/c/loading.c ] || set -- "$library"
    if LD_LIBRARY_PATH=$tree/lib timeout 600 "$work/program" "$@" >"$work/output" 2>&1; then
        echo "$source passes with the optimised library"
    else
        cat "$work/output"
        echo "$source fails with the optimised library"
        failed=1
    fi
done
exit $failed
