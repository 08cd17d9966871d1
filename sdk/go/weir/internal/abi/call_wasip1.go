package abi

import (
	"runtime"
	"time"
	"unsafe"
)

var (
	// CallLimit is the time after which the host ends a call, or 0 before `open`.
	CallLimit time.Duration
	began     time.Time
	// lent keeps the last answer from the collector while the host reads it.
	lent []unsafe.Pointer
)

// Enter begins the call of an export.
func Enter() {
	current, began = &results, time.Now()
	clear(lent)
	lent = lent[:0]
	// Nothing runs between calls. A sink that never waits would starve the collector's goroutines.
	runtime.Gosched()
}

// Leave ends the call, and returns the address of its answer. The arguments are no longer valid.
func Leave(answer []uint32) uint32 {
	at := Lend(answer).At
	arguments.free()
	current = &arguments
	return at
}

// TimeLeft is how long the current call may still wait for the network. The last fifth of the
// limit is left for the sink to report the failure.
func TimeLeft() time.Duration {
	if CallLimit == 0 {
		return 0
	}
	return CallLimit - CallLimit/5 - time.Since(began)
}

// Lend returns a list that stays valid until the next call of an export.
func Lend[T any](items []T) List[T] {
	if len(items) == 0 {
		return List[T]{}
	}
	at := unsafe.Pointer(&items[0])
	lent = append(lent, at)
	return List[T]{At: uint32(uintptr(at)), Len: uint32(len(items))}
}
