NAME := my-sink

# make          builds plugins/my-sink.wasm
# make test     runs the tests natively
# make verify   checks the plugin with `weir verify`
include weir/build.mk
