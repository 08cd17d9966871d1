package abi

import _ "unsafe" // for go:linkname

// The host asks for memory at times when the module must not call it. Go's heap cannot serve then:
// any allocation may start the collector, which reads the host's clock. So this memory comes from
// below the heap.

//go:linkname sbrk runtime.sbrk
func sbrk(size uintptr) uintptr

// An arena hands out memory, and frees it all at once.
type arena struct{ start, next, end uintptr }

var (
	// arguments holds those of the current export.
	arguments arena
	// results holds those of imports. They are freed sooner, so that a call can read without end.
	results arena
	// current is where the host allocates now.
	current = &arguments
)

// sbrk may move the goroutine's stack, which is best avoided inside an import. This much is enough
// for any read.
func init() { results.grow(2 * MaxRead) }

// MaxRead is the most bytes that one read should ask the host for.
const MaxRead = 64 << 10

// grow moves on to a new block. WebAssembly cannot give the old one back, so sizes at least double,
// until one block serves every call.
//
//go:nosplit
func (a *arena) grow(size uintptr) {
	size = max(size+size/4, 2*(a.end-a.start), 64<<10)
	a.start = sbrk(size)
	a.next, a.end = a.start, a.start+size
}

func (a *arena) free() { a.next = a.start }

// FreeResults frees the lists and strings that imports have returned.
func FreeResults() { results.free() }

// The host never resizes a block, because its strings are UTF-8 already.
//
//go:wasmexport cabi_realloc
//go:nosplit
func realloc(_, _, align, size uint32) uint32 {
	mask := uintptr(align) - 1
	at := (current.next + mask) &^ mask
	if at+uintptr(size) >= current.end {
		current.grow(uintptr(size))
		at = current.start
	}
	current.next = at + uintptr(size)
	return uint32(at)
}

// The host's adapter for WASI preview 1 takes its stack and state from here, while Go's runtime is
// still starting.
//
//go:wasmexport cabi_realloc_adapter
//go:nosplit
func reallocAdapter(_, _, _, size uint32) uint32 { return uint32(sbrk(uintptr(size))) }

// Linters do not know that go:wasmexport uses a function.
var _ = []any{realloc, reallocAdapter}
