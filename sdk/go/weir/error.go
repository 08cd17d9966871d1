package weir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A Kind says who must act on an error.
type Kind uint8

// The kinds, in the contract's order.
const (
	Unavailable Kind = iota // The target fails for now. The host retries.
	Refused                 // The operator must change the config, a grant or the target.
	BadData                 // Some records are invalid, and the target does not say which.
	Conflict                // A new label is taken, or an aborted one is committed.
	Broken                  // The plugin has a bug.
)

func (k Kind) String() string {
	return [...]string{"unavailable", "refused", "bad-data", "conflict", "broken"}[k]
}

// A Cause is what a sink knows beyond the kind of an error. The contract says what the host does then.
type Cause uint8

// The causes, in the contract's order.
const (
	NoCause            Cause = iota
	CauseLockConflict        // A deadlock, or a long wait for a lock.
	CauseEpochTooLarge       // The transaction has met a limit.
	CauseNewColumns          // The table must change first.
	CauseAnswerLost          // The request of this Send may have arrived.
	CauseStoredNothing       // This Send has surely stored no record.
	CausePartlyStored        // A repeat of this Send would double records.
	CauseUnknown             // The target may hold the part, and may have forgotten its key.
	CauseDataLost            // Records that the target has confirmed are gone.
)

// An Error is a failure as the host gets it. A sink may return any error; see [AsError].
type Error struct {
	Kind Kind
	// Message is for people. Keep credentials out of it.
	Message string
	// Code is the target's own, such as a SQLSTATE or an HTTP status.
	Code string
	// RetryAfter is the wait that the target asks for; 0 leaves it to the host.
	RetryAfter time.Duration
	// Cause survives wrapping with %w.
	Cause   Cause
	wrapped error
}

// Errorf is like [fmt.Errorf], with a kind.
func Errorf(kind Kind, format string, arguments ...any) *Error {
	wrapped := fmt.Errorf(format, arguments...)
	return &Error{Kind: kind, Message: wrapped.Error(), Cause: causeOf(wrapped), wrapped: wrapped}
}

// causeOf stops at joined errors: that one request has stored nothing says nothing of the others.
func causeOf(err error) Cause {
	for ; err != nil; err = errors.Unwrap(err) {
		if own, ok := err.(*Error); ok {
			return own.Cause
		}
	}
	return NoCause
}

// WithCause returns a copy with a cause.
func (e *Error) WithCause(cause Cause) *Error {
	changed := *e
	changed.Cause = cause
	return &changed
}

// WithCode returns a copy with the target's own code.
func (e *Error) WithCode(code string) *Error {
	changed := *e
	changed.Code = code
	return &changed
}

// WithRetryAfter returns a copy that asks the host to wait before its retry.
func (e *Error) WithRetryAfter(wait time.Duration) *Error {
	changed := *e
	changed.RetryAfter = wait
	return &changed
}

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.wrapped }

// AsError returns what the host gets for err, or nil for nil. An [Error] in the chain of err gives
// the kind. Otherwise a missing permission or a wrong URL is [Refused], another failure of the
// network or the file system is [Unavailable], and all the rest is [Broken].
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	failure := Error{Kind: kindOf(err), Message: withoutURL(err), Cause: causeOf(err), wrapped: err}
	if own, ok := errors.AsType[*Error](err); ok {
		failure.Kind, failure.Code, failure.RetryAfter = own.Kind, own.Code, own.RetryAfter
	} else if runtime.GOOS == "wasip1" {
		failure.explainSandbox()
	}
	return &failure
}

// explainSandbox knows the words of packages net and crypto/x509. Naming their types would link
// them into every sink.
func (e *Error) explainSandbox() {
	says := func(words string) bool { return strings.Contains(e.Message, words) }
	switch {
	case says("dial tcp"):
		e.Kind = Broken
		e.Message += "; Go's own dialer reaches nothing in a plugin: use weirnet.Dial, or for HTTP import weir/weirhttp"
	case says("lookup ") && (says(":53: ") || says("no such host")):
		e.Kind = Broken
		e.Message += "; Go's own resolver reaches nothing in a plugin: use weirnet.LookupHost, in pgx as LookupFunc"
	case says("x509: certificate signed by unknown authority"), says("x509: failed to load system roots"):
		e.Kind = Refused
		e.Message += "; Go's own TLS trusts only `grant.ca_file`, and only if the sink imports weir/weirtls"
	case says("x509: "):
		e.Kind = Refused
	}
}

// systemError is a net.Error or a syscall.Errno. Naming the first would link package net into
// every sink.
type systemError interface {
	error
	Timeout() bool
}

func kindOf(err error) Kind {
	otherwise := Broken
	if request, ok := errors.AsType[*url.Error](err); ok {
		// Unless the network has failed, the URL or a header is wrong.
		err, otherwise = request.Err, Refused
	}
	is := func(target error) bool { return errors.Is(err, target) }
	_, isSystem := errors.AsType[systemError](err)
	switch {
	case is(fs.ErrPermission), is(syscall.EROFS):
		return Refused
	case isSystem, is(io.EOF), is(io.ErrUnexpectedEOF), is(context.Canceled):
		return Unavailable
	default:
		return otherwise
	}
}

// withoutURL leaves only the origin of the URL that net/http puts into its errors. A login, a path
// or a query may hold a secret.
func withoutURL(err error) string {
	request, ok := errors.AsType[*url.Error](err)
	if !ok {
		return err.Error()
	}
	origin := "the URL"
	if parsed, err := url.Parse(request.URL); err == nil && parsed.Host != "" {
		origin = parsed.Scheme + "://" + parsed.Host
	}
	return strings.ReplaceAll(err.Error(), strconv.Quote(request.URL), origin)
}
