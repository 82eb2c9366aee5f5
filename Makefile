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
OUT     = $(BUILD)/demo
PYPATH  = PYTHONPATH="$(CURDIR)/bindings/python/src"
SONAME  = libgossip.so.$(shell sed -n 's/^version = "\([0-9]*\.[0-9]*\).*/\1/p' Cargo.toml | head -n 1)
# Compiles a program against the library just built, which it finds by its run path.
C99     = $(CC) -std=c99 -Wall -Wextra -pedantic -Iinclude
CXX17   = $(CXX) -std=c++17 -Wall -Wextra -pedantic -Iinclude
LINK    = -L"$(BUILD)/debug" -lgossip -Xlinker -rpath -Xlinker "$(ABSOLUTE_BUILD)/debug"

# The libraries and the examples. The examples depend on tests/support, so the tests use the same build of the core.
TOGETHER = -p gossip-ffi -p gossip-python -p gossip-examples

quoted = '$(subst ','\'',$(1))'
# Names each missing tool of a build, with the command that installs it.
NEEDS = $(foreach name,CARGO CC PYTHON,$(name)=$(call quoted,$($(name)))) sh tests/needs.sh

.PHONY: demo readme library install check test test-core test-rust test-c test-install test-ffi test-python test-interop \
        test-demo test-bench test-hosts test-platforms test-extra test-release advisories help
.PHONY: wheel dist test-dist version former seeds promises publications planted soak relay-table tunnel-tables bench bench-build bench-pages bench-core bench-python capacity faults fuzz miri loom
.PHONY: function-order header abi calls-table overload-table lifeguard test-compat test-upgrade test-scale licences docs lint lint-rust clean

demo: demo-node
	@$(PYPATH) $(PYTHON) tests/demo/demo.py "$(OUT)/demo_node" tests/demo/demo_node.py "$(BUILD)/debug/demo_node"

# These use the demo's build: make run FILE=hello.c ARGS="ada 'two words'", or make gossip ARGS="demo --nodes 8".
# Only the shell reads ARGS. Exporting it, or omitting $(value), would let make expand its dollar signs first.
unexport FILE ARGS
QUOTED_FILE = $(call quoted,$(value FILE))
RUN_SETTINGS = $(foreach name,CC CXX PYTHON $(PROGRAM_FLAGS),$(if $($(name)),$(name)=$(call quoted,$($(name)))))
# The program replaces the shell, so that it gets the signals that make passes on.
START = unset MAKEFLAGS MAKELEVEL; exec env $(PYPATH)"$${PYTHONPATH:+:$$PYTHONPATH}"
.PHONY: run file-to-run gossip
run: file-to-run linkable
	@$(START) $(RUN_SETTINGS) sh tests/demo/run.sh "$(ABSOLUTE_BUILD)" $(QUOTED_FILE) $(value ARGS)

file-to-run:
	@sh tests/demo/run.sh --check $(QUOTED_FILE)

gossip: built
	@$(START) $(PYTHON) -P -m gossip $(or $(value ARGS),--help)

define HELP
Common
  make demo              three local nodes, in C, Python and Rust
  make run               your C, C++ or Python program with the demo's build: FILE=hello.py ARGS="its arguments"
  make gossip            the agent and its commands from that build: ARGS=agent, ARGS=members, ARGS=demo
  make test              the quick tests; needs no root
  make install           the library for C and C++, in PREFIX=/usr/local; make library only builds it
  make wheel             the Python package; OPTIMISE=1 gives it, or the library, the speed of a release
  make check             after an edit: make lint, and the tests without a network
  make clean             removes the build

More tests
  .ci/run                everything that a change must pass; needs root
  make test-core         one part of it; also test-c, test-python, test-demo, test-install, test-interop, test-bench
  make lint              formatters and linters
  make readme            the programs of the manual
  make promises          the manual's promises in simulated deployments, with SEEDS=200; PUBLISH=1 writes the result
  make publications      the same for publish and subscribe
  make seeds             the same, and the simulator's other campaigns
  make loom              shared state in every order of threads
  make soak              10,000 nodes in a row, without a leak
  make test-scale        a simulated pool of MEMBERS=3000

