NAME := my-sink
# A deferred sink exports another interface. Remove this line for any other pattern.
PATTERN := deferred

# make          build plugins/my-sink.wasm
# make test     run the tests natively
# make verify   check the plugin with `weir verify`

include weir/build.mk
