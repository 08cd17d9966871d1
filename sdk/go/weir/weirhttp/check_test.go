package weirhttp_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir"
	"weir/weirhttp"
)

func check(status int, header http.Header, body string) *weir.Error {
	return weir.AsError(weirhttp.Check(&http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}))
}

func TestTheStatusGivesKindAndCode(t *testing.T) {
	for kind, statuses := range map[weir.Kind][]int{weir.Unavailable: {408, 409, 425, 429, 500, 503}, weir.Refused: {304, 400, 401, 404}} {
		for _, status := range statuses {
			if got := check(status, nil, ""); got == nil || got.Kind != kind || got.Code != strconv.Itoa(status) {
				t.Errorf("%d: got %#v, want %s", status, got, kind)
			}
		}
	}
	if got := check(204, nil, ""); got != nil {
		t.Errorf("204: got %v", got)
	}
}

func TestTheMessageQuotesTheBeginningOfTheBodyOnOneLine(t *testing.T) {
	got := check(400, nil, "no\nfield "+strings.Repeat("x", 1000)).Message
	if want := "the server answered 400 Bad Request: no field " + strings.Repeat("x", 503); got != want {
		t.Fatalf("got %s", got)
	}
}

func TestRetryAfterIsSecondsOrADate(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7": 7 * time.Second, "-7": 0, "soon": 0, "": 0,
		"Mon, 05 Jan 2026 10:01:00 GMT": time.Minute, "Mon, 05 Jan 2026 09:00:00 GMT": 0,
	} {
		header := http.Header{"Retry-After": {text}, "Date": {"Mon, 05 Jan 2026 10:00:00 GMT"}}
		if got := check(429, header, "").RetryAfter; got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
