#!/bin/sh
# Rolling updates of real servers under load, also from the last release: upgrade.sh [COMMIT]. Run it in the checkout, as root.
set -eu
python=${PYTHON:-python3}
former=$("$python" tests/compat/history.py upgrade "$@")
(
    cd "$former"
    export CARGO_TARGET_DIR="$former/target"
    "${CARGO:-cargo}" build --locked --lib -p gossip-ffi -p gossip-python -p gossip-examples
    "$python" bindings/python/dev_build.py
)
sh tests/python.sh tests tests/rollout --full --former="$former"
