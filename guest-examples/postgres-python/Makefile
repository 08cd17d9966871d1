NAME := postgres-python
PATTERN := table

# make          builds plugins/postgres-python.wasm, or OUT
include ../../sdk/python/weir/build.mk
