NAME := network-python

# make          builds plugins/network-python.wasm, or OUT
include ../../../sdk/python/weir/build.mk
