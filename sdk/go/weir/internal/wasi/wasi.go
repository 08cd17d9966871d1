// Package wasi lets goroutines wait for the streams of WASI 0.2, which Go's scheduler does not know.
// It is empty on other platforms than wasip1.
//
// One lock guards all handles and the results of all imports, because a goroutine can lose its turn
// at any allocation. Hold it to call an import, or anything here. Only [Wait] gives it up.
package wasi
