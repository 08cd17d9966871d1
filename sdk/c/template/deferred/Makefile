NAME := my-sink
# A deferred sink exports another interface. Remove this line for any other pattern.
PATTERN := deferred

# make         builds plugins/my-sink.wasm from all *.c files
# make test    runs each *_test.c natively
# make verify  tests the plugin against the contract
include weir/build.mk
