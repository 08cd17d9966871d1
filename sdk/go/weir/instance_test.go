package weir_test

import (
	"reflect"
	"testing"

	"weir"
	"weir/weirtest"
)

func same[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

// scripted does as its config says.
type scripted struct {
	Target     string `default:"somewhere"`
	Reject     []int  `json:",omitzero"`
	FlushFails bool   `default:"false"`
}

func (s *scripted) Open(weir.Setup) (weir.Profile, error) { return weir.Profile{Target: s.Target}, nil }

func (s *scripted) Put(batch *weir.Batch) ([]weir.Rejection, error) { return s.Write(batch) }

func (s *scripted) Write(*weir.Batch) (rejections []weir.Rejection, err error) {
	for _, index := range s.Reject {
		rejections = append(rejections, weir.Rejection{Index: index})
	}
	return rejections, nil
}

func (s *scripted) Flush() error {
	if s.FlushFails {
		return down()
	}
	return nil
}

var (
	simplePlugin = weir.Simple[scripted](weir.About{Name: "simple"})
	keyedPlugin  = weir.Keyed[scripted](weir.About{Name: "keyed"})
)

func TestSimpleAndKeyedSinksCountRecordsAndHaveNothingToCommit(t *testing.T) {
	for plugin, guarantee := range map[*weir.Plugin]weir.Guarantee{simplePlugin: weir.AtLeastOnce, keyedPlugin: weir.Idempotent} {
		same(t, plugin.Describe().Guarantee, guarantee)
		same(t, plugin.Describe().HandleFormats, []string{"empty/1"})
		sink := weirtest.Open(t, plugin, map[string]any{"reject": []int{1}})
		sink.Deliver("earlier", weirtest.Batch("a", "b"), weirtest.Batch())
		same(t, sink.Begin(tx), nil)
		rejections, err := sink.Invoke("t", weirtest.Batch("a", "b", "c"))
		same(t, []any{rejections, err}, []any{[]weir.Rejection{{Index: 1}}, nil})
		prepared, err := sink.Precommit("t")
		same(t, []any{prepared, err}, []any{weir.Prepared{Records: new(2)}, nil})
		verdict, err := sink.Commit(tx, nil)
		same(t, []any{verdict, err}, []any{weir.AlreadyCommitted, nil})
	}
}

func TestACheckpointNeedsTheFlush(t *testing.T) {
	sink := weirtest.Open(t, simplePlugin, map[string]any{"flush_fails": true})
	same(t, sink.Begin(tx), nil)
	_, err := sink.Precommit("t")
	weirtest.WantError(t, err, weir.Unavailable)
}

func TestARejectionOutsideTheBatchOrTwiceIsABug(t *testing.T) {
	for _, indexes := range [][]int{{-1}, {2}, {1, 0, 1}} {
		sink := weirtest.Open(t, simplePlugin, map[string]any{"reject": indexes})
		same(t, sink.Begin(tx), nil)
		_, err := sink.Invoke("t", weirtest.Batch("a", "b"))
		weirtest.WantError(t, err, weir.Broken)
	}
}

func TestOpenNeedsAValidConfigAndATarget(t *testing.T) {
	_, _, err := simplePlugin.Open(weirtest.Setup(t, map[string]any{"typo": 1}))
	weirtest.WantError(t, err, weir.Refused)
	_, _, err = simplePlugin.Open(weirtest.Setup(t, map[string]any{"target": ""}))
	weirtest.WantError(t, err, weir.Broken)
}

func TestCallsOutOfOrderAreRefused(t *testing.T) {
	sink := weirtest.Open(t, simplePlugin, nil)
	_, err := sink.Precommit("")
	weirtest.WantError(t, err, weir.Broken)
	same(t, sink.Begin(tx), nil)
	weirtest.WantError(t, sink.Begin(weir.Transaction{Label: "u"}), weir.Broken)
	_, err = sink.Invoke("u", weirtest.Batch("a"))
	weirtest.WantError(t, err, weir.Broken)
	same(t, sink.Abort(tx), nil)
	_, err = sink.Precommit("t")
	weirtest.WantError(t, err, weir.Broken)

	setup := weirtest.Setup(t, nil)
	setup.Role = weir.Probe
	probe := weirtest.OpenWith(t, simplePlugin, setup)
	_, err = probe.Commit(tx, nil)
	for _, err := range []error{err, probe.Begin(tx), probe.Abort(tx)} {
		weirtest.WantError(t, err, weir.Broken)
	}
}

func TestAFailedInvokeCannotBePrecommitted(t *testing.T) {
	sink := openStore(t, weir.Profile{})
	same(t, sink.Begin(tx), nil)
	target.before["stage"] = down
	_, err := sink.Invoke("t", weirtest.Batch("a"))
	weirtest.WantError(t, err, weir.Unavailable)
	_, repeated := sink.Precommit("t")
	same(t, repeated, err)
}

// forgetful has the bare contract, and commits only its own handle.
type forgetful struct {
	weir.Sink `json:"-"`
}

func (*forgetful) Open(weir.Setup) (weir.Profile, error) { return weir.Profile{Target: "bare"}, nil }

func (*forgetful) Commit(transaction weir.Transaction, handle []byte) (weir.Verdict, error) {
	if transaction.Epoch == 7 && string(handle) == "own" {
		return weir.Committed, nil
	}
	return weir.Unknown, nil
}

func TestTheBareContractReachesTheSinkUnchanged(t *testing.T) {
	plugin := weir.Bare[forgetful](weir.About{Name: "bare"}, weir.ExactlyOnce, "own/2", "own/1")
	same(t, plugin.Describe().HandleFormats, []string{"own/2", "own/1"})
	verdict, err := weirtest.Open(t, plugin, nil).Commit(weir.Transaction{Label: "t", Epoch: 7}, []byte("own"))
	same(t, []any{verdict, err}, []any{weir.Committed, nil})
}
