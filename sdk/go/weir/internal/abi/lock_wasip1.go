package abi

import "sync"

var lock sync.Mutex

// Lock takes the lock that guards all imports and their results.
func Lock() { lock.Lock() }

// Unlock also frees the results of imports.
func Unlock() {
	FreeResults()
	lock.Unlock()
}
