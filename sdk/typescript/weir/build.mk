# Builds, tests and verifies a sink in TypeScript. The project's Makefile sets NAME, and includes this file.
# A deferred sink needs `PATTERN := deferred`, and a table sink `PATTERN := table`, because they export
# other interfaces.

OUT ?= plugins/$(NAME).wasm
TOOLS ?= .tools
WEIR ?= weir
# The file whose default export is the plugin.
SINK ?= sink.ts
TESTS ?= $(wildcard *.test.ts test/*.test.ts)
# A sink gets its libraries' builds for browsers if their general builds need Node's modules. `browser` always takes them.
NPM_BUILDS ?=

# npm packages. Each is installed into $(TOOLS) when it is first needed.
PINS := componentize-qjs@0.5.0 esbuild@0.28.2 typescript@7.1.2 @types/node@26.6.13
# URL, streams and hashes, for the sinks that use them.
PINS += core-js-pure@3.52.0 web-streams-polyfill@4.5.1 @noble/hashes@2.5.1

WEIR_SDK := $(dir $(lastword $(MAKEFILE_LIST)))
TASK = WEIR_TOOLS="$(TOOLS)" WEIR_PINS="$(PINS)" WEIR_NPM_BUILDS="$(NPM_BUILDS)" WEIR_QUICK="$(WEIR_QUICK)" \
	node "$(WEIR_SDK)tools/main.mjs"

.PHONY: build dev test verify node

# The task compares the times itself: only the bundler knows all inputs.
build: node
	@$(TASK) build "$(SINK)" "$(OUT)" $(or $(filter deferred table,$(PATTERN)),sink)

test: node
	@$(TASK) test $(TESTS)

# Its builds stay out of the plugin folder, where a host may take them up.
dev:
	@exec "$(WEIR)" dev --build '$(MAKE) -s build WEIR_QUICK=yes OUT=".weir-dev/plugins/$(notdir $(OUT))"' $(DEV_FLAGS)

verify: build
	"$(WEIR)" verify "$(OUT)" --config verify.yaml

node:
	@command -v npm >/dev/null && node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' || { \
	  echo "This needs Node.js 26 or later, with npm. Install it, and put it on PATH." >&2; exit 1; }
