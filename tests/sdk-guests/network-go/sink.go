// A sink for the host's system tests. It sends a line for each record over TCP, TLS or HTTP.
package main

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"weir"
	"weir/weirhttp"
	"weir/weirnet"
	"weir/weirschema"
)

func init() {
	weir.Export(weir.Simple[Network](weir.About{Name: "network-go", Summary: "Sends each record's parts to a server."}))
}

func main() {}

type Network struct {
	Via     string `enum:"tcp,tls,http" doc:"The protocol."`
	Address string `doc:"The server as host:port, or the URL for http."`
}

func (n *Network) Open(weir.Setup) (weir.Profile, error) {
	zone, err := time.LoadLocation("Asia/Shanghai")
	if err != nil {
		return weir.Profile{}, err
	}
	weir.Warnf("opened; Shanghai has %s", time.Now().In(zone).Format("-0700"))
	if weirschema.Ask(false) {
		weirschema.Plan("planned")
	}
	return weir.Profile{Target: "network:" + n.Via, Keys: true, Timestamps: true, Headers: true}, nil
}

func (n *Network) Write(batch *weir.Batch) ([]weir.Rejection, error) {
	bit := map[bool]int{true: 1}
	for _, c := range weirschema.Columns(0) {
		weir.Warnf("column %s: %s %d%d%d%d", c.Name, c.Type, bit[c.Required], bit[c.Key], bit[c.HasDefault], bit[c.Metadata])
	}
	var lines []byte
	var rejections []weir.Rejection
	for i, value := range batch.Values() {
		switch string(value) {
		case "reject":
			rejections = append(rejections, weir.Rejection{Index: i, Reason: "asked to"})
		case "crash":
			panic("asked to crash")
		default:
			lines = appendLine(lines, batch, i)
		}
	}
	switch n.Via {
	case "tcp":
		return rejections, n.send(weirnet.Dial, lines)
	case "tls":
		return rejections, n.send(weirnet.DialTLS, lines)
	default:
		return rejections, n.post(lines)
	}
}

func (n *Network) send(dial func(network, address string) (net.Conn, error), lines []byte) error {
	conn, err := dial("tcp", n.Address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write(append(lines, '\n')); err != nil {
		return err
	}
	return expect("ok\n")(bufio.NewReader(conn).ReadBytes('\n'))
}

func (n *Network) post(lines []byte) error {
	response, err := http.Post(n.Address, "text/plain", bytes.NewReader(lines))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := weirhttp.Check(response); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return weir.Errorf(weir.Unavailable, "the server answered %s", response.Status)
	}
	return expect("ok")(io.ReadAll(response.Body))
}

// expect checks the result of a read.
func expect(want string) func([]byte, error) error {
	return func(got []byte, err error) error {
		if err == nil && string(got) != want {
			return weir.Errorf(weir.Unavailable, "the server answered %q", got)
		}
		return err
	}
}

func appendLine(line []byte, batch *weir.Batch, i int) []byte {
	line = append(batch.AppendID(line, i), '\t')
	line = append(appendOrDash(line, batch.Key(i)), '\t')
	if at, known := batch.Timestamp(i); known {
		line = append(strconv.AppendInt(line, at.UnixMilli(), 10), '\t')
	} else {
		line = append(line, "-\t"...)
	}
	separator := ""
	for name, value := range batch.Headers(i) {
		line = append(append(append(line, separator...), name...), '=')
		line, separator = appendOrDash(line, value), ","
	}
	return append(appendOrDash(append(line, '\t'), batch.Value(i)), '\n')
}

func appendOrDash(line, value []byte) []byte {
	if value == nil {
		return append(line, '-')
	}
	return append(line, value...)
}
