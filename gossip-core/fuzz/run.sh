#!/bin/sh
# Runs each fuzzer for a time: run.sh [SECONDS]. Run it in the checkout, after `make built`.
#
# It needs a nightly toolchain, cargo-fuzz, and atheris for Python.
set -eu
cargo=${CARGO:-cargo} python=${PYTHON:-python3}
set -- -max_total_time="${1:-60}" -max_len=4096
# These need no build, so they come first.
printf '%s\n' http config keys | PYTHONPATH=$PWD/bindings/python/src xargs -P "$(nproc)" -I {} \
    "$python" bindings/python/tests/fuzz_agent.py {} "${CARGO_TARGET_DIR:-target}/fuzz/{}" "$@"
"$python" gossip-core/fuzz/samples.py gossip-core/fuzz/corpus
(
    cd gossip-core
    "$cargo" +nightly fuzz build
    "$cargo" +nightly fuzz list | xargs -P "$(nproc)" -I {} "$cargo" +nightly fuzz run {} -- "$@"
)
