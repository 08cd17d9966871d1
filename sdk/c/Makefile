# make test    runs the native tests of the SDK, the templates and the example
# make lint    checks the format, and runs clang-tidy with all warnings as errors
# make format  formats the C files

TOOLS ?= .tools
PYTHON ?= python3

CLANG_FORMAT_VERSION := 23.1.8
CLANG_TIDY_VERSION := 23.1.8

EXAMPLE := ../../guest-examples/valkey-c
GUESTS := ../../tests/sdk-guests/*-c

FLAGS := -std=gnu23 -Wall -Wextra -Werror -Iweir/include -Itemplate
SDK := $(wildcard weir/src/*.c)
NATIVE := $(wildcard weir/src/native/*.c)
WASI := $(wildcard weir/src/wasi/*.c)
USERS := $(wildcard tests/*.c template/*.c template/*/*.c $(EXAMPLE)/*.c $(GUESTS)/*.c)
HEADERS := $(wildcard weir/*/*.h weir/*/*/*.h template/*.h $(EXAMPLE)/*.h)
ALL := $(SDK) $(NATIVE) $(WASI) $(USERS) $(HEADERS)

# Each word is a test program: its files, joined by `+`.
PROGRAMS := $(wildcard tests/*_test.c) \
	$(foreach test,$(wildcard template/*/sink_test.c),$(test)+$(dir $(test))sink.c+template/folder.c) \
	$(EXAMPLE)/sink_test.c+$(EXAMPLE)/sink.c+$(EXAMPLE)/resp.c

ZIG_VERSION := $(shell sed -n 's/^ZIG_VERSION := //p' weir/build.mk)
ZIG_INCLUDE = $(TOOLS)/ziglang-$(ZIG_VERSION)/ziglang/lib/libc/include
WASI_FLAGS = $(FLAGS) --target=wasm32-wasip1 -nostdlibinc \
	-idirafter '$(ZIG_INCLUDE)/wasm-wasi-musl' -idirafter '$(ZIG_INCLUDE)/generic-musl'
INSTALL_TOOL = PYTHON='$(PYTHON)' sh weir/scripts/install-tool.sh '$(TOOLS)'
FORMAT = '$(TOOLS)/clang-format-$(CLANG_FORMAT_VERSION)/clang_format/data/bin/clang-format' --style=file:.clang-format
TIDY = '$(TOOLS)/clang-tidy-$(CLANG_TIDY_VERSION)/clang_tidy/data/bin/clang-tidy' --quiet --config-file=.clang-tidy

.PHONY: test lint format

test:
	@CC='$(CC)' sh weir/scripts/run-tests.sh '$(PROGRAMS)' '$(FLAGS)' '$(SDK) $(NATIVE)' ''

lint:
	@$(INSTALL_TOOL) clang-format $(CLANG_FORMAT_VERSION)
	@$(INSTALL_TOOL) clang-tidy $(CLANG_TIDY_VERSION)
	@$(INSTALL_TOOL) ziglang $(ZIG_VERSION)
	@$(FORMAT) --dry-run --Werror $(ALL)
	@$(TIDY) $(SDK) $(NATIVE) $(USERS) -- $(FLAGS)
	@$(TIDY) $(WASI) -- $(WASI_FLAGS)
	@$(TIDY) weir/src/wasi/exports.c -- $(WASI_FLAGS) -DWEIR_EXPORT_SENDER
	@$(TIDY) weir/src/wasi/exports.c -- $(WASI_FLAGS) -DWEIR_EXPORT_TABLE

format:
	@$(INSTALL_TOOL) clang-format $(CLANG_FORMAT_VERSION)
	@$(FORMAT) -i $(ALL)
