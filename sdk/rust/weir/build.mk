# Builds and tests a sink in Rust. `weir new --update` replaces this file.
#
# Cargo.toml names the oldest compiler, and Cargo.lock pins the crates. Cargo keeps its own files, in
# target/ or CARGO_TARGET_DIR, so nothing is installed into TOOLS.
OUT ?= plugins/$(NAME).wasm
WEIR ?= weir
CARGO ?= cargo
RUSTC ?= rustc
WASM_TARGET := wasm32-wasip2

# Keeps projects of one name apart if they share a target folder. See the macro `export!`.
export WEIR_PROJECT_FOLDER := $(CURDIR)

# Macros take most of a first build. `make` and `make test` share them, because both use the release
# profile, and give macros the same settings. The tests turn optimisation off, and checks on.
MACROS := $(foreach check,debug-assertions overflow-checks,--config profile.release.build-override.$(check)=false)
CHECKED := $(foreach setting,opt-level=0 debug-assertions=true overflow-checks=true,--config profile.release.$(setting))

# For `make dev`. The flags apply only to the sink's own crate, so all builds share its dependencies.
QUICK_FLAGS := $(if $(WEIR_QUICK),-- -C opt-level=0)

# tokio has sockets in WebAssembly only with this flag. Cargo takes its flags from one place, so the
# flag joins RUSTFLAGS if that is set, and else it replaces `build.rustflags` of Cargo's config. So
# only a project that uses tokio gets it.
ENABLE_TOKIO = if $(CARGO) tree --quiet --target $(WASM_TARGET) --edges normal --prefix none 2>/dev/null | grep -q '^tokio v'; then \
	  [ -z "$${RUSTFLAGS+set}" ] || export RUSTFLAGS="$$RUSTFLAGS --cfg tokio_unstable"; \
	  set -- --config 'target."cfg(target_os = \"wasi\")".rustflags = ["--cfg", "tokio_unstable"]'; \
	fi

.PHONY: build dev test verify rust wasm-target

# Cargo knows whether an input has changed, and where the component is. A host may be watching the
# folder, so OUT changes only if its content does, and by a rename.
build: wasm-target
	@set -e; $(ENABLE_TOKIO); \
	messages=$$($(CARGO) $(if $(WEIR_QUICK),rustc,build) "$$@" --release --lib --target $(WASM_TARGET) $(MACROS) \
	  --message-format json-render-diagnostics $(QUICK_FLAGS)); \
	built=$$(printf '%s\n' "$$messages" | sed -n 's/.*"\([^"]*\.wasm\)".*/\1/p' | tail -n 1); \
	[ -n "$$built" ] || { echo 'cargo built no component: put crate-type = ["cdylib"] under [lib] in Cargo.toml' >&2; exit 1; }; \
	if ! cmp -s "$$built" "$(OUT)"; then \
	  mkdir -p "$$(dirname "$(OUT)")"; cp "$$built" "$(OUT).partial"; mv "$(OUT).partial" "$(OUT)"; echo "built $(OUT)"; \
	fi

test: rust
	@$(CARGO) test --release $(MACROS) $(CHECKED)

# Its builds stay out of the plugin folder, where a host may take them up.
dev:
	@exec "$(WEIR)" dev --build '$(MAKE) -s build WEIR_QUICK=yes OUT=".weir-dev/plugins/$(notdir $(OUT))"' $(DEV_FLAGS)

verify: build
	$(WEIR) verify "$(OUT)" --config verify.yaml

rust:
	@$(CARGO) --version >/dev/null 2>&1 || \
	  { echo 'cargo is missing: install rustup (`apt install rustup` on Debian), and run `rustup default stable`' >&2; exit 1; }

wasm-target: rust
	@[ -d "$$($(RUSTC) --print target-libdir --target $(WASM_TARGET))" ] || rustup target add $(WASM_TARGET) || \
	  { echo 'Rust lacks the target $(WASM_TARGET): run `rustup target add $(WASM_TARGET)`' >&2; exit 1; }