A release; RELEASING.md has the steps
  make version           sets VERSION
  make dist              the packages, in target/dist
  make test-release      can be resumed: all seeds and fresh ones, other versions of Python and memberlist, and the following:
  make test-platforms    the oldest Rust: ARM and musl under emulation, and compile checks for this machine and macOS
  make test-compat       nodes of the former RELEASE; make abi compares only the binary interface
  make test-upgrade      rolling updates under load, also from the former RELEASE; needs root
  make test-dist         the packages in clean systems
  make test-ffi          other languages that call the C interface
  make test-hosts        a node in Redis, nginx, PostgreSQL and Mosquitto; needs root
  make test-extra        the example for tonic, and the release build: size, order of functions, valgrind
  make planted           whether the campaigns find planted bugs
  make miri              the unsafe code under Miri
  make fuzz              the fuzzers
  make advisories        known vulnerabilities of the dependencies

Generated files
  make header            gossip.h
  make docs              the manual's tables
  make licences          THIRD_PARTY.md
  make function-order    the functions that a release build places together
  make python-reference  web pages for the Python package

Measurements
  make bench             comparisons with other libraries; its steps are bench-build and bench-pages
  make bench-core        the core alone; bench-python for the Python package
  make capacity          traffic and memory of large pools, and what their updates cost
  make faults            real processes on hosts with faults; needs root
  make calls-table       real requests beside a bad member, and under overload
  make overload-table    simulated healthy loads and overloads of one topic
  make lifeguard         a table from the simulator; also relay-table and tunnel-tables
endef
help:
	@: $(info $(HELP))

# Everything that the demo runs: the C library and program, the Python module, the Rust program.
.PHONY: demo-node
demo-node: linkable
	@mkdir -p "$(OUT)"
	@$(C99) tests/demo/demo_node.c -o "$(OUT)/demo_node" $(LINK) -pthread

# Programs load the library by its soname.
.PHONY: linkable
linkable: built
	@[ -L "$(BUILD)/debug/$(SONAME)" ] || ln -sf libgossip.so "$(BUILD)/debug/$(SONAME)"

.PHONY: compilers
compilers:
	@$(NEEDS) cargo cc
abi advisories bench bench-build bench-core dist docs faults function-order header licences lifeguard lint-rust loom miri planted \
	promises publications relay-table tunnel-tables soak test-extra test-scale version: compilers

# It prints only to standard error, because standard output belongs to the program of make run.
.PHONY: built
built:
	@$(NEEDS) cargo cc python
	@[ -e "$(BUILD)/debug/libgossip.so" ] || echo "building the library for C, Python and Rust; this takes some minutes" >&2
	@$(CARGO) build --locked $(TOGETHER)
	@$(PYTHON) bindings/python/dev_build.py --quiet --locked >/dev/null

# OPTIMISE=1 builds the library or the wheel with fat LTO and a profile, as make dist does.
OPTIMISED = $(if $(filter-out 0 1,$(OPTIMISE)),$(error OPTIMISE must be 0 or 1),$(filter 1,$(OPTIMISE)))

# libgossip for C and C++. CMAKE_FLAGS are options of CMakeLists.txt, such as -DGOSSIP_STATIC=OFF. To install into a
# folder that belongs to root, build first: make library PREFIX=/usr/local && sudo cmake --install target/cmake-release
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
TESTS = $(NEEDS) cargo cc python venv && exec env $(TEST_SETTINGS) PYTHON=$(PYTHON) CARGO=$(CARGO) $(PYTHON) tests/run.py
TIERS = quick
test:
	@$(TESTS) $(TIERS:%=--tier %)

