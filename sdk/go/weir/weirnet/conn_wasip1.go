package weirnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"weir/internal/wasi"
)

// A conn is a [net.Conn]. The lock of package wasi guards its fields.
type conn struct {
	socket        uint32
	input         wasi.Input
	output        wasi.Output
	local, remote netip.AddrPort

	readDeadline, writeDeadline time.Time
	closed                      bool
	// writing keeps the bytes of one Write together.
	writing sync.Mutex
}

// stalled holds closed connections whose last write still waits for the server. To drop their
// streams would stop the instance until then.
var stalled []*conn

func (c *conn) Read(into []byte) (int, error) {
	wasi.Lock()
	defer wasi.Unlock()
	count, err := c.input.Read(into, c.stopAt(&c.readDeadline))
	return count, c.wrap("read", err)
}

func (c *conn) Write(data []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	wasi.Lock()
	defer wasi.Unlock()
	stop := c.stopAt(&c.writeDeadline)
	count, err := c.output.Write(data, stop)
	if err == nil {
		err = c.output.Flush(stop)
	}
	return count, c.wrap("write", err)
}

func (c *conn) Close() error {
	return c.change("close", func() {
		c.closed = true
		stalled = append(stalled, c)
		freeClosed()
	})
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetDeadline(at time.Time) error {
	return c.change("set", func() { c.readDeadline, c.writeDeadline = at, at })
}

func (c *conn) SetReadDeadline(at time.Time) error {
	return c.change("set", func() { c.readDeadline = at })
}

func (c *conn) SetWriteDeadline(at time.Time) error {
	return c.change("set", func() { c.writeDeadline = at })
}

// change fails on a closed connection.
func (c *conn) change(operation string, apply func()) error {
	wasi.Lock()
	defer wasi.Unlock()
	if c.closed {
		return c.wrap(operation, net.ErrClosed)
	}
	apply()
	return nil
}

// stopAt takes a pointer, because a new deadline also applies to a wait that has begun.
func (c *conn) stopAt(deadline *time.Time) wasi.Stop {
	return func() error {
		switch {
		case c.closed:
			return net.ErrClosed
		case !deadline.IsZero() && time.Until(*deadline) <= 0:
			return os.ErrDeadlineExceeded
		}
		return nil
	}
}

func (c *conn) wrap(operation string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: operation, Net: "tcp", Addr: c.RemoteAddr(), Err: err}
}

// takeStreams reads the last result, which is that of a connect or a handshake.
func (c *conn) takeStreams() {
	c.input, c.output = wasi.NewInput(wasi.Result[uint32](4)), wasi.NewOutput(wasi.Result[uint32](8))
}

// free drops the streams first, because they belong to the socket.
func (c *conn) free() {
	c.input.Close()
	c.output.Close()
	wasi.Drop(&c.socket, dropSocket)
}

func freeClosed() {
	stalled = slices.DeleteFunc(stalled, func(c *conn) bool {
		if c.output.Stalled() {
			return false
		}
		c.free()
		return true
	})
}
