#!/bin/sh
# Builds the libraries for C and Python, the command and the examples in Rust, for `make built` and the runner. Run it in the checkout.
#
# It prints only to standard error, because standard output belongs to the program of `make run`.
set -eu
sh packaging/scripts/needs.sh cargo cc python
debug=${CARGO_TARGET_DIR:-target}/debug
[ -e "$debug/libgossip.so" ] || echo "building the library for C, Python and Rust; this takes some minutes" >&2
# The examples depend on tests/support, so the tests use the same build of the core.
"${CARGO:-cargo}" build --locked -p gossip-command -p gossip-ffi -p gossip-python -p gossip-examples
"${PYTHON:-python3}" bindings/python/dev_build.py --quiet --locked >/dev/null
# Programs load the library by its soname.
soname=libgossip.so.$(sed -n 's/^version = "\([0-9]*\.[0-9]*\).*/\1/p' Cargo.toml | head -n 1)
[ -L "$debug/$soname" ] || ln -sf libgossip.so "$debug/$soname"
