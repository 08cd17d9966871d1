"""The steps of `build.mk`. They run on the developer's machine."""
