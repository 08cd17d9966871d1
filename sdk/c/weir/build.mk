# Builds, tests and verifies a sink in C or C++. A project's Makefile sets NAME, and includes this file.
# It may also set the variables with `?=`, and CFLAGS, CXXFLAGS and LDLIBS. A deferred sink needs
# `PATTERN := deferred`, and a table sink `PATTERN := table`, because they export other interfaces.

WEIR_SDK := $(patsubst %/,%,$(dir $(lastword $(MAKEFILE_LIST))))

ZIG_VERSION := 0.17.1

OUT ?= plugins/$(NAME).wasm
TOOLS ?= .tools
WEIR ?= weir
PYTHON ?= python3
# Each test is a program of its own, and is linked with the sources.
TESTS ?= $(wildcard *_test.c)
SOURCES ?= $(filter-out %_test.c,$(wildcard *.c))
CXX_SOURCES ?= $(if $(wildcard sink.cpp),$(wildcard *.cpp))
HEADERS ?= $(wildcard *.h *.hpp)

WEIR_FLAGS := -std=gnu23 -Wall -Wextra -I$(WEIR_SDK)/include
# Zig's C++ library for WASI cannot throw.
WEIR_CXX_FLAGS := -std=gnu++23 -fno-exceptions -Wall -Wextra -Wno-missing-field-initializers -I$(WEIR_SDK)/include
WEIR_COMMON := $(wildcard $(WEIR_SDK)/src/*.c)
WEIR_WASI := $(WEIR_COMMON) $(wildcard $(WEIR_SDK)/src/wasi/*.c)
WEIR_NATIVE := $(WEIR_COMMON) $(wildcard $(WEIR_SDK)/src/native/*.c)
WEIR_HEADERS := $(wildcard $(WEIR_SDK)/*/*.h $(WEIR_SDK)/*/*/*.h)

# Zig would turn `assert` off at -O2. src/wasi/checks.c reports what -fsanitize finds.
WASM_FLAGS := -target wasm32-wasi -mexec-model=reactor -O2 -g0 -UNDEBUG -Wl,-z,stack-size=1048576 \
	-fstrict-flex-arrays=1 -Xclang -fsanitize=null,array-bounds,integer-divide-by-zero
WEIR_EXPORTS = $(if $(filter deferred,$(PATTERN)),-DWEIR_EXPORT_SENDER) $(if $(filter table,$(PATTERN)),-DWEIR_EXPORT_TABLE)

INSTALL_TOOL = PYTHON='$(PYTHON)' sh $(WEIR_SDK)/scripts/install-tool.sh '$(TOOLS)'
ZIG_HOME = $(TOOLS)/ziglang-$(ZIG_VERSION)
ZIG = ZIG_GLOBAL_CACHE_DIR='$(ZIG_HOME)/cache' ZIG_LOCAL_CACHE_DIR='$(ZIG_HOME)/cache' '$(ZIG_HOME)/ziglang/zig'

# Make would split a target's name at its spaces.
WEIR_SPACE := $(subst ,, )
WEIR_OUT := $(subst $(WEIR_SPACE),\ ,$(OUT))

.PHONY: build dev test verify clean

build: $(WEIR_OUT)

# A running host may watch the folder, so the finished file arrives there by a rename.
$(WEIR_OUT): $(SOURCES) $(CXX_SOURCES) $(HEADERS) $(WEIR_WASI) $(WEIR_HEADERS) $(MAKEFILE_LIST)
	@$(INSTALL_TOOL) ziglang $(ZIG_VERSION)
	@echo 'building $(OUT)'
	@set -e; mkdir -p "$$(dirname '$(OUT)')"; work=$$(mktemp -d); trap 'rm -rf "$$work"' EXIT; \
	$(foreach source,$(CXX_SOURCES),$(ZIG) c++ $(WASM_FLAGS) $(WEIR_CXX_FLAGS) $(CXXFLAGS) -c $(source) -o "$$work/$(subst /,-,$(source)).o";) \
	$(ZIG) cc $(WASM_FLAGS) $(WEIR_EXPORTS) $(WEIR_FLAGS) $(CFLAGS) $(SOURCES) $(WEIR_WASI) \
		$(if $(CXX_SOURCES),"$$work"/*.o -lc++) $(LDLIBS) -o "$$work/sink.wasm"; \
	$(PYTHON) $(WEIR_SDK)/scripts/strip-dwarf.py "$$work/sink.wasm" '$(OUT)'

test:
	@CC='$(CC)' CXX='$(CXX)' CXXFLAGS='$(WEIR_CXX_FLAGS) $(CXXFLAGS)' sh $(WEIR_SDK)/scripts/run-tests.sh \
		'$(TESTS)' '$(WEIR_FLAGS) $(CFLAGS)' '$(SOURCES) $(CXX_SOURCES) $(WEIR_NATIVE)' '$(LDLIBS)'

# Its builds stay out of the plugin folder, where a host may take them up.
dev:
	@exec "$(WEIR)" dev --build '$(MAKE) -s build OUT=".weir-dev/plugins/$(notdir $(OUT))"' $(DEV_FLAGS)

verify: build
	$(WEIR) verify '$(OUT)' --config verify.yaml

clean:
	rm -f '$(OUT)'
