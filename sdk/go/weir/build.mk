# Builds a sink on Weir's Go SDK. `weir new --update` replaces this file.
# A deferred sink needs `PATTERN := deferred`, and a table sink `PATTERN := table`, because they export
# other interfaces.

OUT ?= plugins/$(NAME).wasm
TOOLS ?= .tools
WEIR ?= weir
GO ?= go

# The SDK's allocator calls a private function of Go's runtime, which any other release may change.
# So any other Go installs GO_TOOLCHAIN, and builds with that.
GO_RELEASE := go1.27
GO_TOOLCHAIN := go1.27.5

WEIR_GO_FOUND := $(shell "$(GO)" env GOVERSION 2>/dev/null)
ifeq ($(filter $(GO_RELEASE).%,$(WEIR_GO_FOUND)),)
export GOTOOLCHAIN := $(GO_TOOLCHAIN)
endif

export CGO_ENABLED ?= 0

# Go takes only the last -tags, so this keeps those of GOFLAGS.
WEIR_TAGS = $(if $(filter deferred table,$(PATTERN)),$(or $(lastword $(filter -tags=%,$(GOFLAGS))),-tags=)$(WEIR_COMMA)weir_$(PATTERN))
WEIR_COMMA := ,

.PHONY: build dev test verify go-version

# Go knows the inputs best, and leaves a current file alone. So it builds into a copy of the last
# result, which replaces OUT only if it differs.
build: go-version
	@set -e; out="$(OUT)"; folder=$$(dirname "$$out"); new="$$folder/.$(NAME).$$$$.tmp"; \
	mkdir -p "$$folder"; trap 'rm -f "$$new"' EXIT; \
	if [ -f "$$out" ]; then cp "$$out" "$$new"; fi; \
	GOOS=wasip1 GOARCH=wasm "$(GO)" build -buildmode=c-shared -trimpath -buildvcs=false $(WEIR_TAGS) \
		-ldflags='-checklinkname=0 -s -w' -o "$$new" .; \
	if ! cmp -s "$$new" "$$out"; then mv -f "$$new" "$$out"; echo "built $$out"; fi

test: go-version
	"$(GO)" test -vet=off ./...

# Its builds stay out of the plugin folder, where a host may take them up.
dev:
	@exec "$(WEIR)" dev --build '$(MAKE) -s build OUT=".weir-dev/plugins/$(notdir $(OUT))"' $(DEV_FLAGS)

verify: build
	"$(WEIR)" verify "$(OUT)" --config verify.yaml

go-version:
	@command -v "$(GO)" >/dev/null || { \
		echo "Go is missing. Install it with 'brew install go' or 'sudo snap install go --classic'." >&2; exit 1; }
	@case "$$("$(GO)" env GOVERSION)" in $(GO_RELEASE).*) ;; *) \
		echo "This SDK needs $(GO_RELEASE), and Go cannot install $(GO_TOOLCHAIN)." \
			"Install it yourself, or check that Go 1.21 or later can reach its module proxy." >&2; exit 1;; esac
