package crash

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func TestThePlaceIsTheLineThatFailedAndNotTheRuntime(t *testing.T) {
	var want string
	defer func() {
		cause := recover()
		if place, stack := Trace(); cause == nil || place != want || !strings.HasPrefix(stack, want+" in ") {
			t.Errorf("got %v at %s, want a panic at %s; the stack is\n%s", cause, place, want, stack)
		}
	}()
	var items []int
	_, file, line, _ := runtime.Caller(0)
	want = fmt.Sprintf("%s:%d", file, line+2)
	t.Log(items[line])
}
