#!/bin/sh
# Runs an encrypted pool of current nodes, nodes of the given release and a Go node: run.sh [RELEASE]
# RELEASE is a tag or commit of this repository, by default the one in the Makefile.
set -eu
cd "$(dirname "$0")/../../.."
commit=$(git rev-parse "${1:-$(sed -n 's/^RELEASE ?= //p' Makefile)}^{commit}")
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$PWD/target}"
work=$CARGO_TARGET_DIR/former-interop
mkdir -p "$work"
cp Cargo.lock "$work"
# Cargo fetches the release itself. It would take a copy below this checkout for a part of today's workspace.
cat >"$work/Cargo.toml" <<END
[package]
name = "former-interop"
edition = "2024"

[[bin]]
name = "former-interop"
path = "$PWD/tests/interop/former/main.rs"

[dependencies]
current = { package = "gossip-interop", path = "$PWD/tests/interop" }
former = { package = "gossip-interop", git = "file://$PWD", rev = "$commit" }

[profile.dev]
debug = false

[workspace]
END
cargo run --quiet --manifest-path "$work/Cargo.toml"
