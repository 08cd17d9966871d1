NAME := boto3-python
PATTERN := deferred

# make          builds plugins/boto3-python.wasm, or OUT
include ../../sdk/python/weir/build.mk
