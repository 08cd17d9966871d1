# The entry point for builds and tests. `make` lists the targets. A recipe has one or two lines;
# longer ones go into scripts.
SHELL := /bin/bash
.DEFAULT_GOAL := help

# Toolchains, builders and compiled crates: slow to build, but safe to delete.
export WEIR_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/weir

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

# All checkouts and CI share one target folder, so a fresh clone compiles only this tree's crates. A
# command builds either the programs it runs or the whole workspace. The dependencies have the same
# features in both cases, because the workspace lists them.
export CARGO_TARGET_DIR ?= $(WEIR_CACHE)/target
# The host's build script uses the same target folder and fallback compiler as `make plugins`.
export WEIR_PLUGIN_TARGET_DIR := $(WEIR_CACHE)/guest-target
export WEIR_PLUGIN_RUSTC := $(WEIR_CACHE)/wasm-toolchain/bin/rustc
LOCKED := $(if $(CI),--locked)
CARGO_FLAGS := --release --workspace $(LOCKED)
HOST := --release -p weir -p doris-emulator $(LOCKED)

# Most tests wait for processes, leases and timeouts, so they use little CPU.
export RUST_TEST_THREADS ?= $(shell echo $$((2 * $$(nproc))))

.PHONY: objects
objects: setup-host
	@scripts/claim-objects.sh

.PHONY: build
build: objects ## Build the host and the Doris emulator: the binary `weir` in build/
	@cargo build $(HOST)
	@mkdir -p build && ln -f "$(CARGO_TARGET_DIR)/release/weir" build/weir 2>/dev/null || cp "$(CARGO_TARGET_DIR)/release/weir" build/weir

.PHONY: package
package: build steps ## Make a tarball and a Debian package: build/package
	@scripts/package.sh

.PHONY: test-install
test-install: package ## Install Weir by each method on a fresh Debian system, and run it there; needs root
	@tests/install/run.sh

.PHONY: demo
demo: build plugins ## Run the main job end to end, kill the host during the run, and verify the output's content
	@cargo build $(HOST) -p weir-tests --bin demo && "$(CARGO_TARGET_DIR)/release/demo"

.PHONY: demo-kafka
demo-kafka: build plugins ## Copy a million orders from Kafka to Kafka, and kill the host and the broker during the run
	@cargo build $(HOST) -p weir-tests --bin kafka && "$(CARGO_TARGET_DIR)/release/kafka" demo

# Builds the whole workspace, including the benchmarks and test programs.
.PHONY: all
all: build
	@cargo build $(CARGO_FLAGS)

.PHONY: soak
soak: all plugins ## Verify the output's content after a thousand kills, then after kills of hosts, Kafka brokers and PostgreSQL; takes over half an hour
	@"$(CARGO_TARGET_DIR)/release/soak"
	@"$(CARGO_TARGET_DIR)/release/kafka" soak
	@"$(CARGO_TARGET_DIR)/release/postgres_soak"

.PHONY: bench
bench: all plugins test-guests ## Run the side-by-side benchmarks of docs/performance.md; for example BENCH="--quick" or BENCH="--case file --runs 5"
	@"$(CARGO_TARGET_DIR)/release/bench" $(BENCH)

.PHONY: real-doris
real-doris: all plugins ## Run the main job against a real Doris; see docs/doris.md
	@"$(CARGO_TARGET_DIR)/release/real_doris"

# Builds a second host binary with fault points. It uses the same target folder, so cargo rebuilds
# only our own crates and `fail`.
.PHONY: faults
faults: objects
	@cargo build $(CARGO_FLAGS) --features weir/faults --bin weir-faults

.PHONY: servers
servers:
	@scripts/postgres.sh install
	@scripts/kafka.sh install >/dev/null

.PHONY: crash
crash: servers build faults plugins ## Crash and restart the host at every fault point, verify the output's content, and print a table
	@cargo test $(CARGO_FLAGS) --test crash

.PHONY: test
test: servers build faults plugins steps guests test-plugins ## Run every test
	@cargo test $(CARGO_FLAGS) --no-fail-fast

.PHONY: sim
SEEDS ?= 10000
FROM ?= 0
sim: objects ## Simulate runs with all kinds of faults: SEEDS=10000 runs, starting at seed FROM=0
	@cargo build $(CARGO_FLAGS) --bin sim && "$(CARGO_TARGET_DIR)/release/sim" --seeds $(SEEDS) --from $(FROM)

.PHONY: lint
lint: objects lint-plugins lint-steps lint-scripts ## Check formatting and lint all code
	@cargo fmt --check
	@cargo clippy $(CARGO_FLAGS) --all-targets -- -D warnings

.PHONY: bless
bless: objects ## Regenerate the expected outputs of the golden tests
	@BLESS=1 TRYCMD=overwrite cargo test $(CARGO_FLAGS) --test golden

.PHONY: ci
ci: test instructions lint test-install ## Run all CI checks

.PHONY: instructions bless-instructions
instructions: all ## Count the instructions of the hot paths, and compare them with the committed figures
	@scripts/instructions.sh "$(CARGO_TARGET_DIR)/release/instructions"
bless-instructions: all ## Regenerate the committed instruction counts
	@scripts/instructions.sh "$(CARGO_TARGET_DIR)/release/instructions" --bless

.PHONY: plugins
plugins: setup-plugins objects ## Build the shipped sinks: build/plugins/*.wasm
	@scripts/build-rust.sh plugins build/plugins

.PHONY: steps
steps: setup-plugins objects ## Build the plugin for `filter` and `map`: build/steps/vrl.wasm
	@scripts/build-rust.sh steps build/steps

.PHONY: guests example-guests test-guests
guests: example-guests test-guests ## Build the example plugins and the misbehaving test plugins: build/guests, build/test-guests
example-guests: setup
	@scripts/build-rust.sh guest-examples build/guests
	@scripts/build-python.sh guest-examples/count-python wit/sink/since-v0.2.0 plugin build/guests/count-python.wasm
	@scripts/build-python.sh guest-examples/words-python wit/step/since-v0.1.0 step build/guests/words-python.wasm
	@scripts/build-js.sh guest-examples/count-js count build/guests/count-js.wasm
test-guests: setup
	@scripts/build-rust.sh tests/guests build/test-guests

# Each plugin workspace has its own lock file. They share one target folder.
GUEST_WORKSPACES := plugins guest-examples tests/guests

.PHONY: test-plugins
test-plugins: ## Run the tests of the SDK, the plugins and the examples, natively and without a host
	@for each in plugins guest-examples; do (cd $$each && CARGO_TARGET_DIR=$(WEIR_CACHE)/guest-target cargo test --release) || exit; done

.PHONY: lint-plugins
lint-plugins: ## Check formatting and lint the SDK and all plugins
	@for each in $(GUEST_WORKSPACES); do (cd $$each && cargo fmt --check && \
	  CARGO_TARGET_DIR=$(WEIR_CACHE)/guest-target cargo clippy --release --all-targets -- -D warnings) || exit; done

.PHONY: lint-steps
lint-steps: setup-plugins objects
	@scripts/lint-steps.sh

.PHONY: lint-scripts
lint-scripts: ## Check the scripts with shellcheck
	@scripts/lint.sh

.PHONY: clean
clean: ## Remove build/, and keep the cache folder
	@rm -rf build
