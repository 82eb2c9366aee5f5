# `make help` lists the targets.
#
# Each recipe consists of commands that you can also run by hand.

PYTHON ?= python3
CC     ?= cc
CXX    ?= c++
CARGO  ?= cargo

# Cargo and tests/run.py use all cores by themselves, and several targets write the same files.
.NOTPARALLEL:
# With it, a script can't import the modules beside it.
unexport PYTHONSAFEPATH

# The crate ring compiles C with these flags, so each change would build the core again. They apply to the program of make run,
# and to what is installed or packaged.
PROGRAM_FLAGS = CPPFLAGS CFLAGS CXXFLAGS LDFLAGS LDLIBS
ifeq ($(filter library install wheel dist,$(MAKECMDGOALS)),)
unexport $(PROGRAM_FLAGS)
endif
# The same for make run CC=clang. A compiler from the environment may be the only one that works here, so cargo gets that.
ifeq ($(filter run,$(MAKECMDGOALS)) $(origin CC),run command line)
unexport CC
endif

# Paths may contain spaces, which $(abspath) and the names of targets can't handle.
BUILD   = $(or $(CARGO_TARGET_DIR),target)
ABSOLUTE_BUILD = $(if $(filter /%,$(firstword $(BUILD))),,$(CURDIR)/)$(BUILD)
PYPATH  = PYTHONPATH="$(CURDIR)/bindings/python/src"

quoted = '$(subst ','\'',$(1))'
# Names each missing tool of a build, with the command that installs it.
NEEDS = $(foreach name,CARGO CC PYTHON,$(name)=$(call quoted,$($(name)))) sh packaging/scripts/needs.sh

.PHONY: demo demo-tools run file-to-run gossip help compilers built site library install wheel clean test test-python test-release check lint
.PHONY: promises publications planted test-upgrade version dist test-dist bench bench-python faults header docs licences function-order

demo: demo-tools built
	@sh examples/demo/play.sh

demo-tools:
	@$(NEEDS) cargo cc c23 python

# These use the demo's build: make run FILE=hello.c ARGS="ada 'two words'", or make gossip ARGS="demo --nodes 8".
# Only the shell reads ARGS. Exporting it, or omitting $(value), would let make expand its dollar signs first.
unexport FILE ARGS
QUOTED_FILE = $(call quoted,$(value FILE))
RUN_SETTINGS = $(foreach name,CC CXX PYTHON $(PROGRAM_FLAGS),$(if $($(name)),$(name)=$(call quoted,$($(name)))))
# The program replaces the shell, so that it gets the signals that make passes on.
START = unset MAKEFLAGS MAKELEVEL; exec
run: file-to-run built
	@$(START) env $(PYPATH)"$${PYTHONPATH:+:$$PYTHONPATH}" $(RUN_SETTINGS) \
		sh packaging/scripts/run.sh "$(ABSOLUTE_BUILD)" $(QUOTED_FILE) $(value ARGS)

file-to-run:
	@sh packaging/scripts/run.sh --check $(QUOTED_FILE)

gossip: built
	@$(START) "$(ABSOLUTE_BUILD)/debug/gossip" $(or $(value ARGS),--help)

define HELP
Common
  make demo              three local nodes, in C, Python and Rust
  make run               your C, C++ or Python program with the demo's build: FILE=examples/hello.py ARGS="its arguments"
  make gossip            the agent and its commands from that build: ARGS=agent, ARGS=members, ARGS=demo
  make test              the quick tests; needs no root
  make install           the library for C and C++ and the command, in PREFIX=/usr/local; make library only builds them
  make wheel             the Python package, with the command; OPTIMISE=1 gives it, or the library, the speed of a release
  make site              the manual and the references as one searchable site, in target/site; needs doxygen and mandoc
  make check             after an edit: make lint, and the tests without a network
  make clean             removes the build

More tests
  .ci/run                everything that a change must pass; needs root
  make test-python       one part of it; python3 tests/run.py --help explains how to run the others, or single jobs
  make built             only builds the libraries for C and Python, and the command
  make lint              formatters and linters
  make promises          the manual's promises in simulated deployments, with SEEDS=200; PUBLISH=1 writes the result
  make publications      the same for publish and subscribe

A release; design/RELEASING.md has the steps
  make version           sets VERSION
  make dist              the packages, in target/dist
  make test-release      can be resumed: all seeds, other platforms and languages, fuzzers, and the following:
  make test-upgrade      rolling updates under load, also from the former RELEASE; needs root
  make test-dist         the packages in clean systems
  make planted           whether the campaigns find planted bugs

