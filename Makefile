# The front door. `make` alone says what there is; a recipe is one or two lines, and what is longer is a script.
SHELL := /bin/bash
.DEFAULT_GOAL := help

# What is costly to make and cheap to lose: toolchains, builders, compiled crates.
export WEIR_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/weir

.PHONY: help
help: ## Say what can be made
	@awk -F ':.*## ' '/^[a-z][a-z-]*:.*## / { printf "  make %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: setup setup-plugins setup-host
setup: ## Check that this machine has what is needed, and get the toolchain for plugins
	@scripts/setup.sh
setup-plugins:
	@scripts/setup.sh plugins
setup-host:
	@scripts/setup.sh host

# One target folder for every checkout and for CI, so that a fresh clone compiles only what is in this tree. A command builds what it runs, or the whole workspace:
# the features of the dependencies are the same, since the workspace lists them.
export CARGO_TARGET_DIR ?= $(WEIR_CACHE)/target
# For the host's build script: it shares the objects of `make plugins`, and its fallback compiler.
export WEIR_PLUGIN_TARGET_DIR := $(WEIR_CACHE)/guest-target
export WEIR_PLUGIN_RUSTC := $(WEIR_CACHE)/wasm-toolchain/bin/rustc
LOCKED := $(if $(CI),--locked)
CARGO_FLAGS := --release --workspace $(LOCKED)
HOST := --release -p weir -p doris-emulator $(LOCKED)

# Most tests wait for processes, leases and time-outs, and not for the processor.
export RUST_TEST_THREADS ?= $(shell echo $$((2 * $$(nproc))))

.PHONY: objects
objects: setup-host
	@scripts/claim-objects.sh

.PHONY: build
build: objects ## Build the host and the Doris emulator: the binary `weir` in build/
	@cargo build $(HOST)
	@mkdir -p build && ln -f "$(CARGO_TARGET_DIR)/release/weir" build/weir 2>/dev/null || cp "$(CARGO_TARGET_DIR)/release/weir" build/weir

.PHONY: package
package: build ## Make a tarball and a Debian package: build/package
	@scripts/package.sh

.PHONY: test-install
test-install: package ## Install Weir in every way into a new Debian system, and run it there; needs root
	@tests/install/run.sh

.PHONY: demo
demo: build plugins ## The main job end to end, with the host killed on the way, compared by content
	@cargo build $(HOST) -p weir-tests --bin demo && "$(CARGO_TARGET_DIR)/release/demo"

.PHONY: demo-kafka
demo-kafka: build plugins ## A million orders from Kafka to Kafka, with the host and the broker killed on the way
	@cargo build $(HOST) -p weir-tests --bin kafka && "$(CARGO_TARGET_DIR)/release/kafka" demo

# Everything, for the programs that measure and play.
.PHONY: all
all: build
	@cargo build $(CARGO_FLAGS)

.PHONY: soak
soak: all plugins ## A thousand kills over a long run, then kills of hosts and Kafka brokers, compared by content; takes half an hour
	@"$(CARGO_TARGET_DIR)/release/soak"
	@"$(CARGO_TARGET_DIR)/release/kafka" soak

.PHONY: bench
bench: all plugins test-guests ## Measure side by side: docs/performance.md; BENCH="--quick", BENCH="--case file --runs 5"
	@"$(CARGO_TARGET_DIR)/release/bench" $(BENCH)

.PHONY: real-doris
real-doris: all plugins ## The main job against a real Doris; docs/doris.md says how
	@"$(CARGO_TARGET_DIR)/release/real_doris"

# The host once more, with its fault points: beside the other objects, of which only our own crates and `fail` are built again.
.PHONY: faults
faults: objects
	@cargo build $(CARGO_FLAGS) --features weir/faults --bin weir-faults

.PHONY: servers
servers:
	@[ -n "$(WEIR_TEST_POSTGRES_URL)" ] || scripts/postgres.sh install
	@scripts/kafka.sh install >/dev/null

.PHONY: crash
crash: servers build faults plugins ## End the host at every fault point, restart, compare by content; prints the table
	@cargo test $(CARGO_FLAGS) --test crash

.PHONY: test
test: servers build faults plugins guests test-plugins ## Run every test
	@cargo test $(CARGO_FLAGS) --no-fail-fast

.PHONY: sim
SEEDS ?= 10000
FROM ?= 0
sim: objects ## Play simulated runs with everything that can go wrong: SEEDS=10000 of them, FROM=0 on
	@cargo build $(CARGO_FLAGS) --bin sim && "$(CARGO_TARGET_DIR)/release/sim" --seeds $(SEEDS) --from $(FROM)

.PHONY: lint
lint: objects lint-plugins lint-scripts ## Check format and lints of everything
	@cargo fmt --check
	@cargo clippy $(CARGO_FLAGS) --all-targets -- -D warnings

.PHONY: bless
bless: objects ## Write the expected outputs of golden tests anew
	@BLESS=1 TRYCMD=overwrite cargo test $(CARGO_FLAGS) --test golden

.PHONY: ci
ci: test instructions lint test-install ## What CI runs

.PHONY: instructions bless-instructions
instructions: all ## Count the instructions of the hot paths, and compare them with the committed figures
	@scripts/instructions.sh "$(CARGO_TARGET_DIR)/release/instructions"
bless-instructions: all ## Write these figures anew
	@scripts/instructions.sh "$(CARGO_TARGET_DIR)/release/instructions" --bless

.PHONY: plugins
plugins: setup-plugins objects ## Build the shipped sinks: build/plugins/*.wasm
	@scripts/build-rust.sh plugins build/plugins

.PHONY: guests example-guests test-guests
guests: example-guests test-guests ## Build the example sinks and the badly behaved ones of the tests: build/guests, build/test-guests
example-guests: setup
	@scripts/build-rust.sh guest-examples build/guests
	@scripts/build-python.sh guest-examples/count-python build/guests/count-python.wasm
	@scripts/build-js.sh guest-examples/count-js count build/guests/count-js.wasm
test-guests: setup
	@scripts/build-rust.sh tests/guests build/test-guests

# Workspaces of plugins: their own lock files, one shared target folder.
GUEST_WORKSPACES := plugins guest-examples tests/guests

.PHONY: test-plugins
test-plugins: ## Run the plugins' and the examples' own tests, natively and without a host
	@for each in plugins guest-examples; do (cd $$each && CARGO_TARGET_DIR=$(WEIR_CACHE)/guest-target cargo test --release) || exit; done

.PHONY: lint-plugins
lint-plugins: ## Check format and lints of all plugins
	@for each in $(GUEST_WORKSPACES); do (cd $$each && cargo fmt --check && \
	  CARGO_TARGET_DIR=$(WEIR_CACHE)/guest-target cargo clippy --release --all-targets -- -D warnings) || exit; done

.PHONY: lint-scripts
lint-scripts: ## Check the scripts with shellcheck
	@scripts/lint.sh

.PHONY: clean
clean: ## Remove what was built here; the cache folder stays
	@rm -rf build
