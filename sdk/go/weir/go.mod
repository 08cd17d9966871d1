module weir

// internal/abi calls a private function of Go's runtime, so build.mk accepts only this release.
go 1.27
