NAME := my-sink
# A table sink exports a further interface. Remove this line for any other pattern.
PATTERN := table

# make          build plugins/my-sink.wasm
# make test     run the tests natively
# make verify   check the plugin with `weir verify`

include weir/build.mk
