// Package weirtest drives a sink in a native test, as the host would.
//
//	sink := weirtest.Open(t, plugin, map[string]any{"directory": t.TempDir()})
//	rejections := sink.Deliver("label", weirtest.Batch("one", "two"))
package weirtest

import (
	"encoding/json"
	"testing"
	"time"

	"weir"
)

// A Sink is an open writer. Its own methods end the test at an error. Use those of the
// [weir.Instance] to test errors.
type Sink struct {
	*weir.Instance
	Profile weir.Profile
	input   weir.Input
	t       testing.TB
}

// Setup returns that of the only writer of JSON records. config is any value that encodes as a JSON
// object, or nil.
func Setup(t testing.TB, config any) weir.Setup {
	t.Helper()
	if config == nil {
		config = struct{}{}
	}
	text, err := json.Marshal(config)
	must(t, "config", err)
	return weir.Setup{
		Pipeline: "test", Sink: "test", Lanes: 1, Role: weir.Writer, Format: weir.JSON,
		Config: string(text), CallLimit: time.Minute,
	}
}

// Open opens a new instance with the [Setup] for that config.
func Open(t testing.TB, plugin *weir.Plugin, config any) *Sink {
	t.Helper()
	return OpenWith(t, plugin, Setup(t, config))
}

// OpenWith opens a new instance, for example with CSV columns.
func OpenWith(t testing.TB, plugin *weir.Plugin, setup weir.Setup) *Sink {
	t.Helper()
	instance, profile, err := plugin.Open(setup)
	must(t, "open", err)
	return &Sink{instance, profile, weir.Input{Format: setup.Format, Columns: setup.Columns}, t}
}

// Prepare begins a transaction, writes the batches and precommits. It returns the handle, and the
// rejections of all batches.
func (s *Sink) Prepare(label string, batches ...*weir.Batch) (handle []byte, rejections []weir.Rejection) {
	s.t.Helper()
	must(s.t, "begin", s.Begin(weir.Transaction{Label: label}))
	taken := 0
	for _, batch := range batches {
		rejected, err := s.Invoke(label, asAskedFor(*batch, s.Profile))
		must(s.t, "invoke", err)
		rejections = append(rejections, rejected...)
		taken += batch.Count - len(rejected)
	}
	prepared, err := s.Precommit(label)
	must(s.t, "precommit", err)
	if prepared.Records != nil && *prepared.Records != taken {
		s.t.Fatalf("precommit counts %d records, but the sink took %d", *prepared.Records, taken)
	}
	return prepared.Handle, rejections
}

// Deliver is [Sink.Prepare], followed by a commit that must succeed.
func (s *Sink) Deliver(label string, batches ...*weir.Batch) []weir.Rejection {
	s.t.Helper()
	handle, rejections := s.Prepare(label, batches...)
	verdict, err := s.Commit(weir.Transaction{Label: label}, handle)
	must(s.t, "commit", err)
	if verdict != weir.Committed && verdict != weir.AlreadyCommitted {
		s.t.Fatalf("commit: the verdict is %s", verdict)
	}
	return rejections
}

// SendPart gives a deferred sink one part, with the format and columns of the setup. Each batch is
// a run of the part. Unlike the other methods, it returns the sink's error.
func (s *Sink) SendPart(key string, batches ...*weir.Batch) error {
	runs := make([]*weir.Batch, len(batches))
	for i, batch := range batches {
		runs[i] = asAskedFor(*batch, s.Profile)
	}
	return s.Send(key, s.input, runs...)
}

// WantError fails the test unless the host would get err as an error of that kind.
func WantError(t testing.TB, err error, kind weir.Kind) {
	t.Helper()
	if failure := weir.AsError(err); failure == nil {
		t.Fatalf("got no error, want %s", kind)
	} else if failure.Kind != kind {
		t.Fatalf("got %s (%v), want %s", failure.Kind, failure, kind)
	}
}

func must(t testing.TB, call string, err error) {
	t.Helper()
	if failure := weir.AsError(err); failure != nil {
		t.Fatalf("%s: %s: %v", call, failure.Kind, failure)
	}
}
