NAME := network-c

# make  builds plugins/network-c.wasm, or the file OUT
include ../../../sdk/c/weir/build.mk
