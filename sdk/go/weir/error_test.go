package weir_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"weir"
	"weir/weirtest"
)

func TestOrdinaryErrorsGetAKind(t *testing.T) {
	for kind, all := range map[weir.Kind][]error{
		weir.Unavailable: {
			&net.OpError{Op: "read", Err: errors.New("reset")}, &url.Error{Op: "Post", Err: io.EOF}, net.ErrClosed,
			io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, context.DeadlineExceeded, context.Canceled,
			&os.LinkError{Op: "rename", Err: syscall.ENOSPC},
		},
		weir.Refused: {
			&fs.PathError{Op: "open", Err: syscall.EACCES}, syscall.EROFS, &url.Error{Op: "Post", Err: errors.New("no scheme")},
		},
		weir.BadData: {&net.OpError{Op: "read", Err: weir.Errorf(weir.BadData, "%w", io.EOF)}},
		weir.Broken:  {errors.New("a bug")},
	} {
		for _, err := range all {
			weirtest.WantError(t, fmt.Errorf("wrapped: %w", err), kind)
		}
	}
	same(t, weir.AsError(nil), nil)
}

func TestAWrappedErrorKeepsItsCodeAndWait(t *testing.T) {
	plain := weir.Errorf(weir.Conflict, "taken: %w", io.EOF)
	got := weir.AsError(fmt.Errorf("begin: %w", plain.WithCode("23505").WithRetryAfter(time.Second)))
	same(t, []any{got.Kind, got.Message, got.Code, got.RetryAfter}, []any{weir.Conflict, "begin: taken: EOF", "23505", time.Second})
	same(t, errors.Is(got, io.EOF), true)
	same(t, plain.Code, "")
}

func TestAMessageShowsOnlyTheOriginOfAURL(t *testing.T) {
	for address, want := range map[string]string{
		"https://me:secret@hooks:8443/secret?key=secret": "Post https://hooks:8443: EOF",
		"hooks/secret": "Post the URL: EOF",
	} {
		same(t, weir.AsError(&url.Error{Op: "Post", URL: address, Err: io.EOF}).Message, want)
	}
}

func TestEachLineOfAWarningIsAWarning(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	same(t, err, nil)
	defer file.Close()
	stderr := os.Stderr
	os.Stderr = file
	weir.Logf("%s", "100%")
	weir.Warnf("one\ntwo\n")
	os.Stderr = stderr
	logged, _ := os.ReadFile(file.Name())
	same(t, string(logged), "100%\nwarning: one\nwarning: two\n")
}

func TestACauseSurvivesContextButNotASecondError(t *testing.T) {
	first := weir.Errorf(weir.BadData, "refused").WithCause(weir.CauseStoredNothing)
	wrapped := fmt.Errorf("sending: %w", weir.Errorf(weir.Refused, "table t: %w", first))
	same(t, weir.AsError(wrapped).Cause, weir.CauseStoredNothing)
	same(t, weir.AsError(errors.Join(first, io.EOF)).Cause, weir.NoCause)
}
