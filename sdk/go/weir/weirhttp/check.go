// Package weirhttp makes net/http work in a plugin. Import it, and [http.DefaultTransport] sends
// its requests through the host, to the servers of the sink's `grant.http`. The host keeps the
// connections and does the encryption. In a native test, net/http stays as it is.
//
// Contexts and [http.Client.Timeout] work. Each wait also ends shortly before the host's limit for
// the call. A clone of the default transport connects through package weirnet, and so needs
// `grant.tcp`.
package weirhttp

import (
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"weir"
)

// quoteBytes is how much of a failed response goes into the error.
const quoteBytes = 512

// Check returns nil for a status of 2xx. For another status it reads the beginning of the body, and
// returns an error with the status as its code, and the wait of Retry-After. The statuses 408, 409,
// 425, 429 and 5xx are [weir.Unavailable], and the others [weir.Refused]. The caller closes the body.
func Check(response *http.Response) error {
	status := response.StatusCode
	if status/100 == 2 {
		return nil
	}
	kind := weir.Refused
	if status >= 500 || status == http.StatusRequestTimeout || status == http.StatusConflict ||
		status == http.StatusTooEarly || status == http.StatusTooManyRequests {
		kind = weir.Unavailable
	}
	message := strings.TrimSpace("the server answered " + strconv.Itoa(status) + " " + http.StatusText(status))
	// The status is the error, so a body that breaks off only gives a shorter quote.
	quote, _ := io.ReadAll(io.LimitReader(response.Body, quoteBytes))
	if words := strings.Fields(string(quote)); len(words) > 0 {
		message += ": " + strings.Join(words, " ")
	}
	return &weir.Error{Kind: kind, Message: message, Code: strconv.Itoa(status), RetryAfter: retryAfter(response.Header)}
}

// retryAfter reads seconds or a date. A date counts from the server's own clock, if it is known.
func retryAfter(header http.Header) time.Duration {
	text := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		return time.Duration(min(seconds, math.MaxInt32)) * time.Second
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return max(at.Sub(now), 0)
}
