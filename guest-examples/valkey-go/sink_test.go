package main

import (
	"net"
	"slices"
	"strings"
	"testing"

	"weir"
	"weir/weirtest"

	"github.com/gomodule/redigo/redis"
)

// serve answers one client's commands with these replies, and hangs up. commands waits for that.
func serve(t *testing.T, replies ...string) (config map[string]any, commands func() []string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	done := make(chan []string, 1)
	go func() {
		var received []string
		defer func() { done <- received }()
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		// A command has the form of a reply.
		reader := redis.NewConn(conn, 0, 0)
		for _, reply := range replies {
			words, _ := redis.Strings(reader.Receive())
			received = append(received, strings.Join(words, ","))
			conn.Write([]byte(reply + "\r\n"))
		}
	}()
	return map[string]any{"server": listener.Addr().String(), "list": "orders"}, func() []string { return <-done }
}

func TestATransactionIsStagedUnderItsLabelAndMovedByTheScript(t *testing.T) {
	config, commands := serve(t, "+PONG", "$-1", ":0", ":2", ":2", "$-1", ":2", ":0", "$6\r\ncommit")
	batch := weirtest.Records(weirtest.Record{Value: []byte("a")}, weirtest.Record{})
	weirtest.Open(t, plugin, config).Deliver("t", batch)
	note, count := "HGET,weir:labels,t", "LLEN,t"
	want := []string{"PING", note, count, "RPUSH,t,a,", count, note, count, "EVAL," + settle + ",3,weir:labels,t,orders,commit", note}
	if got := commands(); !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestFailuresSayWhoMustAct(t *testing.T) {
	for kind, replies := range map[weir.Kind][][]string{
		weir.Refused:     {{"-NOAUTH log in"}},
		weir.Unavailable: {{"-LOADING wait"}, {}},
	} {
		for _, replies := range replies {
			config, _ := serve(t, replies...)
			_, _, err := plugin.Open(weirtest.Setup(t, config))
			weirtest.WantError(t, err, kind)
		}
	}
}
