NAME := mirror-c

include ../../../sdk/c/weir/build.mk
