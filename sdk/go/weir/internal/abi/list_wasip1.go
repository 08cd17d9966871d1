package abi

import (
	"structs"
	"unsafe"
)

// A List is a list or a string as the host sees it.
type List[T any] struct {
	_       structs.HostLayout
	At, Len uint32
}

// Slice returns the items without a copy.
func (l List[T]) Slice() []T { return unsafe.Slice(Pointer[T](l.At), l.Len) }

// String copies a string out of the host's arena.
func String(text List[byte]) string { return string(text.Slice()) }

// Pointer converts an address that the host has written to.
func Pointer[T any](at uint32) *T { return (*T)(unsafe.Add(nil, at)) }
