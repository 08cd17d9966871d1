# make test     runs the native tests of the SDK, the templates and the example
# make lint     checks format, lints and types
# make format   rewrites the files

include weir/build.mk

RUFF := ruff==0.17.8
MYPY := mypy==2.5.0 ast-serialize==0.13.1 librt==0.17.0 mypy-extensions==1.2.0 pathspec==1.1.1 \
	typing-extensions==4.16.0
TESTED := $(patsubst %/sink.py,%,$(wildcard template/*/sink.py)) ../../guest-examples/valkey-python
SINKS := $(TESTED) ../../tests/sdk-guests/network-python ../../tests/sdk-guests/mirror-python \
	../../guest-examples/boto3-python ../../guest-examples/postgres-python \
	../../guest-examples/pg8000-python
# It imports a dozen large packages, whose types would take minutes to read.
LIBRARIES := ../../tests/sdk-guests/libraries-python
C_SCRIPTS := ../c/weir/scripts/strip-dwarf.py
TYPED_SCRIPTS := $(addprefix ../../scripts/,browser.py claim-objects.py docs.py stamps.py suite_table.py suites.py) \
	../../tests/confluent/serialize.py ../../tests/data/upgrade-0.3.0/webhook.py ../../tests/iceberg/readers.py \
	../../tests/data/upgrade-0.6.0/spool.py ../../tests/clickhouse
TEST_SCRIPTS := $(TYPED_SCRIPTS) ../../scripts/conda.py ../../scripts/parquet.py ../../tests/debezium
# This also finds the files that no list above has.
ALL_OTHERS := ../../scripts ../../tests ../../guest-examples

# The steps also run in the sinks' folders, so their paths are absolute.
override TOOLS := $(shell mkdir -p "$(TOOLS)" && cd "$(TOOLS)" && pwd)
SDK_PARENT := $(CURDIR)
BINDINGS := $(TOOLS)/python-bindings
PYTEST_FLAGS := -o "pythonpath='$(BINDINGS)'" tests
RUN_RUFF = $(STEP) --tool "$(RUFF)" run ruff
RUFF_FLAGS := --no-cache --config pyproject.toml weir tests $(SINKS) $(LIBRARIES) $(C_SCRIPTS) $(TEST_SCRIPTS)
RUN_MYPY = MYPYPATH="$(CURDIR):$(BINDINGS)"; export MYPYPATH; \
	$(STEP) --tool "$(MYPY) $(PYTEST)" run mypy --config-file "$(CURDIR)/pyproject.toml" \
	--cache-dir "$(TOOLS)/mypy-cache"

.DEFAULT_GOAL := test
.PHONY: test-sinks lint format bindings

test: bindings test-sinks

test-sinks: python
	@for sink in $(TESTED); do \
	(cd $$sink && $(STEP) --tool "$(PYTEST)" run pytest -q -p no:cacheprovider) || exit; done

lint: bindings
	@$(RUN_RUFF) format --check $(RUFF_FLAGS)
	@$(RUN_RUFF) check $(RUFF_FLAGS)
	@$(RUN_RUFF) check --no-cache --config pyproject.toml --line-length 140 $(ALL_OTHERS)
	@$(RUN_MYPY) weir tests $(C_SCRIPTS) $(TYPED_SCRIPTS)
	@for sink in $(SINKS); do (cd $$sink || exit; $(RUN_MYPY) *.py) || exit; done

format: python
	@$(RUN_RUFF) check --fix-only $(RUFF_FLAGS)
	@$(RUN_RUFF) format $(RUFF_FLAGS)

bindings: python
	@rm -rf "$(BINDINGS)"
	@$(STEP) --tool "$(BUILDER)" bindings "$(BINDINGS)"
