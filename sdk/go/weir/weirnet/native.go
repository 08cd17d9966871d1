//go:build !wasip1

package weirnet

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"weir"
)

func dial(ctx context.Context, network, host string, port uint16) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, joinAddress(host, port))
}

func startTLS(ctx context.Context, plain net.Conn, serverName string) (net.Conn, error) {
	encrypted := tls.Client(plain, &tls.Config{ServerName: serverName})
	err := encrypted.HandshakeContext(ctx)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return nil, weir.Errorf(weir.Refused, "%w", err)
	}
	return encrypted, err
}
