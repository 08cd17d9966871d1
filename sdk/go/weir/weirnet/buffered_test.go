package weirnet

import (
	"io"
	"net"
	"slices"
	"testing"
)

// recorder notes the size of each write.
type recorder struct {
	net.Conn
	sizes   []int
	failure error
	closed  bool
}

func (r *recorder) Write(data []byte) (int, error) {
	r.sizes = append(r.sizes, len(data))
	return len(data), r.failure
}

func (r *recorder) Read([]byte) (int, error) { return 0, nil }

func (r *recorder) Close() error {
	r.closed = true
	return nil
}

func TestWritesLeaveTogetherAtAReadAtTheLimitOrAtTheEnd(t *testing.T) {
	inner := &recorder{}
	conn := Buffered(inner)
	// A size of 0 stands for a read.
	for _, size := range []int{1, 2, 0, 0, bufferLimit, 4, bufferLimit + 1, 5} {
		call := conn.Write
		if size == 0 {
			call = conn.Read
		}
		if count, err := call(make([]byte, size)); count != size || err != nil {
			t.Fatalf("got %d and the error %v, want %d", count, err, size)
		}
	}
	want := []int{3, bufferLimit, 4, bufferLimit + 1, 5}
	if err := conn.Close(); err != nil || !slices.Equal(inner.sizes, want) {
		t.Fatalf("got the writes %v and the error %v, want %v", inner.sizes, err, want)
	}
}

func TestAFailedWriteFailsAllLaterCalls(t *testing.T) {
	inner := &recorder{failure: io.ErrClosedPipe}
	conn := Buffered(inner)
	conn.Write([]byte("lost"))
	_, readErr := conn.Read(nil)
	inner.failure = nil
	_, writeErr := conn.Write([]byte("later"))
	if readErr == nil || writeErr == nil || conn.Close() == nil || !inner.closed || len(inner.sizes) != 1 {
		t.Fatalf("got %v from the read, %v from the write, and %+v", readErr, writeErr, inner)
	}
}
