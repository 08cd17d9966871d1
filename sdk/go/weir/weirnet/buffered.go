package weirnet

import (
	"errors"
	"net"
)

// bufferLimit is the size at which a buffered connection sends without a read.
const bufferLimit = 4 << 20

// Buffered holds writes back until the next Read or Close. Each write is a call of the host, and
// many client libraries write 4 KiB at a time. Use it only where one goroutine sends a request and
// then reads the answer.
func Buffered(conn net.Conn) net.Conn { return &buffered{Conn: conn} }

type buffered struct {
	net.Conn
	pending []byte
	// failure stays, because an unknown part of the earlier writes is lost.
	failure error
}

func (b *buffered) Write(data []byte) (int, error) {
	if b.failure != nil || len(b.pending)+len(data) > bufferLimit {
		if err := b.flush(); err != nil {
			return 0, err
		}
	}
	if len(data) > bufferLimit {
		return b.Conn.Write(data)
	}
	b.pending = append(b.pending, data...)
	return len(data), nil
}

func (b *buffered) Read(into []byte) (int, error) {
	if err := b.flush(); err != nil {
		return 0, err
	}
	return b.Conn.Read(into)
}

func (b *buffered) Close() error { return errors.Join(b.flush(), b.Conn.Close()) }

func (b *buffered) flush() error {
	if len(b.pending) > 0 {
		_, b.failure = b.Conn.Write(b.pending)
		b.pending = b.pending[:0]
	}
	return b.failure
}
