package weirhttp

import (
	"context"
	"net/http"

	"weir/internal/wasi"
	"weir/weirnet"
)

// The default transport stays an *http.Transport, because many libraries assert that type.
func init() {
	standard := &http.Transport{DialContext: weirnet.DialContext, DialTLSContext: weirnet.DialTLSContext}
	standard.RegisterProtocol("http", transport{})
	standard.RegisterProtocol("https", transport{})
	http.DefaultTransport = standard
}

// transport sends requests through wasi:http.
type transport struct{}

func (transport) RoundTrip(request *http.Request) (*http.Response, error) {
	x := &exchange{request: request}
	wasi.Lock()
	err := x.send()
	wasi.Unlock()
	if err == nil && hasBody(request) {
		// A server may answer before it has read the body.
		go x.upload()
	} else if request.Body != nil {
		request.Body.Close()
	}
	wasi.Lock()
	defer wasi.Unlock()
	var response *http.Response
	if err == nil {
		response, err = x.receive()
	}
	if err != nil {
		x.end(err)
	}
	return response, err
}

// An exchange owns the host's resources for a request and its response. The lock of package wasi
// guards them.
type exchange struct {
	request *http.Request
	// ended is the error of all further reads and writes, or nil.
	ended error

	requestBody uint32
	output      wasi.Output
	future      uint32
	answered    wasi.Pollable

	response     uint32
	responseBody uint32
	input        wasi.Input
}

// stop ends a wait if the exchange has ended, or if the caller has given up.
func (x *exchange) stop() error {
	if x.ended != nil {
		return x.ended
	}
	return context.Cause(x.request.Context())
}

// end drops each resource before its parent. If the request's body is unfinished, the host breaks
// the connection off, so that the server cannot take a part for the whole.
func (x *exchange) end(reason error) {
	if x.ended == nil {
		x.ended = reason
	}
	x.input.Close()
	wasi.Drop(&x.responseBody, dropResponseBody)
	wasi.Drop(&x.response, dropResponse)
	x.answered.Drop()
	wasi.Drop(&x.future, dropFuture)
	x.output.Close()
	wasi.Drop(&x.requestBody, dropRequestBody)
}
