package weir_test

import (
	"slices"
	"testing"
	"time"

	"weir"
	"weir/weirtest"
)

// A store is a target in memory.
type store struct {
	hidden  map[string][]string
	notes   map[string]weir.Outcome
	visible []string
	settles int
	profile weir.Profile
	// before holds a function that runs once, at the next call of that name.
	before map[string]func() error
	// forgetful makes Settle leave no note.
	forgetful bool
}

var target *store

func (s *store) hook(call string) error {
	if hook := s.before[call]; hook != nil {
		delete(s.before, call)
		return hook()
	}
	return nil
}

type storeSink struct{}

func (storeSink) Open(weir.Setup) (weir.Profile, error) { return target.profile, nil }

func (storeSink) Stage(label string, batch *weir.Batch) (rejections []weir.Rejection, err error) {
	for i, value := range batch.Values() {
		if string(value) == "bad" {
			rejections = append(rejections, weir.Rejection{Index: i, Reason: "bad"})
		} else {
			target.hidden[label] = append(target.hidden[label], string(value))
		}
	}
	return rejections, target.hook("stage")
}

func (storeSink) Staged(label string) (int, error) {
	err := target.hook("staged")
	return len(target.hidden[label]), err
}

func (storeSink) Settle(label string, outcome weir.Outcome) error {
	target.settles++
	if err := target.hook("settle"); err != nil || target.forgetful {
		return err
	}
	if target.notes[label] == weir.Unsettled {
		if outcome == weir.Commit {
			target.visible = append(target.visible, target.hidden[label]...)
		}
		target.notes[label] = outcome
	}
	delete(target.hidden, label)
	return target.hook("answer")
}

func (storeSink) Outcome(label string) (weir.Outcome, error) {
	return target.notes[label], target.hook("outcome")
}

var (
	stagedPlugin = weir.Staged[storeSink](weir.About{Name: "store"})
	tx           = weir.Transaction{Label: "t"}
)

func down() error { return weir.Errorf(weir.Unavailable, "down") }

func openStore(t *testing.T, profile weir.Profile) *weirtest.Sink {
	profile.Target = "store"
	target = &store{
		hidden: map[string][]string{}, notes: map[string]weir.Outcome{}, before: map[string]func() error{}, profile: profile,
	}
	return weirtest.Open(t, stagedPlugin, nil)
}

// prepared returns a sink whose target hides the records a and b.
func prepared(t *testing.T, profile weir.Profile) (sink *weirtest.Sink, handle []byte) {
	sink = openStore(t, profile)
	handle, _ = sink.Prepare("t", weirtest.Batch("a", "bad"), weirtest.Batch(), weirtest.Batch("b"))
	return sink, handle
}

func wantCommit(t *testing.T, sink *weirtest.Sink, handle []byte, want weir.Verdict, visible ...string) {
	t.Helper()
	if got, err := sink.Commit(tx, handle); got != want || err != nil {
		t.Fatalf("got %s and the error %v, want %s", got, err, want)
	}
	if !slices.Equal(target.visible, visible) || len(target.hidden) > 0 {
		t.Fatalf("%q is visible and %q hidden, want only %q visible", target.visible, target.hidden, visible)
	}
}

func TestTheHandleHasTheFormOfAllLanguages(t *testing.T) {
	_, handle := prepared(t, weir.Profile{})
	same(t, string(handle), `{"label":"t","count":2}`)
	same(t, stagedPlugin.Describe().HandleFormats, []string{"staged/1"})
	same(t, stagedPlugin.Describe().Guarantee, weir.ExactlyOnce)
}

func TestSettleTimeIsASecondUnlessTheAuthorSaysOtherwise(t *testing.T) {
	for given, want := range map[time.Duration]time.Duration{0: time.Second, time.Minute: time.Minute, -1: 0} {
		same(t, openStore(t, weir.Profile{Settle: given}).Profile.Settle, want)
	}
}

func TestBeginOfAKnownLabelIsAConflict(t *testing.T) {
	for _, note := range []weir.Outcome{weir.Commit, weir.Abort} {
		sink := openStore(t, weir.Profile{})
		target.notes["t"] = note
		weirtest.WantError(t, sink.Begin(tx), weir.Conflict)
	}
	sink, _ := prepared(t, weir.Profile{})
	weirtest.WantError(t, sink.Begin(tx), weir.Conflict)
}

func TestEachTransactionCountsFromZero(t *testing.T) {
	sink, _ := prepared(t, weir.Profile{})
	handle, _ := sink.Prepare("u", weirtest.Batch("c"))
	same(t, string(handle), `{"label":"u","count":1}`)
}

