NAME := meilisearch-typescript

# make          builds plugins/meilisearch-typescript.wasm, or OUT
include ../../sdk/typescript/weir/build.mk

build: node_modules
node_modules: package.json
	@npm install --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel=error && touch $@
