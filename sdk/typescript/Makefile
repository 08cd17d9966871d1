# make test     runs the tests of the SDK, the templates and the example under Node
# make lint     checks the format, the lints and the types
# make format   formats the code

EXAMPLE := ../../guest-examples/valkey-typescript
GUESTS := ../../tests/sdk-guests/network-typescript ../../tests/sdk-guests/mirror-typescript
FETCH := ../../guest-examples/fetch-typescript/sink.ts
# Their builds check their types, after they have installed the libraries.
LIBRARIES := ../../tests/sdk-guests/libraries-typescript/sink.ts ../../guest-examples/meilisearch-typescript/sink.ts
TESTS := $(wildcard test/*.test.ts template/*/*.test.ts $(EXAMPLE)/*.test.ts)
SINKS := $(wildcard template/*/sink.ts) $(EXAMPLE)/sink.ts $(GUESTS:=/sink.ts) $(FETCH)

.DEFAULT_GOAL := test
include weir/build.mk

PINS += @biomejs/biome@2.6.13
BIOME = $(TASK) run @biomejs/biome biome check --error-on-warnings --config-path=biome.json \
  weir template test test-sinks $(EXAMPLE) $(GUESTS) $(FETCH) $(LIBRARIES)

.PHONY: lint format

lint: node
	@$(BIOME)
	@$(TASK) check-sandbox $(SINKS) weir/wasi/slot.ts
	@$(TASK) check-node $(TESTS) weir/tools/main.mjs

format: node
	@$(BIOME) --write