func TestPrecommitNeedsExactlyTheTakenRecords(t *testing.T) {
	for _, hidden := range [][]string{nil, {"a", "a"}} {
		sink := openStore(t, weir.Profile{})
		same(t, sink.Begin(tx), nil)
		_, err := sink.Invoke("t", weirtest.Batch("a"))
		same(t, err, nil)
		target.hidden["t"] = hidden
		_, err = sink.Precommit("t")
		weirtest.WantError(t, err, weir.Unavailable)
	}
}

func TestARepeatedCommitShowsNothingMoreAndRemovesLateWrites(t *testing.T) {
	sink, handle := prepared(t, weir.Profile{})
	wantCommit(t, sink, handle, weir.Committed, "a", "b")
	target.hidden["t"] = []string{"late", "late"}
	wantCommit(t, sink, handle, weir.AlreadyCommitted, "a", "b")
}

func TestAnotherHandleIsRefusedAndChangesNothing(t *testing.T) {
	sink, _ := prepared(t, weir.Profile{})
	for _, handle := range []string{
		``, `2`, `{"label":"u","count":2}`, `{"label":"t", "count":2}`, `{"count":2,"label":"t"}`, `{"label":"t","count":02}`,
		`{"label":"t","count":+2}`, `{"label":"t","count":-2}`, `{"label":"t","count":2.0}`, `{"label":"t","count":2`,
		`{"label":"t","count":2}` + "\n", `{"label":"t","count":4294967298}`,
	} {
		_, err := sink.Commit(tx, []byte(handle))
		weirtest.WantError(t, err, weir.Refused)
	}
	same(t, target.settles, 0)
}

func TestAnotherCountLosesTheTransactionForGood(t *testing.T) {
	for _, hidden := range [][]string{nil, {"a"}, {"a", "b", "b"}} {
		sink, handle := prepared(t, weir.Profile{})
		target.hidden["t"] = hidden
		wantCommit(t, sink, handle, weir.Lost)
		target.hidden["t"] = []string{"a", "b"}
		wantCommit(t, sink, handle, weir.Lost)
	}
}

func TestTheRecordsShowOnceAfterACommitThatFailedAtAnyStep(t *testing.T) {
	for call, want := range map[string]weir.Verdict{
		"outcome": weir.Committed, "staged": weir.Committed, "settle": weir.Committed, "answer": weir.AlreadyCommitted,
	} {
		sink, handle := prepared(t, weir.Profile{})
		target.before[call] = down
		_, err := sink.Commit(tx, handle)
		weirtest.WantError(t, err, weir.Unavailable)
		wantCommit(t, sink, handle, want, "a", "b")
	}
}

func TestACommitterThatLosesARaceSucceeds(t *testing.T) {
	for _, kept := range []time.Duration{0, time.Hour} {
		sink, handle := prepared(t, weir.Profile{LabelsKept: kept})
		target.before["staged"] = func() error { return storeSink{}.Settle("t", weir.Commit) }
		wantCommit(t, sink, handle, weir.AlreadyCommitted, "a", "b")
	}
}

func TestACommitThatAnAbortOvertakesIsLost(t *testing.T) {
	sink, handle := prepared(t, weir.Profile{})
	target.before["settle"] = func() error { return storeSink{}.Settle("t", weir.Abort) }
	wantCommit(t, sink, handle, weir.Lost)
}

func TestAMissingOrStrangeNoteIsTheSinksBug(t *testing.T) {
	sink, handle := prepared(t, weir.Profile{})
	target.forgetful = true
	_, err := sink.Commit(tx, handle)
	weirtest.WantError(t, err, weir.Broken)
	target.notes["t"] = "done"
	_, err = sink.Commit(tx, handle)
	weirtest.WantError(t, err, weir.Broken)
}

func TestAnExpiredNoteIsUnknownAndSettlesNothing(t *testing.T) {
	sink, handle := prepared(t, weir.Profile{LabelsKept: time.Hour})
	clear(target.hidden)
	wantCommit(t, sink, handle, weir.Unknown)
	same(t, target.settles, 0)

	target.hidden["t"] = []string{"a"}
	wantCommit(t, sink, handle, weir.Lost)
}

func TestATransactionWithoutRecordsCommitsWhereNotesExpire(t *testing.T) {
	sink := openStore(t, weir.Profile{LabelsKept: time.Hour})
	handle, _ := sink.Prepare("t", weirtest.Batch("bad"))
	wantCommit(t, sink, handle, weir.Committed)
}

func TestAbortIsFinalUnlessACommitCameFirst(t *testing.T) {
	sink, handle := prepared(t, weir.Profile{})
	same(t, sink.Abort(weir.Transaction{Label: "never-begun"}), nil)
	same(t, sink.Abort(tx), nil)
	same(t, sink.Abort(tx), nil)
	wantCommit(t, sink, handle, weir.Lost)

	sink, handle = prepared(t, weir.Profile{})
	wantCommit(t, sink, handle, weir.Committed, "a", "b")
	weirtest.WantError(t, sink.Abort(tx), weir.Conflict)
}
