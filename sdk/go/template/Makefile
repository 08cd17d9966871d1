NAME := my-sink

# make          build plugins/my-sink.wasm
# make test     run the tests natively
# make verify   check the plugin with `weir verify`

include weir/build.mk
