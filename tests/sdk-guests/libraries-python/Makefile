NAME := libraries-python

# make          builds plugins/libraries-python.wasm, or OUT
include ../../../sdk/python/weir/build.mk
