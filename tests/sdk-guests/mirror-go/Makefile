NAME := mirror-go

include ../../../sdk/go/weir/build.mk
