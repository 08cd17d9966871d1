package weirhttp

import (
	"cmp"
	"net"
	"net/url"

	"weir"
)

// An errorCode is a case of wasi:http's error-code. The host logs the details.
type errorCode uint8

const requestDenied errorCode = 15

var reasons = [...]struct {
	kind  weir.Kind
	words string
}{
	{weir.Unavailable, "the name server timed out"},
	{weir.Unavailable, "cannot look up the server's name"},
	{weir.Unavailable, "server not found"},
	{weir.Unavailable, "server unavailable"},
	{weir.Refused, "the server's address is prohibited"},
	{weir.Unavailable, "no route to the server"},
	{weir.Unavailable, "connection refused"},
	{weir.Unavailable, "the connection broke"},
	{weir.Unavailable, "connecting timed out"},
	{weir.Unavailable, "reading timed out"},
	{weir.Unavailable, "writing timed out"},
	{weir.Unavailable, "too many requests are under way; close the body of each response"},
	{weir.Unavailable, "the TLS handshake failed"},
	{weir.Refused, "the server's certificate was not accepted; name a private authority in `grant.ca_file`"},
	{weir.Refused, "the server refused the TLS handshake"},
	{weir.Refused, "the request is not granted"},
	{weir.Refused, "the request needs a length"},
	{weir.Refused, "the request's body has a wrong size"},
	{weir.Refused, "the method is not allowed"},
	{weir.Refused, "the URL is not valid"},
	{weir.Refused, "the URL is too long"},
	{weir.Refused, "the request's headers are too large"},
	{weir.Refused, "a header of the request is too large"},
	{weir.Refused, "the request's trailers are too large"},
	{weir.Refused, "a trailer of the request is too large"},
	{weir.Unavailable, "the response is incomplete"},
	{weir.Unavailable, "the response's headers are too large"},
	{weir.Unavailable, "a header of the response is too large"},
	{weir.Unavailable, "the response's body has a wrong size"},
	{weir.Unavailable, "the response's trailers are too large"},
	{weir.Unavailable, "a trailer of the response is too large"},
	{weir.Unavailable, "the response has an unknown transfer coding"},
	{weir.Unavailable, "the response has an unknown content coding"},
	{weir.Unavailable, "the response timed out"},
	{weir.Unavailable, "the upgrade failed"},
	{weir.Unavailable, "the server does not speak HTTP properly"},
	{weir.Unavailable, "the request runs in a loop"},
	{weir.Refused, "the host's HTTP client is misconfigured"},
	{weir.Unavailable, "the host's HTTP client failed"},
}

func explain(server *url.URL, code errorCode) error {
	if code != requestDenied {
		return weir.Errorf(reasons[code].kind, "%s", reasons[code].words)
	}
	port := cmp.Or(server.Port(), map[string]string{"http": "80", "https": "443"}[server.Scheme])
	address := net.JoinHostPort(server.Hostname(), port)
	return weir.Errorf(weir.Refused, "%s is not granted; add `grant: { http: [%q] }` to the sink", address, address)
}
