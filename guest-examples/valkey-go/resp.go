package main

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"weir"
	"weir/weirnet"

	"github.com/gomodule/redigo/redis"
)

// A value's length and two line ends take at most this much.
const maxFramingBytes = 16

// client is a redigo connection whose errors have a kind.
type client struct {
	conn   net.Conn
	redigo redis.Conn
	buffer []byte
}

func (c *client) connect(server string) (err error) {
	if c.conn, err = weirnet.Dial("tcp", server); err == nil {
		c.redigo = redis.NewConn(c.conn, 0, 0)
		_, err = c.do("PING")
	}
	return err
}

func (c *client) do(command string, arguments ...any) (any, error) {
	reply, err := c.redigo.Do(command, arguments...)
	return reply, classify(err)
}

// push encodes its own RPUSH, because Do would allocate for each record.
func (c *client) push(list string, batch *weir.Batch) error {
	out := fmt.Appendf(c.buffer[:0], "*%d\r\n$5\r\nRPUSH\r\n$%d\r\n%s\r\n", 2+batch.Count, len(list), list)
	out = slices.Grow(out, len(batch.Raw.Values.Bytes)+batch.Count*maxFramingBytes)
	for i := range batch.Count {
		value := batch.Value(i)
		out = append(strconv.AppendInt(append(out, '$'), int64(len(value)), 10), '\r', '\n')
		out = append(append(out, value...), '\r', '\n')
	}
	c.buffer = out
	if _, err := c.conn.Write(out); err != nil {
		return err
	}
	_, err := c.redigo.Receive()
	return classify(err)
}

// classify gives the server's own errors a kind. Those of the network have one already.
func classify(err error) error {
	answer, ok := err.(redis.Error)
	if !ok {
		return err
	}
	code, _, _ := strings.Cut(string(answer), " ")
	if code == "LOADING" || code == "BUSY" || code == "OOM" {
		return weir.Errorf(weir.Unavailable, "%w", err).WithCode(code)
	}
	return weir.Errorf(weir.Refused, "%w", err).WithCode(code)
}
