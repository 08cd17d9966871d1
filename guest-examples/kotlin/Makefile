# make          builds files-kotlin.wasm and webhook-kotlin.wasm into plugins/, or into PLUGINS
# make lint     checks the code with ktlint
# make format   formats the code
PLUGINS ?= plugins
TOOLS ?= .tools
MAVEN := mvn --batch-mode --quiet
SINKS := $(PLUGINS)/files-kotlin.wasm $(PLUGINS)/webhook-kotlin.wasm
SOURCES := $(filter-out src/main/kotlin/example/%Sink.kt,$(wildcard src/main/kotlin/*/*.kt))

# The compiler's jars, and the libraries for WASI. Each version of pom.xml has its own folder.
KOTLIN := $(abspath $(TOOLS))/kotlin-$(firstword $(shell cksum pom.xml))
KOTLINC = java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xss4m -cp '$(KOTLIN)/*' \
	org.jetbrains.kotlin.cli.js.KotlinWasmCompiler -Xwasm-target=wasm-wasi -Werror -ir-output-name sink \
	-libraries "$$(ls '$(KOTLIN)'/*.klib | paste -s -d : -)" $(KOTLIN_FLAGS)

.PHONY: build lint format
build: $(SINKS)

# Each sink defines `createSink`, so each is compiled without the other.
$(PLUGINS)/files-kotlin.wasm: src/main/kotlin/example/FileSink.kt $(SOURCES) pom.xml
$(PLUGINS)/webhook-kotlin.wasm: src/main/kotlin/example/WebhookSink.kt $(SOURCES) pom.xml
$(SINKS): $(PLUGINS)/%.wasm: | $(KOTLIN)
	@$(KOTLINC) -ir-output-dir target/$*/klib $(filter %.kt,$^)
	@$(KOTLINC) -ir-output-dir target/$*/wasm -Xir-produce-js -Xir-dce -Xinclude='$(CURDIR)/target/$*/klib/sink.klib'
	@mkdir -p '$(@D)' && mv target/$*/wasm/sink.wasm '$@'

$(KOTLIN):
	@rm -rf '$@.partial'
	@$(MAVEN) dependency:copy-dependencies -DoutputDirectory='$@.partial' && mv '$@.partial' '$@'

lint:
	@$(MAVEN) spotless:check
format:
	@$(MAVEN) spotless:apply
