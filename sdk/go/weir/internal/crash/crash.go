// Package crash finds the author's line behind a panic.
package crash

import (
	"fmt"
	"runtime"
	"strings"
)

// Place returns the innermost call of package main as "FILE:LINE". A sink outside of that package
// gets the innermost call that is not the runtime's. Call it in the function that recovers.
func Place() string {
	var callers [256]uintptr
	// Skips Callers, Place and the deferred function.
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	var found runtime.Frame
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasPrefix(frame.Function, "main.") {
			found = frame
			break
		}
		if found.File == "" && !isRuntime(frame.Function) {
			found = frame
		}
	}
	return fmt.Sprintf("%s:%d", found.File, found.Line)
}

func isRuntime(function string) bool {
	return strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "internal/")
}
