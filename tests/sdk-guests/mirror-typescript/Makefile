NAME := mirror-typescript

include ../../../sdk/typescript/weir/build.mk
