package wasi

import (
	"io"
	"io/fs"
	"strings"
	"unsafe"

	"weir"
	"weir/internal/abi"
)

//go:wasmimport wasi:io/streams@0.2.12 [method]input-stream.read
func read(stream uint32, most uint64, out unsafe.Pointer)

//go:wasmimport wasi:io/streams@0.2.12 [method]input-stream.subscribe
func subscribeInput(stream uint32) Pollable

//go:wasmimport wasi:io/streams@0.2.12 [resource-drop]input-stream
func dropInput(stream uint32)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.check-write
func checkWrite(stream uint32, out unsafe.Pointer)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.write
func write(stream uint32, bytes unsafe.Pointer, length uint32, out unsafe.Pointer)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.flush
func flush(stream uint32, out unsafe.Pointer)

//go:wasmimport wasi:io/streams@0.2.12 [method]output-stream.subscribe
func subscribeOutput(stream uint32) Pollable

//go:wasmimport wasi:io/streams@0.2.12 [resource-drop]output-stream
func dropOutput(stream uint32)

//go:wasmimport wasi:io/error@0.2.12 [method]error.to-debug-string
func describeError(failure uint32, out unsafe.Pointer)

//go:wasmimport wasi:io/error@0.2.12 [resource-drop]error
func dropError(failure uint32)

// stream is the part that Input and Output share. Its zero value is closed.
type stream struct {
	handle uint32
	ready  Pollable
}

// Release closes the stream without dropping it, and returns its handle for an import that takes it.
func (s *stream) Release() (handle uint32) {
	s.ready.Drop()
	handle, s.handle = s.handle, 0
	return handle
}

func (s *stream) usable(stop Stop) error {
	if err := stop(); err != nil || s.handle != 0 {
		return err
	}
	return fs.ErrClosed
}

// Input is a stream to read from.
type Input struct{ stream }

// NewInput owns the handle.
func NewInput(handle uint32) Input { return Input{stream{handle, subscribeInput(handle)}} }

// Read is like that of [io.Reader].
func (in *Input) Read(into []byte, stop Stop) (int, error) {
	for {
		if err := in.usable(stop); err != nil || len(into) == 0 {
			return 0, err
		}
		if read(in.handle, uint64(min(len(into), abi.MaxRead)), Out); Failed() {
			return 0, streamError(4, io.EOF)
		}
		if count := copy(into, Result[abi.List[byte]](4).Slice()); count > 0 {
			return count, nil
		}
		if err := Wait(&in.ready, stop); err != nil {
			return 0, err
		}
	}
}

// Close may be repeated.
func (in *Input) Close() { Drop(new(in.Release()), dropInput) }

// Output is a stream to write to.
type Output struct{ stream }

// NewOutput owns the handle.
func NewOutput(handle uint32) Output { return Output{stream{handle, subscribeOutput(handle)}} }

var errPeerClosed = weir.Errorf(weir.Unavailable, "the server has closed the connection")

// Write is like that of [io.Writer].
func (out *Output) Write(data []byte, stop Stop) (written int, err error) {
	for written < len(data) {
		room, err := out.waitForRoom(stop)
		if err != nil {
			return written, err
		}
		// The short piece goes first. WASI cannot turn off Nagle's algorithm, which would hold it
		// back for 40 ms at a request's end.
		size := (len(data)-written-1)%room + 1
		if write(out.handle, unsafe.Pointer(&data[written]), uint32(size), Out); Failed() {
			return written, streamError(4, errPeerClosed)
		}
		written += size
	}
	return written, nil
}

// Flush waits until the host has passed on all written bytes.
func (out *Output) Flush(stop Stop) error {
	if err := out.usable(stop); err != nil {
		return err
	}
	if flush(out.handle, Out); Failed() {
		return streamError(4, errPeerClosed)
	}
	_, err := out.waitForRoom(stop)
	return err
}

// Stalled says whether written bytes wait for the server. Close would then wait too.
func (out *Output) Stalled() bool {
	if out.handle == 0 {
		return false
	}
	room, err := out.room()
	return room == 0 && err == nil
}

// Close may be repeated.
func (out *Output) Close() { Drop(new(out.Release()), dropOutput) }

func (out *Output) waitForRoom(stop Stop) (int, error) {
	for {
		if err := out.usable(stop); err != nil {
			return 0, err
		}
		if room, err := out.room(); room > 0 || err != nil {
			return room, err
		}
		if err := Wait(&out.ready, stop); err != nil {
			return 0, err
		}
	}
}

func (out *Output) room() (int, error) {
	if checkWrite(out.handle, Out); Failed() {
		return 0, streamError(8, errPeerClosed)
	}
	return int(min(Result[uint64](8), 1<<20)), nil
}

// streamError reads a stream-error from the last result.
func streamError(offset int, ifClosed error) error {
	if closed := Result[bool](offset); closed {
		return ifClosed
	}
	failure := Result[uint32](offset + 4)
	defer dropError(failure)
	describeError(failure, Out)
	reason, _, _ := strings.Cut(ResultString(0), "\n")
	// In TLS 1.3, a server refuses the client's certificate only after the handshake.
	if strings.Contains(reason, "fatal alert") {
		return weir.Errorf(weir.Refused, "%s", reason)
	}
	return weir.Errorf(weir.Unavailable, "%s", reason)
}
