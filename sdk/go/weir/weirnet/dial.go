// Package weirnet connects to the servers of a sink's `grant.tcp`. Use it instead of [net.Dial],
// which reaches nothing in a plugin. In a native test it uses the ordinary network.
//
// Connections have deadlines, and goroutines may share them. In a plugin, each wait also ends
// shortly before the host's limit for the call.
package weirnet

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"weir"
)

// dialLimit bounds a look-up with all attempts to connect, and also a handshake.
const dialLimit = 30 * time.Second

// Dial is like [net.Dial], for the networks "tcp", "tcp4" and "tcp6".
func Dial(network, address string) (net.Conn, error) {
	return DialContext(context.Background(), network, address)
}

// DialContext is like [net.Dialer.DialContext]. Most client libraries take such a function.
func DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if network != "tcp" && network != "tcp4" && network != "tcp6" {
		return nil, weir.Errorf(weir.Refused, "a plugin cannot use the network %q; use \"tcp\"", network)
	}
	host, port, err := splitAddress(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialLimit)
	defer cancel()
	return dial(ctx, network, host, port)
}

// A Dialer serves libraries that take an object in the place of a function.
type Dialer struct{}

// DialContext calls [DialContext].
func (Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return DialContext(ctx, network, address)
}

// LookupHost is like [net.Resolver.LookupHost], for libraries that resolve a name before they dial.
// It returns the name itself. [Dial] resolves it later, and can then name a missing grant.
func LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

// DialTLS is [Dial], followed by [StartTLS] with the address's host.
func DialTLS(network, address string) (net.Conn, error) {
	return DialTLSContext(context.Background(), network, address)
}

// DialTLSContext is [DialTLS] with a context.
func DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, err := splitAddress(address)
	if err != nil {
		return nil, err
	}
	plain, err := DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return StartTLS(ctx, plain, host)
}

// StartTLS encrypts a connection from [Dial], at its start or after plain messages. Use only the
// returned connection afterwards. A failure closes the connection.
//
// In a plugin, the host does the encryption, with the certificates of the sink's grant. A native
// test trusts the system's authorities.
func StartTLS(ctx context.Context, plain net.Conn, serverName string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialLimit)
	defer cancel()
	encrypted, err := startTLS(ctx, plain, serverName)
	if err != nil {
		plain.Close()
		return nil, &net.OpError{Op: "TLS handshake", Addr: plain.RemoteAddr(), Err: err}
	}
	return encrypted, nil
}

// splitAddress does not repeat a wrong address, which may be a URL with a password.
func splitAddress(address string) (host string, port uint16, err error) {
	host, digits, splitErr := net.SplitHostPort(address)
	number, portErr := strconv.ParseUint(digits, 10, 16)
	if splitErr != nil || portErr != nil || number == 0 || host == "" || strings.ContainsAny(host, "/@= ") {
		return "", 0, weir.Errorf(weir.Refused, "a server's address must be HOST:PORT, such as `db:6379` or `[::1]:6379`")
	}
	return host, uint16(number), nil
}

func joinAddress(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
