NAME := valkey-go

# make        build plugins/valkey-go.wasm, or the file that OUT names
# make test   run the test natively

include ../../sdk/go/weir/build.mk
