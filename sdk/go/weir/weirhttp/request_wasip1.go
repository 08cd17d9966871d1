package weirhttp

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"weir"
	"weir/internal/wasi"
)

// methods are the cases of the variant `method`. The next case is `other`.
var methods = []string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"}

// forbidden is the header-error for headers such as Connection, which only the host may set.
const forbidden = 1

func hasBody(request *http.Request) bool { return request.Body != nil && request.Body != http.NoBody }

// send hands the request's head to the host.
func (x *exchange) send() error {
	if err := x.stop(); err != nil {
		return err
	}
	outgoing, err := lowerRequest(x.request)
	if err != nil {
		return err
	}
	if hasBody(x.request) {
		// Both fail only when they are repeated.
		requestBody(outgoing, wasi.Out)
		x.requestBody = wasi.Result[uint32](4)
		requestStream(x.requestBody, wasi.Out)
		x.output = wasi.NewOutput(wasi.Result[uint32](4))
	}
	if handle(outgoing, false, 0, wasi.Out); wasi.Failed() {
		return explain(x.request.URL, wasi.Result[errorCode](8))
	}
	x.future = wasi.Result[uint32](8)
	x.answered = subscribeFuture(x.future)
	return nil
}

func lowerRequest(request *http.Request) (uint32, error) {
	url := request.URL
	if request.Host != "" && request.Host != url.Host || len(request.Trailer) > 0 {
		return 0, weir.Errorf(weir.Broken, "a plugin's request can have no trailers, and no other Host than its URL")
	}
	fields, err := lowerHeader(headerOf(request))
	if err != nil {
		return 0, err
	}
	method := cmp.Or(request.Method, http.MethodGet)
	known := slices.Index(methods, method)
	if known < 0 {
		known = len(methods)
	}
	scheme := slices.Index([]string{"http", "https"}, url.Scheme)
	outgoing := newRequest(fields)
	if setMethod(outgoing, uint32(known), method) || setScheme(outgoing, true, uint32(scheme), "") ||
		setAuthority(outgoing, true, url.Host) || setPath(outgoing, true, url.RequestURI()) {
		dropRequest(outgoing)
		return 0, weir.Errorf(weir.Refused, "the request's method or URL is not valid")
	}
	return outgoing, nil
}

// headerOf adds the headers that net/http would add.
func headerOf(request *http.Request) http.Header {
	header := request.Header.Clone()
	header.Del("Content-Length")
	switch {
	case hasBody(request) && request.ContentLength > 0:
		header.Set("Content-Length", strconv.FormatInt(request.ContentLength, 10))
	case !hasBody(request) && slices.Contains([]string{"POST", "PUT", "PATCH"}, request.Method):
		header.Set("Content-Length", "0")
	}
	if _, set := header["User-Agent"]; !set {
		header.Set("User-Agent", "Go-http-client/1.1")
	} else if header.Get("User-Agent") == "" {
		header.Del("User-Agent")
	}
	return header
}

func lowerHeader(header http.Header) (uint32, error) {
	fields := newFields()
	for _, name := range slices.Sorted(maps.Keys(header)) {
		for _, value := range header[name] {
			appendField(fields, name, strings.Trim(value, " \t"), wasi.Out)
			if wasi.Failed() && wasi.Result[uint8](1) != forbidden {
				dropFields(fields)
				return 0, weir.Errorf(weir.Refused, "the header %s is not valid", name)
			}
		}
	}
	return fields, nil
}

// upload copies the request's body to the host.
func (x *exchange) upload() {
	sent := &uploadWriter{exchange: x}
	_, err := io.Copy(sent, x.request.Body)
	x.request.Body.Close()
	if err == nil && sent.count < x.request.ContentLength {
		err = errLength
	}
	wasi.Lock()
	defer wasi.Unlock()
	switch {
	case x.ended != nil || errors.Is(err, errNotTaken):
		// The response, or the reason for its absence, says more.
	case err != nil:
		x.end(fmt.Errorf("reading the request's body: %w", err))
	default:
		x.output.Close()
		// This fails only for a wrong length.
		finishRequestBody(x.requestBody, false, 0, wasi.Out)
		x.requestBody = 0
	}
}

var (
	errLength   = weir.Errorf(weir.Broken, "its length differs from ContentLength")
	errNotTaken = errors.New("the request has ended")
)

type uploadWriter struct {
	*exchange
	count int64
}

func (w *uploadWriter) Write(data []byte) (int, error) {
	w.count += int64(len(data))
	if length := w.request.ContentLength; length > 0 && w.count > length {
		return 0, errLength
	}
	wasi.Lock()
	defer wasi.Unlock()
	written, err := w.output.Write(data, w.stop)
	if err != nil {
		return written, errNotTaken
	}
	return written, nil
}
