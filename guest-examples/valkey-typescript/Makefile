NAME := valkey-typescript

# make          builds plugins/valkey-typescript.wasm, or OUT
# make test     runs the test under Node
include ../../sdk/typescript/weir/build.mk
