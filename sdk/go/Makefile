# make test     run the native tests of the SDK, the templates and the example
# make lint     check the format, and run go vet and staticcheck, natively and for wasip1
# make format   format all Go code

TOOLS ?= $(HOME)/.cache/weir/tools
STATICCHECK_VERSION := v0.8.2
# The path is absolute, because the checks run in other folders.
export STATICCHECK := $(if $(filter /%,$(firstword $(TOOLS))),,$(CURDIR)/)$(TOOLS)/staticcheck-$(STATICCHECK_VERSION)/staticcheck

EXAMPLE := ../../guest-examples/valkey-go
GUESTS := $(wildcard ../../tests/sdk-guests/*-go) ../../guest-examples/mongodb-go ../../guest-examples/postgres-go
SOURCES := weir template $(EXAMPLE) $(GUESTS)

export CGO_ENABLED := 0
# The flag of build.mk lets the checks share its compiled standard library.
WASIP1 := GOOS=wasip1 GOARCH=wasm GOFLAGS="$$GOFLAGS -trimpath"

# Runs a command in each module. A template becomes a module as in `weir new`.
define in_each_module
@set -e; projects=$$(mktemp -d); trap 'rm -rf "$$projects"' EXIT; \
for pattern in template/*/; do \
	project="$$projects/$$(basename "$$pattern")"; mkdir "$$project"; \
	cp template/go.mod template/*.go "$$pattern"* "$$project"; ln -s "$$PWD/weir" "$$project/weir"; \
done; \
for module in weir $(EXAMPLE) $(GUESTS) "$$projects"/*; do (cd "$$module"; $(1)); done
endef

.PHONY: test lint format staticcheck

test:
	$(call in_each_module,go test -vet=off ./...)

lint: staticcheck
	@set -e; changes=$$(gofmt -s -d $(SOURCES) || echo "Run 'make -C sdk/go format'."); \
	if [ -n "$$changes" ]; then echo "$$changes"; exit 1; fi
	$(call in_each_module,go vet ./...; $(WASIP1) go vet ./...)
	@cd weir && $(WASIP1) go vet -tags=weir_deferred . && $(WASIP1) go vet -tags=weir_table .
	$(call in_each_module,"$$STATICCHECK" ./...; $(WASIP1) "$$STATICCHECK" ./...)

format:
	gofmt -s -w $(SOURCES)

# Installs by a rename, because another make may use the same folder.
staticcheck:
	@set -e; [ ! -x "$$STATICCHECK" ] || exit 0; \
	folder=$$(dirname "$$STATICCHECK"); mkdir -p "$$folder"; \
	new=$$(mktemp -d "$$folder/new.XXXXXX"); trap 'rm -rf "$$new"' EXIT; \
	GOBIN="$$new" go install honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION); \
	mv -f "$$new/staticcheck" "$$STATICCHECK"
