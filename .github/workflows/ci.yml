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
    env:
      # GitHub's home folder belongs to another user, and a program that a test starts without HOME wouldn't find Rust there.
      HOME: /root
      # The action for Rust would turn colours on, but the runner and some tests read cargo's messages.
      CARGO_TERM_COLOR: never
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of the last release come from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

      # actions/setup-python has builds only for Ubuntu: https://github.com/actions/setup-python/issues/1294
      # This Python also brings zstd. It must come before the caches, whose identity includes their compression.
      - uses: mamba-org/setup-micromamba@v3
        id: python
        with:
          environment-name: python
          create-args: python=3.15 pip
          init-shell: none
      - run: echo "${{ steps.python.outputs.environment-path }}/bin" >>"$GITHUB_PATH"
      - run: python3 -m pip install --root-user-action ignore 'cmake==4.4.*'
      # The version is pinned, because each new clippy has new warnings, which would fail an unchanged commit.
      - uses: dtolnay/rust-toolchain@master
        with:
          toolchain: 1.100.1
          components: clippy, rustfmt
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache-dependency-path: "**/*.sum"
      - uses: actions/setup-node@v7
        with:
          node-version: "26"

      # It keeps the builds of the dependencies. Cargo doesn't notice a change of the wrapper's options.
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.parts }}-${{ hashFiles('.cargo/rustc') }}
      # Caches are saved in reverse order, so this one is saved before the action above cleans the folder target.
      - uses: actions/cache@v6
        if: contains(matrix.parts, 'compat')
        with:
          path: target/former/package-*
          # The Makefile names the last release.
          key: last-release-${{ hashFiles('Makefile', 'tests/compat/release_build.py') }}

      - run: .ci/run ${{ matrix.parts }}
