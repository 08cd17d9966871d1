// A staged sink that appends records to a list in Valkey or Redis, exactly once.
package main

import (
	"strings"

	"weir"
	"weir/weirnet"

	"github.com/gomodule/redigo/redis"
)

// A script that fails does not roll back, so the note follows the move.
const settle = `
if ARGV[1] == 'commit' and redis.call('HEXISTS', KEYS[1], KEYS[2]) == 0 then
  while redis.call('LMOVE', KEYS[2], KEYS[3], 'LEFT', 'RIGHT') do end end
redis.call('HSETNX', KEYS[1], KEYS[2], ARGV[1])
return redis.call('UNLINK', KEYS[2])`

type Valkey struct {
	Server string `doc:"The server, as host:port."`
	List   string `doc:"The list that gets the records."`
	db     redis.Conn
}

func (v *Valkey) Open(weir.Setup) (weir.Profile, error) {
	conn, err := weirnet.Dial("tcp", v.Server)
	if err == nil {
		v.db = redis.NewConn(weirnet.Buffered(conn), 0, 0)
		_, err = v.do("PING")
	}
	return weir.Profile{Target: "valkey://" + v.Server + "/" + v.List}, err
}

func (v *Valkey) Stage(label string, batch *weir.Batch) ([]weir.Rejection, error) {
	arguments := append(make([]any, 0, 1+batch.Count), label)
	for _, value := range batch.Values() {
		arguments = append(arguments, value)
	}
	_, err := v.do("RPUSH", arguments...)
	return nil, err
}

func (v *Valkey) Staged(label string) (int, error) { return redis.Int(v.do("LLEN", label)) }

func (v *Valkey) Settle(label string, outcome weir.Outcome) error {
	_, err := v.do("EVAL", settle, 3, "weir:labels", label, v.List, string(outcome))
	return err
}

func (v *Valkey) Outcome(label string) (weir.Outcome, error) {
	reply, err := v.do("HGET", "weir:labels", label)
	note, _ := reply.([]byte)
	return weir.Outcome(note), err
}

// do gives the server's own errors a kind. Those of the network have one already.
func (v *Valkey) do(command string, arguments ...any) (any, error) {
	reply, err := v.db.Do(command, arguments...)
	if answer, ok := err.(redis.Error); ok {
		code, _, _ := strings.Cut(string(answer), " ")
		if code == "LOADING" || code == "BUSY" || code == "OOM" {
			return nil, weir.Errorf(weir.Unavailable, "%w", err).WithCode(code)
		}
		return nil, weir.Errorf(weir.Refused, "%w", err).WithCode(code)
	}
	return reply, err
}

var plugin = weir.Staged[Valkey](weir.About{
	Name:    "valkey-go",
	Summary: "Appends each record to a Valkey list.",
	Needs:   []weir.Need{weir.NeedTCP("It connects to the server.")},
})

func init() { weir.Export(plugin) }
func main() {}
