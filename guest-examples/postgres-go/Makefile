NAME := postgres-go
PATTERN := table

# make        builds plugins/postgres-go.wasm, or OUT
include ../../sdk/go/weir/build.mk
