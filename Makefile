# The entry point for builds and tests. `make` lists the targets. A recipe has one or two lines;
# longer ones go into scripts.
SHELL := /bin/bash
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^[a-z][a-z-]*:.*## / { printf "  make %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: setup setup-plugins setup-host
setup: ## Check for the required tools, and install the plugin toolchain
	@scripts/setup.sh
setup-plugins:
	@scripts/setup.sh plugins
setup-host:
	@scripts/setup.sh host

# Toolchains, builders and servers: slow to get, but safe to delete.
CACHE := $(or $(WEIR_CACHE),$(or $(XDG_CACHE_HOME),$(HOME)/.cache)/weir)
# Checkouts with the same WEIR_CACHE also share their compiled crates.
export CARGO_TARGET_DIR ?= $(or $(WEIR_CACHE),$(CURDIR))/target
# The host's build script uses the same target folder and fallback compiler as `make plugins`.
export WEIR_PLUGIN_TARGET_DIR := $(CARGO_TARGET_DIR)/plugins
export WEIR_PLUGIN_RUSTC := $(CACHE)/wasm-toolchain/bin/rustc
DEBUG := $(CARGO_TARGET_DIR)/debug
RELEASE := $(CARGO_TARGET_DIR)/release

# Each profile has one selection of packages, so that its commands agree on the features of the
# dependencies, and share their objects. The selection for shipping leaves out the simulation.
LOCKED := $(if $(CI),--locked)
WORK := --workspace $(LOCKED)
SHIP := --release -p weir -p doris-emulator $(LOCKED)
# In CI, clippy runs inside the builds for work, so that `make lint` compiles nothing again. A variable
# would also reach the tests that compare the compiler's messages.
WORK_CARGO := cargo $(if $(CI),--config 'build.rustc-workspace-wrapper="clippy-driver"')

