NAME := my-sink
# A deferred sink exports another interface. Remove this line for any other pattern.
PATTERN := deferred

# make          builds plugins/my-sink.wasm from sink.ts
# make test     checks the types, and runs the tests under Node
# make verify   builds the plugin, and runs `weir verify` on it
include weir/build.mk
