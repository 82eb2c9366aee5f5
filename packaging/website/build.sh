#!/bin/sh
# Builds the site into target/site, after `make built`.
set -eu
cd "$(dirname "$0")/../.."
sh packaging/scripts/needs.sh cargo python venv doxygen mandoc
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
# pdoc imports the modules for frameworks, so it needs those too.
[ -x "$target/venv/bin/zensical" ] || sh tests/python.sh tools
export CARGO_TARGET_DIR="$target" PYTHONPATH="$PWD/packaging:$PWD/bindings/python/src"
exec "$target/venv/bin/python" -P -m website "$target/site"
