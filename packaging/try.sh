#!/bin/sh
# Installs the packages of `make dist` for this machine in clean systems, and runs them. Run it in the checkout, as root.
set -eu
python=${PYTHON:-python3} dist=${CARGO_TARGET_DIR:-target}/dist
"$python" packaging/installed.py "$dist"
sh tests/install/optimised.sh "$dist"/gossip-*-linux-*.tar.gz
"$python" packaging/service.py "$dist"
"$python" packaging/conan_package.py
