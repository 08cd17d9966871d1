// A staged sink that appends records to a list in Valkey or Redis, exactly once.
package main

import (
	"weir"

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
	db     client
}

func (v *Valkey) Open(weir.Setup) (weir.Profile, error) {
	return weir.Profile{Target: "valkey://" + v.Server + "/" + v.List, Gaps: true}, v.db.connect(v.Server)
}

func (v *Valkey) Stage(label string, batch *weir.Batch) ([]weir.Rejection, error) {
	return nil, v.db.push(label, batch)
}

func (v *Valkey) Staged(label string) (int, error) { return redis.Int(v.db.do("LLEN", label)) }

func (v *Valkey) Settle(label string, outcome weir.Outcome) error {
	_, err := v.db.do("EVAL", settle, 3, "weir:labels", label, v.List, string(outcome))
	return err
}

func (v *Valkey) Outcome(label string) (weir.Outcome, error) {
	reply, err := v.db.do("HGET", "weir:labels", label)
	note, _ := reply.([]byte)
	return weir.Outcome(note), err
}

var plugin = weir.Staged[Valkey](weir.About{
	Name:    "valkey-go",
	Summary: "Appends each record to a Valkey list.",
	Needs:   []weir.Need{weir.NeedTCP("It connects to the server.")},
})

func init() { weir.Export(plugin) }
func main() {}
