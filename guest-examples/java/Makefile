# make          builds doris-java.wasm, files-java.wasm and webhook-java.wasm into plugins/, or into PLUGINS
# make lint     checks the format, and compiles with Error Prone
# make format   formats the code
PLUGINS ?= plugins
MAVEN := mvn --batch-mode --quiet
SOURCES := pom.xml $(wildcard src/main/java/*/*.java)

.PHONY: build lint format
build: $(PLUGINS)/doris-java.wasm $(PLUGINS)/files-java.wasm $(PLUGINS)/webhook-java.wasm

$(PLUGINS)/doris-java.wasm: MAIN_CLASS := example.DorisSink
$(PLUGINS)/files-java.wasm: MAIN_CLASS := example.FileSink
$(PLUGINS)/webhook-java.wasm: MAIN_CLASS := example.WebhookSink
$(PLUGINS)/%.wasm: $(SOURCES)
	@$(MAVEN) process-classes -Dsink=$(MAIN_CLASS)
	@mkdir -p '$(@D)' && mv target/wasm/sink.wasm '$@'

lint:
	@$(MAVEN) -Plint spotless:check compile
format:
	@$(MAVEN) spotless:apply

# The builds share the folder target/.
.NOTPARALLEL:
