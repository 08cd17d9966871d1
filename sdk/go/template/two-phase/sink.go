// A two-phase commit: a transaction is the hidden file .LABEL.pending, and its commit renames that
// file to LABEL.jsonl.
package main

import (
	"errors"
	"io/fs"
	"os"

	"weir"
)

var plugin = weir.Bare[Sink](weir.About{
	Name:    "my-sink",
	Summary: "Writes each transaction to a file, exactly once.",
	Needs:   []weir.Need{weir.NeedFolder("It writes the records to files.")},
}, weir.ExactlyOnce, "file-name/1")

func init() { weir.Export(plugin) }

// The host never runs main.
func main() {}

// Sink gets its config and Open from Folder.
type Sink struct {
	Folder
	file  *os.File // The file of the open transaction.
	lines []byte
}

func pending(label string) string { return "." + label + ".pending" }
func visible(label string) string { return label + ".jsonl" }

// Begin creates the transaction's file.
func (s *Sink) Begin(transaction weir.Transaction) error {
	if err := s.mustNotBeCommitted(transaction.Label); err != nil {
		return err
	}
	file, err := os.OpenFile(s.path(pending(transaction.Label)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return weir.Errorf(weir.Conflict, "the label %s is already in use", transaction.Label)
	}
	s.file = file
	return err
}

// Invoke writes a batch, and rejects the records that the target can never take.
func (s *Sink) Invoke(_ string, batch *weir.Batch) ([]weir.Rejection, error) {
	var rejections []weir.Rejection
	s.lines = s.lines[:0]
	for i, value := range batch.Values() {
		if reason := WhyNoLine(value); reason != "" {
			rejections = append(rejections, weir.Rejection{Index: i, Reason: reason})
		} else {
			s.lines = append(append(s.lines, value...), '\n')
		}
	}
	_, err := s.file.Write(s.lines)
	return rejections, err
}

// Precommit makes the records durable. Afterwards, a commit must be able to succeed, even after a crash.
func (s *Sink) Precommit(label string) (weir.Prepared, error) {
	err := errors.Join(s.file.Sync(), s.file.Close(), s.sync())
	return weir.Prepared{Handle: []byte(pending(label))}, err
}

// Commit makes the records visible. Weir may repeat it, in any process, and in two processes at once.
func (s *Sink) Commit(transaction weir.Transaction, handle []byte) (weir.Verdict, error) {
	label := transaction.Label
	if string(handle) != pending(label) {
		return weir.Unknown, weir.Errorf(weir.Broken, "the handle does not belong to the transaction %s", label)
	}
	err := os.Rename(s.path(pending(label)), s.path(visible(label)))
	if err == nil {
		return weir.Committed, s.sync()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return weir.Unknown, err
	}
	// Only the visible file proves a commit. Someone may have removed the pending file.
	if _, err := os.Stat(s.path(visible(label))); err != nil {
		return weir.Unknown, unlessMissing(err)
	}
	return weir.AlreadyCommitted, s.sync()
}

// Abort discards the records. Weir may repeat it, and may call it for a transaction that never began.
func (s *Sink) Abort(transaction weir.Transaction) error {
	if err := unlessMissing(os.Remove(s.path(pending(transaction.Label)))); err != nil {
		return err
	}
	if err := s.mustNotBeCommitted(transaction.Label); err != nil {
		return err
	}
	return s.sync()
}

func (s *Sink) mustNotBeCommitted(label string) error {
	if _, err := os.Stat(s.path(visible(label))); err != nil {
		return unlessMissing(err)
	}
	return weir.Errorf(weir.Conflict, "the transaction %s is committed", label)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
