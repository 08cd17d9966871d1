package wasi

import (
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"time"
	"unsafe"

	"weir/internal/abi"
)

//go:wasmimport wasi:io/poll@0.2.12 poll
func poll(pollables unsafe.Pointer, count uint32, out unsafe.Pointer)

//go:wasmimport wasi:io/poll@0.2.12 [resource-drop]pollable
func dropPollable(pollable uint32)

//go:wasmimport wasi:clocks/monotonic-clock@0.2.12 subscribe-duration
func subscribeDuration(nanoseconds uint64) Pollable

// longestPoll bounds how late Go's timers and all deadlines are: a poll stops the whole instance.
const longestPoll = 5 * time.Millisecond

// A Pollable is the handle of an event.
type Pollable uint32

// Drop also wakes the goroutines that wait for the event.
func (p *Pollable) Drop() { Drop(p, dropPollable) }

// Stop returns an error as soon as a wait should end.
type Stop func() error

type waiter struct {
	event *Pollable
	stop  Stop
	woken chan error
}

var (
	waiters []waiter
	polling bool
)

// Wait lets other goroutines run until the event happens or is dropped. It fails if stop does, or
// shortly before the host's limit for the call.
func Wait(event *Pollable, stop Stop) error {
	woken := make(chan error, 1)
	waiters = append(waiters, waiter{event, stop, woken})
	if !polling {
		polling = true
		go pollWhileNeeded()
	}
	Unlock()
	defer Lock()
	return <-woken
}

func pollWhileNeeded() {
	for needed := true; needed; {
		runtime.Gosched()
		Lock()
		waiters = slices.DeleteFunc(waiters, waiter.giveUp)
		if len(waiters) > 0 {
			pollOnce()
		}
		needed = len(waiters) > 0
		polling = needed
		Unlock()
	}
}

// giveUp wakes a waiter that need not wait any longer.
func (w waiter) giveUp() bool {
	err := w.stop()
	if err == nil && abi.TimeLeft() <= 0 {
		err = ErrCallLimit
	}
	if err == nil && *w.event != 0 {
		return false
	}
	w.woken <- err
	return true
}

// pollOnce wakes the waiters whose event has happened.
func pollOnce() {
	events := make([]Pollable, 0, len(waiters)+1)
	for _, w := range waiters {
		events = append(events, *w.event)
	}
	pause := longestPoll
	if othersCanRun() {
		pause = 0
	}
	timer := subscribeDuration(uint64(pause))
	defer timer.Drop()
	events = append(events, timer)
	poll(unsafe.Pointer(&events[0]), uint32(len(events)), Out)
	ready := Result[abi.List[uint32]](0).Slice()
	var waiting []waiter
	for i, w := range waiters {
		if slices.Contains(ready, uint32(i)) {
			w.woken <- nil
		} else {
			waiting = append(waiting, w)
		}
	}
	waiters = waiting
}

var runnable = []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}

func othersCanRun() bool {
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() > 0
}

// ErrCallLimit is a time-out, like [os.ErrDeadlineExceeded].
var ErrCallLimit error = callLimitError{}

type callLimitError struct{}

func (callLimitError) Error() string {
	return "timed out shortly before the sink's `limits.call` of " + abi.CallLimit.String()
}
func (callLimitError) Timeout() bool   { return true }
func (callLimitError) Temporary() bool { return false }
func (callLimitError) Unwrap() error   { return os.ErrDeadlineExceeded }
