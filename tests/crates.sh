#!/bin/sh
# Whether the crates for crates.io can be packaged, and build outside of this repository.
set -eu
cd "$(dirname "$0")/.."
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
crates=$target/package/alone
cargo=${CARGO:-cargo}

rm -f "$target"/package/gossip-*.crate
set -- --locked --no-verify --allow-dirty -p gossip-order -p gossip-os -p gossip-core -p gossip-command
"$cargo" package --quiet --offline "$@" 2>/dev/null || "$cargo" package "$@"
rm -rf "$crates"
mkdir -p "$crates"
for crate in "$target"/package/gossip-*.crate; do
    # The files have a fixed date in the past. With it, cargo would keep the result of an earlier run.
    tar -xmzf "$crate" -C "$crates"
done
for folder in "$crates"/*; do
    for file in README.md LICENSE-MIT LICENSE-APACHE; do
        [ -s "$folder/$file" ] || { echo "$folder has no $file"; exit 1; }
    done
done

check() { # check CRATE OPTION...
    manifest=$(echo "$crates/$1"-*)/Cargo.toml
    shift
    # With the profile of the workspace, the dependencies that are built already serve here.
    "$cargo" check --quiet --manifest-path "$manifest" --all-features --target-dir "$target" "$@" \
        --config "patch.crates-io.gossip-os.path='$(echo "$crates"/gossip-os-*)'" --config profile.dev.opt-level=1 \
        --config "profile.dev.debug='line-tables-only'" --config "profile.dev.lto='off'"
}
check gossip-core
check gossip-command --config "patch.crates-io.gossip-core.path='$(echo "$crates"/gossip-core-*)'" \
    --config "patch.crates-io.gossip-order.path='$(echo "$crates"/gossip-order-*)'"
