package weirnet

import (
	"errors"

	"weir"
)

// A socketError is an error-code of wasi:sockets.
type socketError uint8

const (
	accessDenied     socketError = 1
	invalidArgument  socketError = 3
	timedOut         socketError = 5
	wouldBlock       socketError = 8
	nameUnresolvable socketError = 18
)

func (e socketError) Error() string {
	return [...]string{
		"unknown error", "access denied", "not supported", "invalid address", "out of memory", "timed out",
		"concurrency conflict", "not in progress", "would block", "invalid state",
		"too many connections are open", "address not bindable", "address in use", "server unreachable",
		"connection refused", "connection reset", "connection aborted", "datagram too large",
		"no such host", "temporary failure of the name server", "failure of the name server",
	}[e]
}

func (e socketError) Timeout() bool { return e == timedOut }

// dialError is a [net.Error] once it is inside a [net.OpError].
type dialError struct {
	failure *weir.Error
	timeout bool
}

func (e dialError) Error() string { return e.failure.Message }
func (e dialError) Unwrap() error { return e.failure }
func (e dialError) Timeout() bool { return e.timeout }

// explainDial gives the reason of a failed dial its kind.
func explainDial(address string, reason error) dialError {
	switch {
	case errors.Is(reason, accessDenied):
		return dialError{failure: weir.Errorf(weir.Refused,
			"%s is not granted; add `grant: { tcp: [%q] }` to the sink", address, address)}
	case errors.Is(reason, invalidArgument):
		return dialError{failure: weir.Errorf(weir.Refused, "%s: %w", address, reason)}
	}
	late, ok := reason.(interface{ Timeout() bool })
	return dialError{weir.Errorf(weir.Unavailable, "%s: %w", address, reason), ok && late.Timeout()}
}
