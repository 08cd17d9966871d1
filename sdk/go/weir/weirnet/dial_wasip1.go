package weirnet

import (
	"context"
	"net"
	"net/netip"
	"time"

	"weir"
	"weir/internal/abi"
	"weir/internal/wasi"
)

func dial(ctx context.Context, network, host string, port uint16) (net.Conn, error) {
	wasi.Lock()
	defer wasi.Unlock()
	freeClosed()
	ips, err := lookUp(ctx, network, host)
	for i, ip := range ips {
		// Each address gets a share of the time, so that a silent one does not hide the others.
		attempt, cancel := context.WithTimeout(ctx, timeLeft(ctx)/time.Duration(len(ips)-i))
		connected, failure := connect(attempt, netip.AddrPortFrom(ip, port))
		cancel()
		if failure == nil {
			return connected, nil
		}
		if err == nil || err == accessDenied {
			err = failure
		}
	}
	return nil, &net.OpError{Op: "connect", Err: explainDial(joinAddress(host, port), err)}
}

func connect(ctx context.Context, remote netip.AddrPort) (*conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	family, f := flatten(remote)
	if createSocket(family, wasi.Out); wasi.Failed() {
		return nil, wasi.Result[socketError](4)
	}
	c := &conn{socket: wasi.Result[uint32](4), remote: remote}
	startConnect(c.socket, hostNetwork(), family, f[0], f[1], f[2], f[3], f[4], f[5], f[6], f[7], f[8], f[9], f[10], wasi.Out)
	var err error
	if wasi.Failed() {
		err = wasi.Result[socketError](1)
	} else {
		err = c.awaitConnection(ctx)
	}
	if err != nil {
		c.free()
		return nil, err
	}
	c.local = localAddressOf(c.socket)
	return c, nil
}

func (c *conn) awaitConnection(ctx context.Context) error {
	connected := subscribeSocket(c.socket)
	defer connected.Drop()
	for {
		if finishConnect(c.socket, wasi.Out); !wasi.Failed() {
			c.takeStreams()
			return nil
		}
		if failure := wasi.Result[socketError](4); failure != wouldBlock {
			return failure
		}
		if err := wasi.Wait(&connected, ctx.Err); err != nil {
			return err
		}
	}
}

// startTLS stops all goroutines until the handshake has ended.
func startTLS(ctx context.Context, plain net.Conn, serverName string) (net.Conn, error) {
	c, ok := plain.(*conn)
	if !ok {
		return nil, weir.Errorf(weir.Broken, "StartTLS needs a connection from weirnet.Dial, not a %T", plain)
	}
	wasi.Lock()
	defer wasi.Unlock()
	if c.closed {
		return nil, net.ErrClosed
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	limitMs := uint32(max(timeLeft(ctx).Milliseconds(), 1))
	if handshake(c.socket, c.input.Release(), c.output.Release(), serverName, limitMs, wasi.Out); wasi.Failed() {
		kind := [...]weir.Kind{weir.Refused, weir.Unavailable}[wasi.Result[uint8](4)]
		return nil, weir.Errorf(kind, "%s", wasi.ResultString(8))
	}
	c.takeStreams()
	return c, nil
}

// timeLeft needs a context with a deadline.
func timeLeft(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return min(time.Until(deadline), abi.TimeLeft())
}
