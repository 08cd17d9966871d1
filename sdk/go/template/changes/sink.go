// A sink for changes: each row of a table has its own file, which is named by the hash of its key.
package main

import (
	"errors"
	"io/fs"
	"os"

	"weir"
)

var plugin = weir.Changes[Sink](weir.About{
	Name:    "my-sink",
	Summary: "Keeps a copy of a table, with a file for each row.",
	Needs:   []weir.Need{weir.NeedFolder("It writes the rows to files.")},
})

func init() { weir.Export(plugin) }

// The host never runs main.
func main() {}

// Sink gets its config from Folder. The SDK adds the key `deleted`.
type Sink struct{ Folder }

// Open asks for small batches, because each row waits for the disk.
func (s *Sink) Open(setup weir.Setup) (weir.Profile, error) {
	profile, err := s.Folder.Open(setup)
	profile.MaxBatchRecords = 1000
	return profile, err
}

// Upsert replaces each row durably. If your target refuses one, return a rejection with its index in changes.
func (s *Sink) Upsert(changes []weir.Change) ([]weir.Rejection, error) {
	for _, change := range changes {
		if err := s.Replace(change.KeyHash()+".jsonl", []byte(change.JSON+"\n")); err != nil {
			return nil, err
		}
	}
	return nil, s.sync()
}

// Delete removes each row durably. A missing row is no error.
func (s *Sink) Delete(changes []weir.Change) ([]weir.Rejection, error) {
	for _, change := range changes {
		if err := os.Remove(s.path(change.KeyHash() + ".jsonl")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return nil, s.sync()
}
