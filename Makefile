# The entry point for builds and tests. `make` lists the targets. A recipe has one or two lines;
# longer ones go into scripts.
SHELL := /bin/bash
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
# CI must build and test what a newcomer does, so no script, tool or test gets to know that it runs in CI.
unexport CI

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^[a-z][a-z0-9-]*:.*## / { printf "  make %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: setup setup-host setup-container
setup: ## Check for the required tools, and add Rust's target for WebAssembly
	@scripts/setup.sh
setup-host:
	@scripts/setup.sh host
# For the workflows. Their image has no linters and an old Python, and another user owns the checkout.
setup-container:
	@rustup component add clippy rustfmt && git config --global --add safe.directory "$(CURDIR)"
	@scripts/tools.sh python

# Toolchains, builders and servers: slow to get, but safe to delete.
CACHE := $(or $(WEIR_CACHE),$(or $(XDG_CACHE_HOME),$(HOME)/.cache)/weir)
export PATH := $(CACHE)/bin:$(PATH)
# Checkouts with the same WEIR_CACHE also share their compiled crates.
export CARGO_TARGET_DIR ?= $(or $(WEIR_CACHE),$(CURDIR))/target
# The host's build script uses the same target folder as `make plugins`.
export WEIR_PLUGIN_TARGET_DIR := $(CARGO_TARGET_DIR)/plugins
# Tests use plugins without link-time optimisation. These goals use them as they ship.
WITH_SHIPPED_PLUGINS := plugins guests bench soak
export PLUGIN_PROFILE ?= $(if $(filter $(WITH_SHIPPED_PLUGINS),$(MAKECMDGOALS)),release,quick)
export WEIR_STAMPS := $(CACHE)/stamps
# VRL takes minutes to build, and cargo locks a folder meanwhile.
STEP_TARGET_DIR := $(CARGO_TARGET_DIR)/steps
DEBUG := $(CARGO_TARGET_DIR)/debug
RELEASE := $(CARGO_TARGET_DIR)/release

# Each profile has one selection of packages, so that its commands agree on the features of the
# dependencies, and share their objects. The selection for shipping leaves out the simulation.
WORKSPACE := --workspace --locked
# The fault points of the crash tests do nothing until the binary weir-faults activates one. Compiling them into
# every unoptimised build lets weir and weir-faults share all crates.
WORK := $(WORKSPACE) --features weir/faults
SHIP := --release -p weir -p doris-emulator --locked

