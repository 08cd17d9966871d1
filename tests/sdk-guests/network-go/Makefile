NAME := network-go

# make   build plugins/network-go.wasm, or the file that OUT names

include ../../../sdk/go/weir/build.mk