SINKS := $(filter-out plugins/vrl/,$(dir $(wildcard plugins/*/Cargo.toml)))
EXAMPLE_GUESTS := $(dir $(wildcard guest-examples/*/Cargo.toml))
TEST_GUESTS := $(dir $(wildcard tests/guests/*/Cargo.toml))
TEST_GUEST_NAMES := $(notdir $(TEST_GUESTS:/=))
# The SDKs for other languages. They, their examples and their test plugins each have a Makefile.
SDKS := c go python typescript
IN_EACH_SDK = for sdk in $(SDKS); do $(MAKE) -C sdk/$$sdk TOOLS="$(CACHE)/tools" $(1) || exit; done
# The test plugins misbehave on purpose.
MAY_PANIC := -A clippy::panic -A clippy::indexing_slicing -A clippy::string_slice
IN_PLUGINS := cd plugins && CARGO_TARGET_DIR=$(WEIR_PLUGIN_TARGET_DIR)

# Many tests wait for processes, leases and timeouts, so more of them run than there are processors.
export RUST_TEST_THREADS ?= $(shell echo $$((3 * $$(nproc))))

.PHONY: objects
objects: setup-host
	@scripts/claim-objects.sh

# weir.d lists the sources, so that the crash suite can refuse an outdated binary.
.PHONY: build
build: objects ## Build the release binaries: build/weir and build/doris-emulator
	@cargo build $(SHIP)
	@mkdir -p build && for name in weir weir.d doris-emulator; do ln -f "$(RELEASE)/$$name" build 2>/dev/null || cp -f "$(RELEASE)/$$name" build || exit; done

.PHONY: dev
dev: objects ## Build the host and the Doris emulator without optimisation, into target/debug
	@$(WORK_CARGO) build $(WORK) --bin weir --bin doris-emulator

.PHONY: package
package: build steps flink ## Make a tarball and a Debian package: build/package
	@scripts/package.sh

.PHONY: test-install
test-install: package ## Install Weir by each method on a fresh Debian system, and run it there; needs root
	@tests/install/run.sh

# A first demo builds as little as it can. Once all sinks are built, it shares the build of `make dev`.
DEMO_CONFIG = $(if $(wildcard $(WEIR_PLUGIN_TARGET_DIR)/wasm32-wasip2/release/kafka.wasm),,--config .cargo/demo.toml)
.PHONY: demo
demo: setup-plugins objects ## Run the main job end to end, kill the host during the run, and verify the output's content
	@$(WORK_CARGO) $(DEMO_CONFIG) build $(WORK) --bin weir --bin doris-emulator --bin demo && "$(DEBUG)/demo"

.PHONY: demo-kafka
demo-kafka: dev plugins ## Copy a million orders from Kafka to Kafka, and kill the host and the broker during the run
	@$(WORK_CARGO) build $(WORK) --bin kafka && "$(DEBUG)/kafka" demo

.PHONY: demo-flink
demo-flink: dev plugins flink-dev ## Move a pipeline from a host to a Flink cluster, kill a TaskManager and a worker, and rescale
	@$(WORK_CARGO) build $(WORK) --bin flink && "$(DEBUG)/flink" demo

.PHONY: all
all: build ## Build the release binaries of the benchmarks and soak tests, too
	@cargo build $(SHIP) -p weir-tests -p weir-bench

.PHONY: soak
soak: all test-all soak-mysql soak-deferred soak-s3 soak-flink ## Run every test. Then verify the output's content after a thousand kills, then after kills of hosts, brokers, databases, new sinks and Flink; takes hours
	@"$(RELEASE)/soak"
	@"$(RELEASE)/kafka" soak
	@"$(RELEASE)/kafka" restarts
	@"$(RELEASE)/postgres_soak"
	@"$(RELEASE)/debezium_soak"
	@"$(RELEASE)/languages_soak"
	@"$(RELEASE)/flink" soak
	@if [ "$$(id -u)" = 0 ]; then tests/install/run.sh cargo_git; else echo "soak: only root can test the installation from Git"; fi

# The tests of the MySQL sink at their full size. Its jobs take turns, because each has deadlines.
.PHONY: soak-mysql
soak-mysql: build servers faults compiled
	@WEIR_SOAK=1 WEIR_TEST_BINARIES="$(CURDIR)/build" $(WORK_CARGO) test $(WORK) --test system -- --test-threads 1 --nocapture mysql

# The tests of deferred delivery at their full size, with a hundred kills.
.PHONY: soak-deferred
soak-deferred: build servers faults compiled
	@WEIR_SOAK=1 WEIR_TEST_BINARIES="$(CURDIR)/build" $(WORK_CARGO) test $(WORK) --test system -- --nocapture deferred::

# The same for the S3 sink, after its native tests at their full size.
.PHONY: soak-s3
soak-s3: build servers faults compiled
	@$(IN_PLUGINS) WEIR_SOAK=1 cargo test $(LOCKED) --release -p weir-plugin-s3
	@WEIR_SOAK=1 WEIR_TEST_BINARIES="$(CURDIR)/build" $(WORK_CARGO) test $(WORK) --test system -- --test-threads 1 --nocapture s3_plugin s3_sink

.PHONY: bench
bench: all plugins steps guests flink ## Run the side-by-side benchmarks of docs/performance.md; for example BENCH="--quick" or BENCH="--case file --runs 5"
	@"$(RELEASE)/bench" $(BENCH)

.PHONY: real-doris
real-doris: all plugins ## Run the main job against a real Doris; see docs/doris.md
	@"$(RELEASE)/real_doris"

# Builds a second host binary with fault points. It uses the same target folder, so cargo rebuilds
# only our own crates and `fail`.
.PHONY: faults
faults: objects
	@$(WORK_CARGO) build $(WORK) --features weir/faults --bin weir-faults

.PHONY: servers
servers:
	@scripts/postgres.sh install
	@scripts/mysql.sh install
	@scripts/s3.sh install
	@scripts/kafka.sh install >/dev/null
	@scripts/debezium.sh install >/dev/null
	@scripts/valkey.sh install
	@scripts/parquet.sh install

# Fills the host's cache of compiled plugins. Otherwise parallel tests would each compile the same plugin.
.PHONY: compiled
compiled: dev plugins steps guests
	@for folder in plugins steps; do "$(DEBUG)/weir" plugins --folder build/$$folder >/dev/null || exit; done

.PHONY: crash
crash: servers dev faults plugins ## Crash and restart the host at every fault point, verify the output's content, and print a table
	@$(WORK_CARGO) test $(WORK) --test crash

# Builds and lints use the processors while downloads and tests wait. `make ci` sets LINTS_BESIDE.
.PHONY: test
test: setup objects ## Test every component, on the unoptimised host
	@scripts/side-by-side.sh '$(MAKE) test-programs' '$(MAKE) servers test-sdks guests plugins steps'
	@scripts/side-by-side.sh '$(MAKE) -k test-host test-flink' 'nice -n 19 $(MAKE) -k -j2 --output-sync $(LINTS_BESIDE) test-plugins'

.PHONY: test-all
test-all: build servers faults compiled test-plugins test-sdks test-flink instructions ## Run the long tests too, on the release binaries; count instructions, and as root test the packages
	@build/weir plugins --folder build/guests >/dev/null
	@WEIR_TEST_BINARIES="$(CURDIR)/build" $(WORK_CARGO) test $(WORK) --no-fail-fast
	@if [ "$$(id -u)" = 0 ]; then $(MAKE) test-install; else echo "test-all: only root can test the packages"; fi

.PHONY: test-programs
test-programs: dev faults
	@$(WORK_CARGO) test $(WORK) --no-run

# Leaves out the long tests, and crashes the host once at each fault point.
.PHONY: test-host
test-host: servers faults compiled
	@WEIR_CRASH_SHORT=1 $(WORK_CARGO) test $(WORK) --no-fail-fast -- $$(sed -n 's/^[a-z]/--skip &/p' tests/long.txt)

.PHONY: sim
SEEDS ?= 10000
FROM ?= 0
sim: objects ## Simulate runs with all kinds of faults: SEEDS=10000 runs, starting at seed FROM=0
	@cargo build --release -p weir-simulation $(LOCKED) && "$(RELEASE)/sim" --seeds $(SEEDS) --from $(FROM)

.PHONY: fuzz
FUZZ_SECONDS ?= 600
fuzz: setup-host ## Fuzz the decoders of Avro and of change events, for FUZZ_SECONDS=600
	@scripts/fuzz.sh $(FUZZ_SECONDS)

.PHONY: lint lint-host
lint: lint-host lint-plugins lint-sdks lint-steps lint-scripts lint-flink ## Check formatting and lint all code
lint-host: objects
	@cargo fmt --check
	@scripts/lint-host.sh $(WORK)

.PHONY: bless
bless: dev plugins steps ## Regenerate the expected outputs of the golden tests
	@BLESS=1 TRYCMD=overwrite cargo test $(WORK) --test golden
	@BLESS=1 cargo test $(WORK) --test system golden::

.PHONY: ci
ci: ## Run `make test` and all lints
	@$(MAKE) test LINTS_BESIDE="lint-sdks lint-plugins lint-steps lint-scripts"
	@$(MAKE) -j2 --output-sync lint-host lint-flink

.PHONY: instructions bless-instructions
instructions bless-instructions: objects
	@cargo build $(SHIP) -p weir-instructions --bin instructions
	@scripts/instructions.sh "$(RELEASE)/instructions" $(if $(filter bless-%,$@),--bless)
instructions: ## Count the instructions of the hot paths, and compare them with the committed figures
bless-instructions: ## Regenerate the committed instruction counts

.PHONY: plugins
plugins: setup-plugins objects ## Build the shipped sinks: build/plugins/*.wasm
	@scripts/build-rust.sh build/plugins $(SINKS)

.PHONY: steps
steps: setup-plugins objects ## Build the plugin for `filter` and `map`: build/steps/vrl.wasm
	@scripts/build-rust.sh build/steps plugins/vrl

.PHONY: guests example-guests test-guests
guests: example-guests test-guests ## Build the example plugins and the misbehaving test plugins: build/guests, build/test-guests
example-guests: setup objects
	@scripts/build-rust.sh build/guests $(EXAMPLE_GUESTS)
	@scripts/build-on-sdk.sh build/guests $(addprefix guest-examples/valkey-,$(SDKS))
	@scripts/build-python.sh guest-examples/words-python wit/step/since-v0.1.0 step build/guests/words-python.wasm
test-guests: setup objects
	@scripts/build-rust.sh build/test-guests $(TEST_GUESTS)
	@scripts/build-on-sdk.sh build/test-guests $(addprefix tests/sdk-guests/network-,$(SDKS))

.PHONY: test-sdks lint-sdks
test-sdks: setup ## Run the native tests of the SDKs for C, Go, Python and TypeScript
	@$(call IN_EACH_SDK,test)
lint-sdks: setup ## Check formatting and types, and lint these SDKs
	@$(call IN_EACH_SDK,lint)

.PHONY: test-plugins
test-plugins: objects ## Run the tests of the SDK, the plugins and the examples, natively and without a host
	@$(IN_PLUGINS) cargo test $(WORK) $(addprefix --exclude ,$(TEST_GUEST_NAMES))

.PHONY: lint-plugins
lint-plugins: objects ## Check formatting and lint the SDK and all plugins
	@cd plugins && cargo fmt --all --check
	@$(IN_PLUGINS) cargo clippy $(WORK) $(addprefix --exclude ,$(TEST_GUEST_NAMES)) --all-targets -- -D warnings
	@$(IN_PLUGINS) cargo clippy $(LOCKED) $(addprefix -p ,$(TEST_GUEST_NAMES)) --all-targets -- -D warnings $(MAY_PANIC)

.PHONY: flink flink-dev test-flink soak-flink lint-flink format-flink
flink: build ## Build the Flink connector, with build/weir inside: build/weir-flink.jar
	@scripts/flink-connector.sh build build/weir
flink-dev: dev
	@scripts/flink-connector.sh build "$(DEBUG)/weir"
test-flink: flink-dev servers compiled ## Run the connector's tests, without a cluster and on a MiniCluster
	@scripts/flink-connector.sh test
soak-flink: flink servers compiled ## Run all its failure sequences, on Flink 2 and on Flink 1.20
	@scripts/flink-connector.sh soak
lint-flink: ## Check formatting and lint the connector
	@scripts/flink-connector.sh lint
format-flink: ## Format the connector
	@scripts/flink-connector.sh format

.PHONY: lint-steps
lint-steps: setup-plugins objects
	@scripts/lint-steps.sh

.PHONY: lint-scripts
lint-scripts: ## Check the scripts with shellcheck
	@scripts/lint.sh

.PHONY: clean
clean: ## Remove build/, and keep the compiled crates
	@rm -rf build