ALL_SINKS := $(filter-out features vrl,$(patsubst plugins/%/Cargo.toml,%,$(wildcard plugins/*/Cargo.toml)))
# `make demo` and `make test` are a newcomer's first commands, so they build only the sinks that they run.
# `make dev`, `make build` and the suites build every sink.
demo test: export WEIR_BUILT_IN_SINKS := doris file http
SINKS := $(addprefix plugins/,$(or $(WEIR_BUILT_IN_SINKS),$(ALL_SINKS)))
# The folder that gets the components of sinks and test plugins, and in which the tests look for them.
# `make test` has a folder of its own, so that its tests cannot use a component that another target has built.
WEIR_BUILD ?= build
test: export WEIR_BUILD := build/test
TEST_GUESTS := $(dir $(wildcard tests/guests/*/Cargo.toml))
# Selecting this package gives each build the same features, so that the SDK is compiled once.
BUILD_PLUGINS = scripts/build-rust.sh $(WEIR_BUILD)/$(1) plugins/features
# The SDKs for other languages. They, their examples and their test plugins each have a Makefile.
SDKS := c go python typescript

# Many tests wait for processes, leases and timeouts, so more of them run than there are processors.
export RUST_TEST_THREADS ?= $(shell echo $$((3 * $$(nproc))))

# The tests of these suites start Java servers, load large inputs or play long histories. Each keeps a processor busy,
# so they miss their time limits if more of them run at once.
test-servers-long test-release test-verify-long: RUST_TEST_THREADS = $(shell nproc)

.PHONY: objects
objects: setup-host
	@[ "$(CARGO_TARGET_DIR)" = "$(CURDIR)/target" ] || scripts/claim-objects.py "$(CARGO_TARGET_DIR)"

# weir.d lists the sources, so that the crash suite can refuse an outdated binary.
.PHONY: build
build: objects ## Build the release binaries: build/weir and build/doris-emulator
	@cargo build $(SHIP)
	@mkdir -p build && for name in weir weir.d doris-emulator; do ln -f "$(RELEASE)/$$name" build 2>/dev/null || cp -f "$(RELEASE)/$$name" build || exit; done

.PHONY: dev
dev: objects ## Build the host and the Doris emulator without optimisation, into target/debug
	@cargo build $(WORK) --bin weir --bin doris-emulator

.PHONY: docs
docs: ## Build the manual as a site with a sidebar and search, and check its links: build/docs/site
	@scripts/tools.sh mdbook && scripts/docs.py build/docs

.PHONY: package
package: build steps flink docs ## Make a tarball and a Debian package: build/package
	@scripts/package.sh

# The tarballs' names have the version, so this fails on a tag that names another, and if a processor is missing.
.PHONY: downloads draft-release
VERSION = $(or $(TAG:v%=%),$(shell sed -n 's/^version = "\(.*\)"$$/\1/p' Cargo.toml))
DOWNLOADS = build/package/{weir-$(VERSION)-{{x86_64,aarch64}-linux.tar.gz,image.tar},weir_$(VERSION)_{amd64,arm64}.deb,SHA256SUMS}
downloads:
	@scripts/downloads.sh build/package $(VERSION) && ls -l $(DOWNLOADS)
draft-release: downloads
	@gh release create "$$TAG" --draft --verify-tag --notes 'See CHANGELOG.md.' $(DOWNLOADS)

.PHONY: demo
demo: setup objects ## Run the main job end to end, kill the host during the run, and verify the output's content
	@cargo build $(WORK) --bin weir --bin doris-emulator --bin demo && "$(DEBUG)/demo"

.PHONY: demo-kafka
demo-kafka: dev plugins ## Copy a million orders from Kafka to Kafka, and kill the host and the broker during the run
	@cargo build $(WORK) --bin kafka && "$(DEBUG)/kafka" demo

.PHONY: demo-flink
demo-flink: dev plugins flink-dev ## Move a pipeline from a host to a Flink cluster, kill a TaskManager and a worker, and rescale
	@cargo build $(WORK) --bin flink && "$(DEBUG)/flink" demo

.PHONY: all
all: build ## Build the release binaries of the benchmarks and soak tests, too
	@cargo build $(SHIP) -p weir-tests -p weir-bench

.PHONY: soak
soak: all for-tests steps guests ## Verify the output's content after hundreds of kills; takes hours. SUITE=mysql runs one; see docs/internals/testing.md
	@scripts/soak.sh $(SUITE)

.PHONY: bench
bench: all plugins steps guests flink ## Run the side-by-side benchmarks of docs/reference/performance.md; for example BENCH="--quick" or BENCH="--case file --runs 5"
	@"$(RELEASE)/bench" $(BENCH)

.PHONY: real-doris
real-doris: for-tests for-doris ## Run the table suite on a real Doris; see tests/real-doris/README.md
	@WEIR_TEST_REAL_DORIS=1 $(CARGO_TEST) --test system -- $(foreach module,tables tables::values tables::kills,$(addprefix $(module)::,on_decoupled_doris $(if $(DECOUPLED),,on_doris)))

.PHONY: real-clickhouse
real-clickhouse: for-tests ## Run the table suite on a real ClickHouse; see tests/real-clickhouse/README.md
	@WEIR_TEST_CLICKHOUSE=$${WEIR_TEST_CLICKHOUSE:-127.0.0.1:8123} $(CARGO_TEST) --test system -- $(addsuffix ::on_clickhouse,tables tables::values tables::kills)

# Builds the host binary that can crash at a fault point.
.PHONY: faults
faults: objects
	@cargo build $(WORK) --bin weir-faults

# tests/suites.txt says which tests each of these commands runs. A test fails if that leaves one out.
SECTIONS := $(shell sed -n 's/^\[\(.*\)\]$$/\1/p' tests/suites.txt)
LINTS := $(filter lint-%,$(SECTIONS))
SUITES := $(filter-out test $(LINTS),$(SECTIONS))
LONG_SUITES := $(filter %-long,$(SUITES)) release install install-from-git fresh-clone
CARGO_SUITES := $(filter-out install install-from-git fresh-clone,$(SUITES))
# Makes the target that follows, and notes the result for CI, `make test-all` and `make release-check`.
STAMPED = scripts/stamps.py run $(1) scripts/timed.sh 'make $@' $(MAKE)
CARGO_TEST := cargo test $(WORK)
RUN_TESTS = scripts/suites.py run $(1) $(CARGO_TEST)
# Fills the host's cache of compiled plugins. Otherwise parallel tests would each compile the same plugin.
COMPILE = "$(DEBUG)/weir" plugins --folder $(WEIR_BUILD)/$(1) >/dev/null
COMPILE_TEST_GUESTS = for file in build/test-guests/$(1)-*.wasm; do "$(DEBUG)/weir" plugins inspect $$file >/dev/null || exit; done

.PHONY: for-tests test-programs
for-tests: setup objects
	@scripts/side-by-side.sh '$(MAKE) test-programs' '$(MAKE) plugins rust-guests'
	@$(call COMPILE,plugins)
test-programs: dev faults
	@$(CARGO_TEST) --no-run --quiet

# The sinks' own tests use the processors while the host's tests wait.
.PHONY: test quick-tests host-tests all-tests-run
test: setup ## Run the tests that need no server; ONLY=text runs those with that text in their names, here and in each suite
	@rm -rf build/test && $(call STAMPED,test) quick-tests
	@echo "Left out: $(addprefix test-,$(SUITES))"
quick-tests: for-tests
	@scripts/side-by-side.sh '$(MAKE) host-tests' '$(if $(ONLY),true,nice -n 19 $(MAKE) -k all-tests-run test-plugins)'
host-tests:
	@scripts/tools.sh curl openssl
	@WEIR_TEST_WITHOUT_SERVERS=1 $(call RUN_TESTS,test)
all-tests-run:
	@WEIR_TEST_COMMANDS='$(CARGO_SUITES)' scripts/suites.py check $(CARGO_TEST)

test-disks: ## Test full and read-only disks; needs root
test-doris: ## Test the tables of the Doris sinks, and decoupled storage, on the emulator
test-postgres: ## Test the PostgreSQL ledger and sink
test-mysql: ## Test the MySQL sink, on MySQL and MariaDB
test-s3: ## Test the S3 client and sink, and Parquet
test-iceberg: ## Test the Iceberg sink, on Iceberg's own catalog
test-clickhouse: ## Test the ClickHouse and HTTP sinks on ClickHouse
test-kafka: ## Test the Kafka source and sink
test-changes: ## Test change streams and their types, behind a real Debezium
test-languages: ## Test the SDKs, new sinks, the examples, registries, and the page in a browser
test-monitoring: ## Test health, the alert rules and the dashboard in real outages, under Prometheus
test-steps: ## Test filter, map and window
test-flink: ## Test the worker, and the connector on a MiniCluster
test-kubernetes: ## Test the manifest for Kubernetes on a real API server, and its rolling update
test-guides: ## Follow each guide of the manual, on real servers and the Doris emulator
test-release: ## Test the release build: large inputs, instruction counts and Flink
test-install: ## Install each package on a fresh Debian system, and run Weir there; needs root
test-install-from-git: ## Do the same with `cargo install --git`; needs root
test-fresh-clone: ## Run `make demo` and `make test` in a new clone, with an empty cache
.PHONY: $(foreach prefix,test- suite- for-,$(addprefix $(prefix),$(SUITES)))
$(addprefix test-,$(SUITES)): test-%: setup
	@$(call STAMPED,$*) suite-$* $(if $(filter release,$*),PLUGIN_PROFILE=release)
$(addprefix suite-,$(filter-out release,$(CARGO_SUITES))): suite-%: for-tests for-%
	@scripts/side-by-side.sh '$(MAKE) tests-of-$*' '$(or $(if $(ONLY),,$(BESIDE_$*)),true)'
suite-release: for-tests for-flink install-debezium install-confluent install-clickhouse build instructions flink
	@WEIR_TEST_BINARIES="$(CURDIR)/build" $(call RUN_TESTS,release) && scripts/flink-connector.sh test
suite-install: package
	@tests/install/run.sh
suite-install-from-git: package
	@tests/install/run.sh cargo_git
suite-fresh-clone:
	@scripts/fresh-clone.sh
tests-of-%:
	@$(call RUN_TESTS,$*)
BESIDE_languages := nice -n 19 $(MAKE) test-sdks
BESIDE_flink := scripts/flink-connector.sh test
BESIDE_flink-long := scripts/flink-connector.sh doris

# What each suite needs beyond `make test`.
for-doris: install-kafka install-postgres
for-table-sinks: table-guests install-postgres install-kafka
	@for file in build/guests/postgres-*.wasm; do "$(DEBUG)/weir" plugins inspect $$file >/dev/null || exit; done
for-postgres: install-postgres install-kafka
for-mysql: install-mysql install-kafka
for-s3: install-s3 install-postgres install-parquet install-kafka
for-iceberg: install-s3 install-iceberg install-kafka
for-clickhouse: install-clickhouse install-kafka install-postgres
for-kafka: install-kafka install-postgres
for-changes: install-kafka install-parquet install-debezium install-confluent install-postgres install-mysql install-clickhouse compiled-steps
for-languages: dev sdk-guests valkey-rust steps $(addprefix install-,postgres mysql s3 clickhouse registry)
	@scripts/tools.sh chromium valkey && $(call COMPILE,guests) && $(call COMPILE_TEST_GUESTS,network)
for-monitoring: install-kafka install-postgres install-prometheus
for-disks: install-prometheus
for-steps: install-postgres install-s3 compiled-steps
for-flink: install-kafka install-postgres install-mysql install-s3 install-iceberg install-flink compiled-steps flink-dev
	@scripts/tools.sh valkey python && scripts/build-on-sdk.sh build/guests guest-examples/valkey-c
for-kubernetes: install-kubernetes install-kafka install-postgres
for-guides: $(addprefix install-,kafka postgres mysql s3 parquet iceberg clickhouse debezium) compiled-steps
for-crashes-long for-kills-long: install-postgres
for-sink-crashes-long: servers
for-verify-long: servers for-table-sinks
for-flink-long: install-clickhouse install-kafka install-postgres install-flink flink-dev
for-faults-long: install-parquet install-postgres
for-servers-long: servers sdk-tools compiled-steps install-flink flink-dev
for-libraries-long: compiled-libraries install-broker install-kafka install-mongodb install-meilisearch
for-new-sinks-long: sdk-tools
for-outages-long: servers compiled-steps
for-arm64-long: for-tests install-parquet
	@scripts/arm64.sh file build/plugins/{file,http}.wasm

.PHONY: servers compiled-steps compiled-libraries
servers: $(addprefix install-,postgres mysql s3 parquet iceberg clickhouse kafka debezium confluent registry)
install-%:
	@scripts/$*.sh install >/dev/null
compiled-steps: dev steps
	@$(call COMPILE,steps)
compiled-libraries: guests for-languages
	@$(call COMPILE_TEST_GUESTS,libraries)

.PHONY: test-all release-check list-suites list-long-suites list-arm64-suites
test-all: setup ## Run each suite and lint that has not passed on this tree, the long ones too; it goes on where it stopped
	@scripts/stamps.py all
release-check: ## Fail unless every suite and lint has passed on this tree
	@scripts/stamps.py check

AS_JSON = python3 -c 'import json, sys; print(json.dumps(sys.argv[1:]))'
list-suites: ## Print the targets of the short suites and the lints, as JSON
	@$(AS_JSON) test $(LINTS) $(addprefix test-,$(filter-out $(LONG_SUITES),$(SUITES)))
list-long-suites: ## Print the targets of the long suites, as JSON
	@$(AS_JSON) $(addprefix test-,$(LONG_SUITES))
# What a release runs on an arm64 machine, which also makes the packages for it.
list-arm64-suites:
	@$(AS_JSON) test test-install

.PHONY: crash
crash: servers dev faults plugins ## Crash and restart the host at every fault point, verify the output's content, and print a table
	@$(CARGO_TEST) --test crash

.PHONY: sim
SEEDS ?= 10000
FROM ?= 0
sim: objects ## Simulate runs with all kinds of faults: SEEDS=10000 runs, starting at seed FROM=0
	@cargo build --release -p weir-simulation --locked && "$(RELEASE)/sim" --seeds $(SEEDS) --from $(FROM)

.PHONY: fuzz
FUZZ_SECONDS ?= 600
fuzz: setup-host ## Fuzz the decoders of Avro and of change events, for FUZZ_SECONDS=600
	@scripts/fuzz.sh $(FUZZ_SECONDS)

.PHONY: lint lint-host $(LINTS) $(addprefix run-,$(LINTS))
lint: $(LINTS) ## Check formatting and lint all code
$(LINTS):
	@$(call STAMPED,$@) run-$@
run-lint-rust: lint-host lint-plugins lint-steps
# Clippy only checks the host's code, so its build script need not compile any sink. The ledger is checked alone too,
# because the workspace always turns its feature `sql` on, and `cargo test -p` may not.
lint-host: objects
	@cargo fmt --check
	@WEIR_BUILT_IN_SINKS= scripts/lint-rust.sh $(WORKSPACE) && cargo clippy --quiet --locked -p weir-ledger -- -D warnings

.PHONY: bless
bless: dev plugins steps ## Regenerate the expected outputs of the golden tests
	@BLESS=1 TRYCMD=overwrite $(CARGO_TEST) --test golden
	@BLESS=1 $(CARGO_TEST) --test system -- golden:: tables::cases::

CI_MINUTES ?= $(if $(wildcard $(DEBUG)/weir),40,60)
# The lint of the VRL step needs its build, which uses the processors while tests wait. The other lints keep their
# priority, because a starved download of their tools loses its connection.
.PHONY: ci always
ci: ## Run `make test` and the lints, and then the suites with changed inputs that fit into CI_MINUTES=40
	@deadline=$$(($$(date +%s) + 60 * $(CI_MINUTES))) && $(MAKE) always && scripts/stamps.py until $$deadline
always: setup objects
	@scripts/side-by-side.sh '$(MAKE) test' "scripts/side-by-side.sh 'scripts/stamps.py lints' 'nice -n 19 $(MAKE) steps'"
	@$(MAKE) -k lint-rust

.PHONY: instructions bless-instructions
instructions bless-instructions: objects
	@cargo build $(SHIP) -p weir-instructions --bin instructions
	@scripts/tools.sh valgrind && "$(RELEASE)/instructions" $(if $(filter bless-%,$@),--bless)
instructions: ## Count the instructions of the hot paths, and compare them with the committed figures
bless-instructions: ## Regenerate the committed instruction counts

.PHONY: plugins
plugins: setup objects ## Build the shipped sinks: build/plugins/*.wasm
	@$(call BUILD_PLUGINS,plugins) $(SINKS)

.PHONY: steps
steps: setup objects ## Build the plugin for `filter` and `map`: build/steps/vrl.wasm
	@CARGO_TARGET_DIR=$(STEP_TARGET_DIR) PLUGIN_PROFILE=release scripts/build-rust.sh build/steps plugins/vrl

.PHONY: guests valkey-rust rust-guests sdk-guests table-guests sdk-tools jvm-guests
guests: rust-guests sdk-guests table-guests valkey-rust jvm-guests ## Build the example plugins and the misbehaving test plugins: build/guests, build/test-guests
	@scripts/build-on-sdk.sh build/guests guest-examples/{boto3-python,pg8000-python,fetch-typescript,files-cpp,files-zig}
	@scripts/build-on-sdk.sh build/guests guest-examples/{mongodb-go,meilisearch-typescript}
	@scripts/build-on-sdk.sh build/test-guests tests/sdk-guests/libraries-*
valkey-rust: setup objects
	@$(call BUILD_PLUGINS,guests) guest-examples/$@
rust-guests: setup objects
	@$(call BUILD_PLUGINS,guests) guest-examples/{count,words}-rust
	@$(call BUILD_PLUGINS,test-guests) $(TEST_GUESTS)
sdk-guests: sdk-tools
	@scripts/build-on-sdk.sh build/guests $(addprefix guest-examples/valkey-,$(SDKS))
	@scripts/build-on-sdk.sh build/test-guests tests/sdk-guests/{network,mirror}-*
	@scripts/build-python.sh guest-examples/words-python wit/step/since-v0.1.0 step build/guests/words-python.wasm
table-guests: sdk-tools
	@scripts/build-on-sdk.sh build/guests guest-examples/postgres-*
sdk-tools:
	@scripts/tools.sh go node python

# Makes a target in the examples for Java and Kotlin, which have no SDK.
MAKE_JVM_EXAMPLES = scripts/tools.sh java maven && for language in java kotlin; do \
	$(MAKE) -C guest-examples/$$language TOOLS="$(CACHE)/tools" PLUGINS="$(CURDIR)/build/guests" $(1) || exit; done
jvm-guests:
	@$(call MAKE_JVM_EXAMPLES,build)
lint-jvm: ## Check formatting and lint the examples in Java and Kotlin
run-lint-jvm:
	@$(call MAKE_JVM_EXAMPLES,lint)

.PHONY: test-sdks lint-sdks
test-sdks: sdk-tools ## Run the native tests of the SDKs for C, Go, Python and TypeScript
	@scripts/tools.sh valkey
	@for sdk in $(SDKS); do $(MAKE) -C sdk/$$sdk TOOLS="$(CACHE)/tools" test || exit; done
lint-sdks: $(addprefix lint-,$(SDKS)) ## Check formatting and types, and lint these SDKs
$(addprefix run-lint-,$(SDKS)): run-lint-%: sdk-tools
	@$(MAKE) -C sdk/$* TOOLS="$(CACHE)/tools" lint

.PHONY: test-plugins
test-plugins: objects ## Run the tests of the SDK, the plugins and the examples, natively and without a host
	@cd plugins && CARGO_TARGET_DIR=$(WEIR_PLUGIN_TARGET_DIR) cargo test $(WORKSPACE) $(addprefix --exclude ,$(notdir $(TEST_GUESTS:/=)))

.PHONY: lint-plugins
# Clippy checks the plugins for this machine. Only their build for WebAssembly shows the warnings of that target.
lint-plugins: setup objects ## Check formatting and lint the SDK and all plugins
	@cd plugins && cargo fmt --all --check && CARGO_TARGET_DIR=$(WEIR_PLUGIN_TARGET_DIR) ../scripts/lint-rust.sh $(WORKSPACE)
	@messages=$$(CARGO_TERM_COLOR=never $(MAKE) plugins rust-guests 2>&1) && ! grep -q '^warning' <<< "$$messages" || { echo "$$messages"; exit 1; }

.PHONY: flink flink-dev format-flink
flink: build ## Build the Flink connector, with build/weir inside: build/weir-flink.jar
	@scripts/flink-connector.sh build build/weir
flink-dev: dev
	@scripts/flink-connector.sh build "$(DEBUG)/weir"
lint-flink: ## Check formatting and lint the connector
run-lint-flink:
	@scripts/flink-connector.sh lint
format-flink: ## Format the connector
	@scripts/flink-connector.sh format

.PHONY: lint-steps
lint-steps: setup objects
	@CARGO_TARGET_DIR=$(STEP_TARGET_DIR) scripts/lint-steps.sh

lint-scripts: ## Check the scripts with shellcheck, and the alert rules with promtool
run-lint-scripts:
	@scripts/lint.sh
	@scripts/tools.sh promtool && promtool check rules --lint-fatal docs/alerts.yml && promtool test rules tests/monitoring/alerts.test.yml
	@promtool check rules --lint-fatal docs/flink-alerts.yml && promtool test rules tests/monitoring/flink-alerts.test.yml

run-lint-docs: docs

run-lint-workflows:
	@scripts/tools.sh actionlint shellcheck && actionlint

.PHONY: deny
deny: setup-host ## Check the dependencies' advisories, licences and sources; CHECKS="licenses sources" needs no advisory database
	@scripts/tools.sh cargo-deny
	@for folder in . plugins plugins/vrl; do cargo-deny --locked --manifest-path $$folder/Cargo.toml check --config packaging/deny.toml $(CHECKS) || exit; done

.PHONY: clean
clean: ## Remove build/, and keep the compiled crates
	@rm -rf build
