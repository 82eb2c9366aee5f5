#!/bin/sh
# Formatters and linters: `lint.sh rust` for Rust, and `lint.sh` for everything else.
# A tool that is missing is said and skipped; with CI=true it is a failure.
set -u
cd "$(dirname "$0")/.." || exit 1
mkdir -p "${CARGO_TARGET_DIR:-target}"
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
failed=0

try() { # try COMMAND...
    "$@" || { echo "failed: $*" >&2; failed=1; }
}

has() { # has TOOL
    command -v "$1" >/dev/null && return
    echo "SKIPPED: no $1" >&2
    [ "${CI:-}" != true ] || failed=1
    return 1
}

if [ "${1:-}" = rust ]; then
    cargo=${CARGO:-cargo}
    try "$cargo" fmt --all --check
    try "$cargo" fmt --check --manifest-path gossip-core/fuzz/Cargo.toml
    try "$cargo" fmt --check --manifest-path gossip-core/loom/Cargo.toml
    try "$cargo" clippy --quiet --locked --workspace --all-targets -- -D warnings
    # The programs with `test = false` must be named.
    try "$cargo" clippy --quiet --locked --workspace --test 'process_*' --test promises --test tools --test rust_examples \
        -- -D warnings
    exit $failed
fi

ruff=$target/venv/bin/ruff
[ -x "$ruff" ] || sh tests/python.sh tools
if has "$ruff"; then
    try "$ruff" format --check --quiet .
    try "$ruff" check --quiet .
fi

if has shellcheck; then
    git ls-files -- ':!*.md' | xargs grep -d skip -lE '^#!.*\b(ba)?sh\b' | xargs shellcheck || failed=1
fi

if has gofmt && has go; then
    wrong=$(git ls-files '*.go' | xargs gofmt -l)
    [ -z "$wrong" ] || { echo "gofmt would change: $wrong" >&2; failed=1; }
    export GOWORK=off GOFLAGS="${GOFLAGS:-} -mod=readonly" CGO_ENABLED=0
    # The programs that call the library are vetted by the tests that build them.
    for folder in $(git ls-files '*.go' | grep -vE '^(tests/ffi|examples/go)/' | xargs grep -l '^package main' | xargs dirname | sort -u); do
        # With our packages that the program uses.
        # shellcheck disable=SC2046
        (cd "$folder" && go vet $(go list -deps . | grep '^gossip\.test/')) || failed=1
    done
fi

if has npm; then
    modules=$target/eslint/node_modules
    [ -x "$modules/.bin/eslint" ] || npm install --silent --no-save --prefix "$target/eslint" eslint @eslint/js globals
    if has "$modules/.bin/eslint"; then
        NODE_PATH=$modules try "$modules/.bin/eslint" --config bindings/eslint.config.cjs \
            gossip-command/static tests/ffi examples/node bindings/eslint.config.cjs
    fi
fi
exit $failed