Generated files
  make header            gossip.h
  make docs              the manual's tables
  make licences          packaging/THIRD_PARTY.md
  make function-order    the functions that a release build places together

Measurements; python3 bench/bench.py --help lists the others
  make bench             comparisons with other libraries
  make bench-python      the Python package alone
  make faults            real processes on hosts with faults; needs root
endef
help:
	@: $(info $(HELP))

compilers:
	@$(NEEDS) cargo cc
bench dist docs faults function-order header licences lint planted promises publications version: compilers

built:
	@sh packaging/scripts/build.sh

# OPTIMISE=1 builds the library or the wheel with fat LTO and a profile, as make dist does.
OPTIMISED = $(if $(filter-out 0 1,$(OPTIMISE)),$(error OPTIMISE must be 0 or 1),$(filter 1,$(OPTIMISE)))

# libgossip for C and C++, and the command. CMAKE_FLAGS are options of CMakeLists.txt, such as -DGOSSIP_COMMAND=OFF. To install
# into a folder that belongs to root, build first: make library PREFIX=/usr/local && sudo cmake --install target/cmake-release
PREFIX        ?= /usr/local
INSTALL_BUILD ?= $(BUILD)/cmake-release
library:
	@$(NEEDS) cmake cc
	cmake -S . -B "$(INSTALL_BUILD)" -DCMAKE_INSTALL_PREFIX="$(PREFIX)" -DGOSSIP_TARGET_DIR="$(ABSOLUTE_BUILD)" \
		-DGOSSIP_OPTIMISE=$(if $(OPTIMISED),ON,OFF) $(CMAKE_FLAGS)
	cmake --build "$(INSTALL_BUILD)"

install: library
	DESTDIR=$(DESTDIR) cmake --install "$(INSTALL_BUILD)"

# tests/run.py builds everything once and runs the jobs of tests/parts.py in parallel.
# It replaces the shell, so that it notices when make is killed.
TESTS = $(NEEDS) cargo cc c23 c++ cmake openssl python venv && exec env PYTHON=$(PYTHON) CARGO=$(CARGO) $(PYTHON) tests/run.py
TIERS = quick
test:
	@$(TESTS) $(TIERS:%=--tier %)

test-python:
	@$(TESTS) python

# It resumes where the last run stopped, unless AGAIN=1. A missing tool fails it. Only some jobs: make test-release JOBS="miri planted"
test-release:
	@$(TESTS) --tier release $(if $(filter-out 0,$(AGAIN)),--again) $(JOBS)

# A quick check after an edit: the linters, and the tests that need no network and no other language.
check: lint
	@$(TESTS) --tier quick gossip_core sim protocol pair layers docs

lint:
	sh tests/lint.sh rust
	sh tests/lint.sh

# Builds the wheel for Python 3.15 and later, and the source distribution, in target/wheels, and tests the wheel in a new
# environment. It needs a glibc at least as new as this machine's. The wheel of make dist also runs with older versions.
# WHEEL_FLAGS are options of maturin build.
MATURIN ?= $(firstword $(wildcard $(abspath $(BUILD))/venv/bin/maturin) maturin)
WHEEL_BUILD     = $(MATURIN) build --out $(abspath $(BUILD))/wheels
WHEEL_OPTIMISED = $(PYTHON) $(CURDIR)/packaging/optimise.py --wheel $(abspath $(BUILD))/wheels \
                  $(abspath $(BUILD))/optimised-wheel $(MATURIN) build
