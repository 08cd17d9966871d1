package crash

import (
	"fmt"
	"runtime"
	"testing"
)

func TestThePlaceIsTheLineThatFailedAndNotTheRuntime(t *testing.T) {
	var want string
	defer func() {
		if cause := recover(); cause == nil || Place() != want {
			t.Errorf("got %v at %s, want a panic at %s", cause, Place(), want)
		}
	}()
	var items []int
	_, file, line, _ := runtime.Caller(0)
	want = fmt.Sprintf("%s:%d", file, line+2)
	t.Log(items[line])
}