# It resumes where the last run stopped, unless AGAIN=1. A missing tool fails it. Only some jobs: make test-release JOBS="miri planted"
test-release: TEST_SETTINGS = RELEASE=$(RELEASE)
test-release:
	@$(TESTS) --tier release $(if $(filter-out 0,$(AGAIN)),--again) $(JOBS)

# One part of make test and .ci/run.
test-core test-rust test-c test-install test-python test-interop test-demo test-bench:
	@$(TESTS) $(subst rust,core,$(@:test-%=%))

test-ffi:
	@$(TESTS) languages

# A quick check after an edit: the linters, and the tests that need no network and no other language.
check: lint
	@$(TESTS) --tier quick gossip_core sim protocol pair layers docs

# Looks up the dependencies in the RustSec database. Needs cargo-deny.
advisories:
	$(CARGO) deny --locked --workspace check advisories

# The programs of the README, the guides and the tutorial.
readme: demo-node
	@$(PYPATH) $(PYTHON) tests/demo/readme.py $(C99) -- $(CXX17) -- $(LINK)
	@$(PYPATH) $(PYTHON) tests/demo/guides.py
	@$(PYPATH) CC=$(call quoted,$(CC)) $(PYTHON) tests/demo/programs.py
	@$(PYPATH) $(PYTHON) tests/demo/tutorial.py $(C99) -- $(LINK)

# The reference of the Python package, as web pages in target/python-reference.
.PHONY: python-reference
python-reference: built
	@sh tests/python.sh tools
	@sh tests/python.sh reference

# Redis, nginx, PostgreSQL and Mosquitto with a node in them.
test-hosts: built
	@sh tests/python.sh quick-tools
	sh tests/python.sh tests tests/hosts

# With the oldest supported Rust: ARM and musl under qemu, and compile checks for this machine and macOS.
# Only one: make test-platforms PLATFORMS=arm64
test-platforms:
	$(PYTHON) tests/platforms.py $(PLATFORMS)

# The tests that need a build of their own: the example for tonic, and the checks of the release build.
test-extra:
	$(CARGO) test --quiet --locked -p gossip-python -p gossip-examples --features grpc --test grpc
	sh tests/install/release.sh

# Starts and frees 10,000 nodes in a row, and checks that nothing leaks. More: make soak SOAK_CYCLES=100000
SOAK_CYCLES ?= 10000
soak:
	GOSSIP_SOAK_CYCLES=$(SOAK_CYCLES) $(CARGO) test --locked -p gossip-ffi --test c_programs \
		many_nodes_leave_nothing_behind -- --nocapture

# Builds the wheel for Python 3.11 and later, and the source distribution, in target/wheels, and tests the wheel in a new
# environment. It needs a glibc at least as new as this machine's. The wheel of make dist also runs with older versions.
# WHEEL_FLAGS are options of maturin build. The wrapper, which pyproject.toml turns off, is for gossip-order.
MATURIN ?= $(firstword $(wildcard $(abspath $(BUILD))/venv/bin/maturin) maturin)
WHEEL_BUILD     = $(MATURIN) build --out $(abspath $(BUILD))/wheels
WHEEL_OPTIMISED = $(PYTHON) $(CURDIR)/packaging/optimise.py --wheel $(abspath $(BUILD))/wheels \
                  $(abspath $(BUILD))/optimised-wheel $(MATURIN) build
