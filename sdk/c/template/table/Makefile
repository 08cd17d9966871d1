NAME := my-sink
# A table sink exports a further interface. Remove this line for any other pattern.
PATTERN := table

# make         builds plugins/my-sink.wasm from all *.c files
# make test    runs each *_test.c natively
# make verify  tests the plugin against the contract
include weir/build.mk
