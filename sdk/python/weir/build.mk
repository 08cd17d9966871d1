# Builds, tests and verifies a sink in Python. The project's Makefile sets NAME and includes this file.
# A deferred sink needs `PATTERN := deferred`, because it exports another interface.

OUT ?= plugins/$(NAME).wasm
TOOLS ?= .tools
WEIR ?= weir
PYTHON ?= python3
# Files that sink.py reads, besides modules and packages.
FILES ?=

# Each tool, followed by its dependencies.
BUILDER := componentize-py==0.25.1
PYTEST := pytest==9.2.0 iniconfig==2.3.1 packaging==26.4 pluggy==1.7.0 pygments==2.21.1

# The folder that holds weir/. Include this file by a relative path, which needs no spaces.
SDK_PARENT := $(dir $(lastword $(MAKEFILE_LIST)))..
# Python keeps its compiled modules in TOOLS, and not in the project.
STEP = mkdir -p "$(TOOLS)" && PYTHONPYCACHEPREFIX="$$(cd "$(TOOLS)" && pwd)/pycache" \
	PYTHONPATH="$(SDK_PARENT)" $(PYTHON) -P -m weir._build --tools "$(TOOLS)"

.PHONY: build dev test verify python

build: python
	@$(STEP) --tool "$(BUILDER)" build $(if $(WEIR_QUICK),--quick) \
		--world $(or $(filter deferred table,$(PATTERN)),sink) "$(OUT)" $(FILES)

test: python
	@$(STEP) --tool "$(PYTEST)" run pytest -q -p no:cacheprovider $(PYTEST_FLAGS)

# Its builds stay out of the plugin folder, where a host may take them up.
dev:
	@exec "$(WEIR)" dev --build '$(MAKE) -s build WEIR_QUICK=yes OUT=".weir-dev/plugins/$(notdir $(OUT))"' $(DEV_FLAGS)

verify: build
	$(WEIR) verify "$(OUT)" --config verify.yaml

python:
	@$(PYTHON) -c 'import sys, pip; sys.exit(sys.version_info < (3, 14))' 2>/dev/null || { \
	echo "error: this needs Python 3.14 or later, with pip; install it, or name it with PYTHON=" >&2; \
	exit 1; }
