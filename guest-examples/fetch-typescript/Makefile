NAME := fetch-typescript
PATTERN := deferred

# make          builds plugins/fetch-typescript.wasm, or OUT
include ../../sdk/typescript/weir/build.mk
