NAME := mirror-python

include ../../../sdk/python/weir/build.mk
