// Package crash finds the author's lines behind a panic.
package crash

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"
)

// Trace returns the innermost call of package main as "FILE:LINE", or else the innermost one of the
// stack. The stack has a line for each call outside of Go's runtime and package weir. Call Trace in
// the function that recovers.
func Trace() (place, stack string) {
	var callers [64]uintptr
	// Skips Callers, Trace and the deferred function.
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	var innermost string
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if isHidden(frame.Function) {
			continue
		}
		at := fmt.Sprintf("%s:%d", frame.File, frame.Line)
		stack += at + " in " + frame.Function + "\n"
		innermost = cmp.Or(innermost, at)
		if strings.HasPrefix(frame.Function, "main.") {
			place = cmp.Or(place, at)
		}
	}
	return cmp.Or(place, innermost, "an unknown place"), stack
}

func isHidden(function string) bool {
	for _, prefix := range []string{"runtime.", "internal/", "weir.", "weir:"} {
		if strings.HasPrefix(function, prefix) {
			return true
		}
	}
	return false
}
