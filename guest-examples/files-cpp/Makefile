NAME := files-cpp

# make          builds plugins/files-cpp.wasm, or OUT
# make test     runs sink_test.c natively
include ../../sdk/c/weir/build.mk
