# make          builds plugins/files-zig.wasm, or OUT
OUT ?= plugins/files-zig.wasm
TOOLS ?= .tools
PYTHON ?= python3

# The C SDK only installs the compiler. With a Zig of your own, the line with `build-exe` is enough.
C_SDK := ../../sdk/c/weir
ZIG_VERSION := $(shell sed -n 's/^ZIG_VERSION := //p' $(C_SDK)/build.mk)
ZIG_HOME := $(TOOLS)/ziglang-$(ZIG_VERSION)

.PHONY: build
build:
	@PYTHON='$(PYTHON)' sh $(C_SDK)/scripts/install-tool.sh '$(TOOLS)' ziglang $(ZIG_VERSION)
	@mkdir -p "$$(dirname '$(OUT)')"
	@ZIG_GLOBAL_CACHE_DIR='$(ZIG_HOME)/cache' ZIG_LOCAL_CACHE_DIR='$(ZIG_HOME)/cache' '$(ZIG_HOME)/ziglang/zig' \
		build-exe sink.zig -target wasm32-wasi -mexec-model=reactor -fno-entry -rdynamic -O ReleaseSmall -femit-bin='$(OUT)'
