NAME := my-sink
# A table sink exports a further interface. Remove this line for any other pattern.
PATTERN := table

# make          builds plugins/my-sink.wasm from sink.py
# make test     runs the tests natively
# make verify   builds the plugin, and runs `weir verify` on it
include weir/build.mk
