#!/bin/sh
# Runs programs that were written for earlier releases: released.sh FOLDER [rust]
#
# They use the library and the package that the jobs `installed` and `package` have built. The Rust programs need
# neither, so their long build can start earlier.
set -eu
cd "$(dirname "$0")/.."
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
# They are built outside of this workspace, so its settings don't apply.
export CARGO_TARGET_DIR="$target/released" CARGO_PROFILE_DEV_DEBUG=0 RUSTC_WRAPPER="${RUSTC_WRAPPER-$PWD/.cargo/rustc}"

if [ "${2:-}" = rust ]; then
    GOSSIP_CHECKOUT=$PWD exec sh "$1/rust/run.sh"
fi
if [ ! -d "$target/cmake" ] || [ ! -d "$target/python-dist/venv" ]; then
    echo "first run: python3 tests/run.py installed package" >&2
    exit 1
fi
cmake --install "$target/cmake" --prefix "$target/released/prefix" >/dev/null
exec bash "$1/run.sh" "$PWD" "$target/released/prefix" "$target/python-dist/venv"