wheel:
	@MATURIN=$(call quoted,$(MATURIN)) $(NEEDS) cargo cc python venv maturin
	rm -rf $(BUILD)/wheels
	cd bindings/python && $(MATURIN) sdist --out $(abspath $(BUILD))/wheels
	cd bindings/python && $(if $(OPTIMISED),$(WHEEL_OPTIMISED),$(WHEEL_BUILD)) --release --locked $(WHEEL_FLAGS)
	$(PYTHON) -m venv --clear $(BUILD)/wheels/venv
	$(BUILD)/wheels/venv/bin/pip install --quiet --no-index $(BUILD)/wheels/*.whl
	$(BUILD)/wheels/venv/bin/python -W error bindings/python/tests/installed.py

site: built
	@sh packaging/website/build.sh

# The packages of a release, in target/dist: wheel, archive, Debian packages, static command, site, checksums. For another platform:
# make dist TARGET=aarch64-unknown-linux-gnu (or x86_64-unknown-linux-musl, aarch64-unknown-linux-musl)
dist:
	$(PYTHON) packaging/dist.py $(BUILD)/dist $(if $(TARGET),--target $(TARGET))

# Installs those packages in clean systems and runs them; needs root and systemd-nspawn. Give it the same TARGET.
# It also creates and tries the Conan package. Only one system: make test-dist CHECKS=bookworm
test-dist:
	$(if $(CHECKS)$(TARGET),$(PYTHON) packaging/installed.py $(BUILD)/dist $(CHECKS),sh packaging/try.sh)

# Sets the version: make version VERSION=0.2.0. Python and the header repeat the number of Cargo.toml, so that a mismatch
# between them and the library is detected.
version:
	sed -i 's/^version = ".*"/version = "$(or $(VERSION),$(error VERSION is missing))"/' Cargo.toml
	sed -i '/^gossip-[a-z]* = { path/s/version = "[^"]*"/version = "$(VERSION)"/' Cargo.toml
	sed -i 's/^__version__ = ".*"/__version__ = "$(VERSION)"/' bindings/python/src/gossip/__init__.py
	$(CARGO) update --quiet --workspace
	$(CARGO) update --quiet --workspace --manifest-path gossip-core/fuzz/Cargo.toml
	$(MAKE) header

# The tag or commit of the last release. tests/compat reads this line too.
RELEASE ?= d586d121

# Rolling updates of real servers under load, including one from RELEASE to the current library.
test-upgrade: built
	@sh tests/python.sh quick-tools
	sh tests/rollout/upgrade.sh $(RELEASE)

# Checks the manual's guarantees in simulated deployments. To measure a failure rate on fresh seeds, and write it into
# design/RELIABILITY.md: make promises SEEDS=10000 FIRST=random PUBLISH=1
SEEDS ?= 200
FIRST ?= 0
promises publications:
	sh tests/seeds.sh $@ $(SEEDS) $(FIRST)

# Adds one bug at a time to a copy of the sources, and expects make promises to find it. Only some: make planted BUG=map
planted:
	CARGO=$(CARGO) $(PYTHON) gossip-core/tests/promises/planted/run.py $(BUG)

# Compares the library with others, in about 40 minutes, and writes bench/results.md, docs/reference/performance.md and the README's table.
# A single case only prints its figures, unless PUBLISH is set: make bench CASE=crash ROUNDS=9 PUBLISH=1
MODE = $(if $(SHORT),--short) $(if $(PUBLISH),--publish)
bench:
	$(PYTHON) bench/bench.py $(CASE) $(if $(ROUNDS),--rounds $(ROUNDS)) $(MODE)

bench-python:
	$(PYTHON) bench/bench.py python

# Compares the library with Go memberlist on hosts that lose packets, pause or crash. It needs root, takes about 6 minutes,
# and writes the table in bench/faults.md. One row: make faults FAULT=cut-35 PUBLISH=1
faults:
	$(PYTHON) bench/bench.py faults $(MODE) $(FAULT)

# Rewrites gossip.h, gossip.cdef.h and gossip.constants.json in include/gossip from the Rust source; the tests fail while
# one of them is stale.
header:
	UPDATE_HEADER=1 $(CARGO) test --locked --config=profile.dev.opt-level=0 --config=profile.dev.debug=0 -p gossip-header

# Rewrites gossip-order/functions.txt. It needs valgrind and llvm-profdata. A stale list costs memory, and fails the release job `extra`.
function-order:
	$(CARGO) build --release --locked -p gossip-ffi
	RUSTFLAGS=-Cllvm-args=-inline-threshold=0 $(CARGO) build --release --locked -p gossip-ffi --target-dir $(BUILD)/order \
		--config 'profile.release.lto="off"' --config profile.release.codegen-units=256
	$(MAKE) library OPTIMISE=1 INSTALL_BUILD=$(BUILD)/cmake-order CMAKE_FLAGS=-DGOSSIP_COMMAND=OFF
	$(PYTHON) packaging/function_order.py $(BUILD)/release/libgossip.so $(BUILD)/order/release/libgossip.so \
		$(BUILD)/optimised/final/release/libgossip.so

# Rewrites packaging/THIRD_PARTY.md from Cargo.lock; the tests fail while it is stale.
licences:
	UPDATE_LICENCES=1 $(CARGO) test --locked -p gossip-ffi --test interface third_party::

# Rewrites the tables in docs/ that are made from the Rust source; the tests fail while they are stale.
docs:
	UPDATE_DOCS=1 $(CARGO) test --locked -p gossip-core --test docs

clean:
	$(CARGO) clean
	rm -f bindings/python/src/gossip/_core.abi3.so
