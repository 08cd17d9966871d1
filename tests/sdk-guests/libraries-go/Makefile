NAME := libraries-go

# make          builds plugins/libraries-go.wasm, or OUT
include ../../../sdk/go/weir/build.mk
