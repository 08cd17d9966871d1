NAME := mongodb-go

# make        builds plugins/mongodb-go.wasm, or OUT
include ../../sdk/go/weir/build.mk
