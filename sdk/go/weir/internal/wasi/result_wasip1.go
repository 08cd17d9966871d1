package wasi

import (
	"unsafe"

	"weir/internal/abi"
)

var (
	// result is as large as the largest result, that of an HTTP response.
	result [8]uint64
	// Out is the last argument of an import whose result is more than one number.
	Out = unsafe.Pointer(&result)
)

// Lock takes the package's lock.
func Lock() { abi.Lock() }

// Unlock also frees the results of imports.
func Unlock() { abi.Unlock() }

// Result reads a field of the last result, at its offset in bytes.
func Result[T any](offset int) T { return *(*T)(unsafe.Add(Out, offset)) }

// Failed says whether the last result is an error.
func Failed() bool { return Result[bool](0) }

// ResultString copies a string of the last result.
func ResultString(offset int) string { return abi.String(Result[abi.List[byte]](offset)) }

// Drop frees a resource, unless its handle is 0, and sets the handle to 0. No resource has that handle.
func Drop[H ~uint32](handle *H, drop func(uint32)) {
	if *handle != 0 {
		drop(uint32(*handle))
		*handle = 0
	}
}
