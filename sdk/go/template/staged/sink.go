// A staged sink: it hides a transaction's records in .LABEL.staged, and shows them by a rename to
// LABEL.jsonl. That file is the note of a commit, and .LABEL.aborted is the note of an abort.
package main

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"

	"weir"
)

var plugin = weir.Staged[Sink](weir.About{
	Name:    "my-sink",
	Summary: "Writes each transaction to a file, exactly once.",
	Needs:   []weir.Need{weir.NeedFolder("It writes the records to files.")},
})

func init() { weir.Export(plugin) }

// The host never runs main.
func main() {}

// Sink gets its config and Open from Folder.
type Sink struct {
	Folder
	lines []byte
}

func (s *Sink) hiddenFile(label string) string { return s.path("." + label + ".staged") }

func (s *Sink) noteFile(label string, outcome weir.Outcome) string {
	if outcome == weir.Commit {
		return s.path(label + ".jsonl")
	}
	return s.path("." + label + ".aborted")
}

// Stage adds a batch to the hidden records, and rejects those that the target can never take.
func (s *Sink) Stage(label string, batch *weir.Batch) ([]weir.Rejection, error) {
	var rejections []weir.Rejection
	s.lines = s.lines[:0]
	for i, value := range batch.Values() {
		if reason := WhyNoLine(value); reason != "" {
			rejections = append(rejections, weir.Rejection{Index: i, Reason: reason})
		} else {
			s.lines = append(append(s.lines, value...), '\n')
		}
	}
	return rejections, appendDurably(s.hiddenFile(label), s.lines)
}

// Staged counts the hidden records, which must be durable by now.
func (s *Sink) Staged(label string) (int, error) {
	file, err := os.Open(s.hiddenFile(label))
	if err != nil {
		return 0, unlessMissing(err)
	}
	defer file.Close()
	count, block := 0, make([]byte, 64<<10)
	for {
		size, err := file.Read(block)
		count += bytes.Count(block[:size], []byte("\n"))
		if err == io.EOF {
			return count, s.sync()
		} else if err != nil {
			return 0, err
		}
	}
}

// Settle notes the outcome unless the label has a note, and removes the hidden records. A commit
// must show the records and write its note in one atomic step.
func (s *Sink) Settle(label string, outcome weir.Outcome) error {
	note, err := s.Outcome(label)
	if err == nil && note == weir.Unsettled {
		err = s.writeNote(label, outcome)
	}
	if err != nil {
		return err
	}
	return errors.Join(unlessMissing(os.Remove(s.hiddenFile(label))), s.sync())
}

func (s *Sink) writeNote(label string, outcome weir.Outcome) error {
	note := s.noteFile(label, outcome)
	if outcome == weir.Commit {
		if err := os.Rename(s.hiddenFile(label), note); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// Another committer may have renamed the file just now. An append keeps its records.
	return appendDurably(note, nil)
}

// Outcome returns the label's note.
func (s *Sink) Outcome(label string) (weir.Outcome, error) {
	for _, outcome := range []weir.Outcome{weir.Commit, weir.Abort} {
		if _, err := os.Stat(s.noteFile(label, outcome)); !errors.Is(err, fs.ErrNotExist) {
			return outcome, err
		}
	}
	return weir.Unsettled, nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
