NAME := valkey-python

# make          builds plugins/valkey-python.wasm, or OUT
# make test     runs the test natively; it starts redis-server or valkey-server
include ../../sdk/python/weir/build.mk
