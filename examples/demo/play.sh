#!/bin/sh
# Plays the demonstration. Run `make demo` in a checkout, which builds the libraries and then starts this script.
set -eu
build=$(CDPATH='' cd "${CARGO_TARGET_DIR:-target}" && pwd)
export PYTHONPATH="$PWD/bindings/python/src"
mkdir -p "$build/demo"
${CC:-cc} -std=c23 -Wall -Wextra -pedantic -Iinclude examples/demo/demo_node.c -o "$build/demo/demo_node" \
    -L"$build/debug" -lgossip -Xlinker -rpath -Xlinker "$build/debug" -pthread
exec "${PYTHON:-python3}" examples/demo/demo.py "$build/demo/demo_node" examples/demo/demo_node.py "$build/debug/demo_node"
