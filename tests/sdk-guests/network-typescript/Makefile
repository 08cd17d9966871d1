NAME := network-typescript

# make          builds plugins/network-typescript.wasm, or OUT
include ../../../sdk/typescript/weir/build.mk
