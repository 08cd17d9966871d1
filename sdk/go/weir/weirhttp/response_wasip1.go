package weirhttp

import (
	"io"
	"net/http"
	"strconv"

	"weir/internal/abi"
	"weir/internal/wasi"
)

// receive waits for the response's head.
func (x *exchange) receive() (*http.Response, error) {
	for {
		if err := x.stop(); err != nil {
			return nil, err
		}
		// The result is an option<result<result<incoming-response, error-code>>>.
		if futureResponse(x.future, wasi.Out); wasi.Result[bool](0) {
			break
		}
		if err := wasi.Wait(&x.answered, x.stop); err != nil {
			return nil, err
		}
	}
	if failed := wasi.Result[bool](16); failed {
		return nil, explain(x.request.URL, wasi.Result[errorCode](24))
	}
	x.response = wasi.Result[uint32](24)
	response := x.liftHead()
	x.openBody()
	if response.ContentLength == 0 || x.request.Method == http.MethodHead ||
		response.StatusCode == http.StatusNoContent || response.StatusCode == http.StatusNotModified {
		x.drain()
	} else {
		response.Body = bodyReader{x}
	}
	return response, nil
}

func (x *exchange) liftHead() *http.Response {
	status := int(responseStatus(x.response))
	response := &http.Response{
		Status: strconv.Itoa(status) + " " + http.StatusText(status), StatusCode: status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, Body: http.NoBody, ContentLength: -1, Request: x.request,
	}
	fields := responseFields(x.response)
	defer dropFields(fields)
	fieldEntries(fields, wasi.Out)
	for _, entry := range wasi.Result[abi.List[[2]abi.List[byte]]](0).Slice() {
		response.Header.Add(abi.String(entry[0]), abi.String(entry[1]))
	}
	if length, err := strconv.ParseInt(response.Header.Get("Content-Length"), 10, 64); err == nil {
		response.ContentLength = length
	}
	return response
}

// openBody makes two calls that fail only when they are repeated.
func (x *exchange) openBody() {
	responseBody(x.response, wasi.Out)
	x.responseBody = wasi.Result[uint32](4)
	responseStream(x.responseBody, wasi.Out)
	x.input = wasi.NewInput(wasi.Result[uint32](4))
}

// drain ends an exchange whose response has no body, so that a caller cannot leak it. The host
// reuses the connection only if it has seen the body's end.
func (x *exchange) drain() {
	_, _ = x.input.Read(make([]byte, 1), x.stop)
	x.end(io.EOF)
}

type bodyReader struct{ *exchange }

func (b bodyReader) Read(into []byte) (int, error) {
	wasi.Lock()
	defer wasi.Unlock()
	count, err := b.input.Read(into, b.stop)
	if err != nil {
		b.end(err)
		return count, b.ended
	}
	return count, nil
}

func (b bodyReader) Close() error {
	wasi.Lock()
	defer wasi.Unlock()
	b.end(http.ErrBodyReadAfterClose)
	return nil
}
