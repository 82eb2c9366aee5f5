#!/bin/sh
# Runs each fuzzer for a time: run.sh [SECONDS]. Run it in the checkout.
#
# It needs a nightly toolchain and cargo-fuzz.
set -eu
cargo=${CARGO:-cargo} python=${PYTHON:-python3}
set -- -max_total_time="${1:-60}" -max_len=4096
"$python" gossip-core/fuzz/samples.py gossip-core/fuzz/corpus
(
    cd gossip-core
    "$cargo" +nightly fuzz build
    "$cargo" +nightly fuzz list | xargs -P "$(nproc)" -I {} "$cargo" +nightly fuzz run {} -- "$@"
)
