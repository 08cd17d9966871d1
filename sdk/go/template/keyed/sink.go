// A keyed sink: each record has its own file, HASH.jsonl, which a replay replaces.
package main

import "weir"

var plugin = weir.Keyed[Sink](weir.About{
	Name:    "my-sink",
	Summary: "Writes each record to a file that is named after its id.",
	Needs:   []weir.Need{weir.NeedFolder("It writes the records to files.")},
})

func init() { weir.Export(plugin) }

// The host never runs main.
func main() {}

// Sink gets its config from Folder.
type Sink struct{ Folder }

// Open asks for small batches, because each record waits for the disk.
func (s *Sink) Open(setup weir.Setup) (weir.Profile, error) {
	profile, err := s.Folder.Open(setup)
	profile.MaxBatchRecords = 1000
	return profile, err
}

// Put stores each record durably under its id, and rejects those that the target can never take.
func (s *Sink) Put(batch *weir.Batch) ([]weir.Rejection, error) {
	var rejections []weir.Rejection
	var line []byte
	for i, value := range batch.Values() {
		if reason := WhyNoLine(value); reason != "" {
			rejections = append(rejections, weir.Rejection{Index: i, Reason: reason})
			continue
		}
		line = append(append(line[:0], value...), '\n')
		if err := s.Replace(batch.Hash(i)+".jsonl", line); err != nil {
			return nil, err
		}
	}
	return rejections, s.sync()
}
