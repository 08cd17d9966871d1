NAME := valkey-c

# make       builds plugins/valkey-c.wasm, or the file OUT
# make test  runs the native test
include ../../sdk/c/weir/build.mk
