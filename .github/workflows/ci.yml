name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        # The parts of tests/parts.py. Each job builds the library first, so the short parts share jobs.
        parts:
          - core
          - c
          - python install compat
          - demo interop bench project
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # .ci/run needs root on Debian. Its tests create network namespaces and mount file systems.
    container:
      image: gcc:16
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests of the last release come from the history.
          fetch-depth: 0
          persist-credentials: false
      # The version is pinned, because each new clippy has new warnings, which would fail an unchanged commit.
      - uses: dtolnay/rust-toolchain@master
        with:
          toolchain: 1.100.1
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - run: pip install 'cmake==4.4.*'
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ matrix.parts }}
