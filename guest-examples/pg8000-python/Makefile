NAME := pg8000-python

# make          builds plugins/pg8000-python.wasm, or OUT
include ../../sdk/python/weir/build.mk
