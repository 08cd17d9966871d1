package weir

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"time"
)

// A StagedSink writes to a target that can hide records, and show them in one atomic step. The
// target must persist its writes, and evict nothing. If its notes expire, say when in
// [Profile.LabelsKept].
type StagedSink interface {
	Opener
	// Stage adds a batch to the label's hidden records, and returns the records that the target can
	// never take. A batch is never empty.
	Stage(label string, batch *Batch) ([]Rejection, error)
	// Staged counts the label's hidden records, which must be durable by now.
	Staged(label string) (int, error)
	// Settle is one atomic step. Unless the label has a note, it shows the hidden records if the
	// outcome is [Commit], and notes the outcome. It always removes the hidden records.
	Settle(label string, outcome Outcome) error
	// Outcome returns the label's note, or [Unsettled].
	Outcome(label string) (Outcome, error)
}

// An Outcome is the target's note on how a transaction ended.
type Outcome string

// The outcomes. Sinks in all languages store these words.
const (
	Unsettled Outcome = ""
	Commit    Outcome = "commit"
	Abort     Outcome = "abort"
)

// Staged makes a plugin that delivers exactly once.
func Staged[T any, P interface {
	*T
	StagedSink
}](about About) *Plugin {
	return newPlugin(Description{About: about, Guarantee: ExactlyOnce, HandleFormats: []string{"staged/1"}},
		func(sink *T) Sink { return &staged{target: P(sink)} })
}

// staged is the contract for a StagedSink. The SDKs of all languages follow the same rules, so
// that their sinks can settle each other's transactions.
type staged struct {
	target      StagedSink
	notesExpire bool
	count       int
}

func (s *staged) Open(setup Setup) (Profile, error) {
	profile, err := s.target.Open(setup)
	profile.Settle = max(cmp.Or(profile.Settle, time.Second), 0)
	s.notesExpire = profile.LabelsKept > 0
	return profile, err
}

func (s *staged) Begin(transaction Transaction) error {
	label := transaction.Label
	note, err := s.note(label)
	if err != nil {
		return err
	}
	if note != Unsettled {
		return Errorf(Conflict, "the target already has the note %q for %s", note, label)
	}
	held, err := s.target.Staged(label)
	if err == nil && held > 0 {
		return Errorf(Conflict, "the target already holds records of %s", label)
	}
	s.count = 0
	return err
}

func (s *staged) Invoke(label string, batch *Batch) ([]Rejection, error) {
	if batch.Count == 0 {
		return nil, nil
	}
	rejections, err := s.target.Stage(label, batch)
	s.count += batch.Count - len(rejections)
	return rejections, err
}

func (s *staged) Precommit(label string) (Prepared, error) {
	held, err := s.target.Staged(label)
	if err != nil {
		return Prepared{}, err
	}
	if held != s.count {
		return Prepared{}, Errorf(Unavailable, "the target holds %d records of %s, but took %d", held, label, s.count)
	}
	return Prepared{Handle: stagedHandle(label, held), Records: &held}, nil
}

func (s *staged) Commit(transaction Transaction, handle []byte) (Verdict, error) {
	label := transaction.Label
	count, ok := countIn(handle, label)
	if !ok {
		return Unknown, Errorf(Refused, "the handle is not one that precommit returned for %s", label)
	}
	note, held, err := s.look(label, count)
	switch {
	case err != nil:
		return Unknown, err
	case note != Unsettled:
		// Removes what a late write has staged.
		return verdictOf(note, AlreadyCommitted), s.target.Settle(label, note)
	case held == count:
		return s.decide(label, Commit, Committed)
	case held == 0 && s.notesExpire:
		return Unknown, nil
	default:
		// Another committer may have been faster. Then its note stays.
		return s.decide(label, Abort, AlreadyCommitted)
	}
}

// look reads the label's note. Without a note, it also counts the hidden records.
func (s *staged) look(label string, count int) (note Outcome, held int, err error) {
	if note, err = s.note(label); err != nil || note != Unsettled {
		return note, 0, err
	}
	if held, err = s.target.Staged(label); err == nil && s.notesExpire && held == 0 && count != 0 {
		// Either the note has expired, or another committer settled between the two reads.
		note, err = s.note(label)
	}
	return note, held, err
}

// decide asks for an outcome, and judges by the note that the target has afterwards.
func (s *staged) decide(label string, wish Outcome, ifVisible Verdict) (Verdict, error) {
	note, err := s.settle(label, wish)
	if err == nil && note == Unsettled {
		err = Errorf(Broken, "Outcome finds no note for %s after Settle; Settle must write one", label)
	}
	return verdictOf(note, ifVisible), err
}

func (s *staged) Abort(transaction Transaction) error {
	note, err := s.settle(transaction.Label, Abort)
	if note == Commit {
		return Errorf(Conflict, "%s is committed", transaction.Label)
	}
	return err
}

func (s *staged) settle(label string, wish Outcome) (Outcome, error) {
	if err := s.target.Settle(label, wish); err != nil {
		return Unsettled, err
	}
	return s.note(label)
}

func (s *staged) note(label string) (Outcome, error) {
	note, err := s.target.Outcome(label)
	if err != nil {
		return Unsettled, err
	}
	if note != Unsettled && note != Commit && note != Abort {
		return Unsettled, Errorf(Broken, "Outcome of %s is none of weir.Commit, weir.Abort and weir.Unsettled", label)
	}
	return note, nil
}

func verdictOf(note Outcome, ifVisible Verdict) Verdict {
	if note == Commit {
		return ifVisible
	}
	return Lost
}

func stagedHandle(label string, count int) []byte {
	return fmt.Appendf(nil, `{"label":"%s","count":%d}`, label, count)
}

// countIn accepts only the exact bytes of stagedHandle.
func countIn(handle []byte, label string) (int, bool) {
	digits := bytes.TrimSuffix(handle[bytes.LastIndexByte(handle, ':')+1:], []byte("}"))
	count, err := strconv.ParseUint(string(digits), 10, 32)
	return int(count), err == nil && bytes.Equal(handle, stagedHandle(label, int(count)))
}