wheel:
	@MATURIN=$(call quoted,$(MATURIN)) $(NEEDS) cargo cc python venv maturin
	rm -rf $(BUILD)/wheels
	cd bindings/python && $(MATURIN) sdist --out $(abspath $(BUILD))/wheels
	cd bindings/python && RUSTC_WRAPPER=$${RUSTC_WRAPPER-$$(find $(CURDIR)/.cargo/rustc -perm -u+x)} \
		$(if $(OPTIMISED),$(WHEEL_OPTIMISED),$(WHEEL_BUILD)) --release --locked $(WHEEL_FLAGS)
	$(PYTHON) -m venv --clear $(BUILD)/wheels/venv
	$(BUILD)/wheels/venv/bin/pip install --quiet --no-index $(BUILD)/wheels/*.whl
	$(BUILD)/wheels/venv/bin/python -W error bindings/python/tests/installed.py

# The packages of a release, in target/dist: wheel, archive, Debian packages, checksums. For another platform:
# make dist TARGET=aarch64-unknown-linux-gnu (or x86_64-unknown-linux-musl, aarch64-unknown-linux-musl)
dist:
	$(PYTHON) packaging/dist.py $(BUILD)/dist $(if $(TARGET),--target $(TARGET))

# Installs those packages in clean systems and runs them; needs root and systemd-nspawn. Give it the same TARGET.
# It also creates and tries the Conan package. Only one system: make test-dist CHECKS=bookworm
test-dist:
	$(PYTHON) packaging/installed.py $(BUILD)/dist $(CHECKS)
	$(if $(CHECKS)$(TARGET),,sh tests/install/optimised.sh $(BUILD)/dist/gossip-*-linux-*.tar.gz)
	$(if $(CHECKS)$(TARGET),,$(PYTHON) packaging/service.py $(BUILD)/dist)
	$(if $(CHECKS)$(TARGET),,$(PYTHON) packaging/conan_package.py)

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
RELEASE ?= a914bf00

# Compares the binary interface with that of RELEASE.
abi:
	GOSSIP_TEST_RELEASE=$(RELEASE) $(CARGO) test --locked -p gossip-ffi --test tools abi::

# Checks that nodes of a release work with the current library.
test-compat former: built abi
	$(PYTHON) tests/compat/mixed_pool.py LongAbsence
	sh tests/interop/former/run.sh $(RELEASE)

# Rolling updates of real servers under load, including one from RELEASE to the current library.
test-upgrade: built
	@sh tests/python.sh quick-tools
	former=$$($(PYTHON) tests/compat/history.py upgrade $(RELEASE)) && \
		(cd "$$former" && export CARGO_TARGET_DIR="$$former/target" && \
		$(CARGO) build --locked --lib $(TOGETHER) && $(PYTHON) bindings/python/dev_build.py) && \
		sh tests/python.sh tests tests/rollout --full --former="$$former"

# Checks the manual's guarantees in simulated deployments. It uses the build of the tests, which has the debug assertions.
# The output stays in target/promises.txt or target/publications.txt. To measure a failure rate on fresh seeds, and write it
# into design/RELIABILITY.md: make promises SEEDS=10000 FIRST=random PUBLISH=1
ifeq ($(FIRST),random)
override FIRST := $(strip $(shell od -An -N4 -tu4 /dev/urandom))
endif
SAVED = "$(BUILD)/$@.txt"
promises publications:
	$(CARGO) test --locked -p gossip-core --test $@ --no-run
	$(PYTHON) bench/campaigns.py --stamp > $(SAVED)
	{ GOSSIP_SIM_FIRST=$(FIRST) GOSSIP_SIM_SEEDS=$(SEEDS) $(CARGO) test --quiet --locked -p gossip-core --test $@ \
		deployments -- --nocapture 2>&1; echo $$? > $(SAVED).status; } | tee -a $(SAVED)
	grep -E '^seeds |^worst delay|^(safety|eventually|timeliness): ' $(SAVED); \
		$(if $(PUBLISH),$(PYTHON) bench/campaigns.py $(SAVED) &&) exit "$$(cat $(SAVED).status)"

# Adds one bug at a time to a copy of the sources, and expects make promises to find it. Only some: make planted BUG=map
planted:
	CARGO=$(CARGO) $(PYTHON) gossip-core/tests/promises/planted/run.py $(BUG)

# Runs make promises, and then the scenarios with many faults: make seeds SEEDS=20000 FIRST=5000. Every scenario: make seeds SCENARIO=
SEEDS    ?= 200
FIRST    ?= 0
SCENARIO ?= survives_everything_at_once a_host_that_was_away members_that_reach_each_other a_quick_restart little_cpu_time
# These have targets of their own.
MEASUREMENTS = crowd::thousands each_part_of_lifeguard relay_table:: costs::table delays::table tunnels::table
seeds: promises
	$(CARGO) test --locked -p gossip-core --test sim --no-run
	awk 'BEGIN { for (at = $(FIRST); (left = $(FIRST) + $(SEEDS) - at) > 0; at += 20) print at, left < 20 ? left : 20 }' | \
		xargs -P "$$(nproc)" -n 2 sh -c 'GOSSIP_SIM_FIRST=$$0 GOSSIP_SIM_SEEDS=$$1 \
		$(CARGO) test --quiet --locked -p gossip-core --test sim -- --include-ignored $(MEASUREMENTS:%=--skip %) $(SCENARIO)'

# Simulates a pool of thousands, whose members join, crash and restart. 3000 members take some minutes and 1.1 GB, and 10,000
# take half an hour and 13 GB. The glibc setting returns freed memory to the system.
MEMBERS ?= 3000
test-scale:
	GLIBC_TUNABLES=glibc.malloc.mmap_threshold=65536 GOSSIP_CROWD=$(MEMBERS) $(CARGO) test --release --locked -p gossip-core --test sim -- crowd::thousands crashes::thousands map::scale --include-ignored --nocapture

# Requests beside a bad member and under overload, for design/RELIABILITY.md. The timeouts and the sleeping handler decide
# its figures, so it uses the build of the tests.
calls-table: built
	$(PYPATH) $(PYTHON) bench/calls.py

# Compares simulated loads with bench/overload.md, in a few minutes. PUBLISH=1 writes the page.
# Some rows: make overload-table ROWS=waves
overload-table: built
	$(PYPATH):bench $(PYTHON) -m overload $(if $(PUBLISH),--publish) $(ROWS)

# The experiments of the Lifeguard paper, for design/RELIABILITY.md.
lifeguard:
	CARGO=$(CARGO) $(PYTHON) bench/lifeguard.py

# Writes the table of relayed broadcasts in design/RELIABILITY.md. 3000 members take about 10 GB: make relay-table RELAY_NODES=3,300
RELAY_NODES ?= 3,30,300,3000
RELAY_LOSS ?= 0,0.05,0.2
relay-table:
	CARGO=$(CARGO) $(PYTHON) bench/relay.py $(RELAY_NODES) $(RELAY_LOSS)

# Writes the simulated tables of bench/tunnels.md.
tunnel-tables:
	CARGO=$(CARGO) $(PYTHON) bench/tunnels.py

# Compares the library with others, in about half an hour, and writes bench/results.md, docs/performance.md and the README's table.
# A single case only prints its figures, unless PUBLISH is set: make bench CASE=crash ROUNDS=9 PUBLISH=1
MODE = $(if $(SHORT),--short) $(if $(PUBLISH),--publish)
bench:
	CARGO=$(CARGO) CC=$(CC) $(PYTHON) bench/bench.py $(if $(ROUNDS),--rounds $(ROUNDS)) $(MODE) $(CASE)

# Builds the library and the peers for make bench.
bench-build:
	CARGO=$(CARGO) CC=$(CC) $(PYTHON) bench/bench.py --build

# Writes bench/capacity.md. It takes gigabytes of memory, and most of an hour.
capacity:
	CARGO=$(CARGO) $(PYTHON) bench/capacity.py

# Writes the pages again from the results in bench/results.
bench-pages:
	$(PYTHON) bench/bench.py --pages
	PYTHONPATH=bench $(PYTHON) -m faults --pages

# Compares the library with Go memberlist on hosts that lose packets, pause or crash. It needs root, takes about 6 minutes,
# and writes the table in bench/faults.md. One row: make faults FAULT=cut-35 PUBLISH=1
faults:
	CARGO=$(CARGO) PYTHONPATH=bench $(PYTHON) -m faults $(MODE) $(FAULT)

# Microbenchmarks of the core, to measure a change: codec, machine, port.
bench-core:
	$(CARGO) bench --locked -p gossip-bench-core

# Measures the Python package alone: import, member lists, messages and connections.
bench-python:
	$(PYTHON) bindings/python/dev_build.py --quiet --locked --release >/dev/null
	$(PYTHON) bench/binding.py

# Needs a nightly toolchain, cargo-fuzz, and atheris for Python. The time is for each target: make fuzz FUZZ_SECONDS=3600
FUZZ_SECONDS ?= 60
FUZZ_OPTIONS  = -max_total_time=$(FUZZ_SECONDS) -max_len=4096
fuzz: built
	$(PYTHON) gossip-core/fuzz/samples.py gossip-core/fuzz/corpus
	cd gossip-core && $(CARGO) +nightly fuzz build && $(CARGO) +nightly fuzz list | \
		xargs -P "$$(nproc)" -I TARGET $(CARGO) +nightly fuzz run TARGET -- $(FUZZ_OPTIONS)
	printf '%s\n' http config keys | $(PYPATH) xargs -P "$$(nproc)" -I TARGET \
		$(PYTHON) bindings/python/tests/fuzz_agent.py TARGET $(BUILD)/fuzz/TARGET $(FUZZ_OPTIONS)

# Runs the unsafe code of the C interface under Miri, which takes some minutes. Needs a nightly toolchain
# with miri and rust-src.
miri:
	MIRIFLAGS=-Zmiri-disable-isolation PROPTEST_CASES=1 CARGO_TARGET_DIR=$(abspath $(BUILD))/miri \
		$(CARGO) +nightly miri test --locked -p gossip-ffi --lib --test fuzz -- --skip any_size_of_a_delegate

# Runs small models of the state that threads share, in every interleaving that the memory model allows.
loom:
	$(CARGO) run --locked --quiet --target-dir=$(BUILD)/loom --manifest-path gossip-core/loom/Cargo.toml

# Rewrites gossip.h, gossip.cdef.h and gossip.constants.json in include/gossip from the Rust source; the tests fail while
# one of them is stale.
header:
	UPDATE_HEADER=1 $(CARGO) test --locked --config=profile.dev.opt-level=0 --config=profile.dev.debug=0 -p gossip-header

# Rewrites gossip-order/functions.txt. It needs valgrind and llvm-profdata. A stale list costs memory, and fails make test-extra.
function-order:
	$(CARGO) build --release --locked -p gossip-ffi
	RUSTFLAGS="-Csymbol-mangling-version=v0 -Cllvm-args=-inline-threshold=0" $(CARGO) build --release --locked -p gossip-ffi --target-dir $(BUILD)/order \
		--config 'profile.release.lto="off"' --config profile.release.codegen-units=256
	$(MAKE) library OPTIMISE=1
	$(PYTHON) packaging/function_order.py $(BUILD)/release/libgossip.so $(BUILD)/order/release/libgossip.so \
		$(BUILD)/optimised/final/release/libgossip.so

# Rewrites THIRD_PARTY.md from Cargo.lock; the tests fail while it is stale.
licences:
	UPDATE_LICENCES=1 $(CARGO) test --locked -p gossip-ffi --test interface third_party::

# Rewrites the tables in docs/ that are made from the Rust source; the tests fail while they are stale.
docs:
	UPDATE_DOCS=1 $(CARGO) test --locked -p gossip-core --test docs

lint: lint-rust
	sh tests/lint.sh

lint-rust:
	$(CARGO) fmt --all --check
	for crate in fuzz loom; do $(CARGO) fmt --check --manifest-path gossip-core/$$crate/Cargo.toml || exit 1; done
	$(CARGO) clippy --quiet --locked --workspace --all-targets -- -D warnings
	@# The programs with `test = false` must be named.
	$(CARGO) clippy --quiet --locked --workspace --test 'process_*' --test promises --test tools --test valgrind --test rust_examples -- -D warnings

clean:
	$(CARGO) clean
	rm -f bindings/python/src/gossip/_core.abi3.so
