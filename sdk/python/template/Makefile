NAME := my-sink

# make          builds plugins/my-sink.wasm from sink.py
# make test     runs the tests natively
# make verify   builds the plugin, and runs `weir verify` on it
include weir/build.mk
