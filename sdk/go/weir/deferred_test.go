package weir_test

import (
	"testing"
	"time"

	"weir"
	"weir/weirtest"
)

// received is the last part of a noting sink.
var received *weir.Part

type noting struct {
	AllColumns bool `default:"false"`
}

func (n *noting) Open(weir.Setup) (weir.Profile, error) {
	received = nil
	all := n.AllColumns
	return weir.Profile{Target: "notes", OmitEnds: !all, Keys: all, Timestamps: all, Headers: all}, nil
}

func (*noting) Send(key string, part *weir.Part) error {
	if key == "down" {
		return down()
	}
	received = part
	return nil
}

var deferredPlugin = weir.Deferred[noting](weir.About{Name: "deferred"})

func runAt(split string, first uint64, batch *weir.Batch) *weir.Batch {
	batch.Split, batch.First = split, first
	return batch
}

func TestEachRecordOfAPartKeepsItsIDAndItsColumns(t *testing.T) {
	records := []weirtest.Record{
		{Value: []byte("a"), Headers: []weirtest.Header{{Name: "h", Value: []byte("1")}, {Name: "i"}}},
		{Key: []byte("k"), Timestamp: time.UnixMilli(2).UTC()},
		{Value: []byte{}, Key: []byte("l")},
		{Headers: []weirtest.Header{{Name: "j"}}},
		{Value: []byte("bc"), Key: []byte("m"), Headers: []weirtest.Header{{Name: "h", Value: []byte("2")}}},
	}
	setup := weirtest.Setup(t, map[string]any{"all_columns": true})
	setup.Role, setup.Format, setup.Columns = weir.Committer, weir.CSV, []string{"id"}
	same(t, weirtest.OpenWith(t, deferredPlugin, setup).SendPart("k",
		runAt("x", 7, weirtest.Records(records[:2]...)),
		runAt("x", 20, weirtest.Records(records[2])),
		runAt("y", 0, weirtest.Records(records[3:]...)),
	), nil)
	same(t, received.Input, weir.Input{Format: weir.CSV, Columns: []string{"id"}})
	same(t, received.Count, len(records))
	for i, id := range []string{"x:7", "x:8", "x:20", "y:0", "y:1"} {
		same(t, received.ID(i), id)
		same(t, recordOf(&received.Batch, i), records[i])
	}
}

func TestLineFeedsStayOnlyIfEveryRunHasThem(t *testing.T) {
	sink := weirtest.Open(t, deferredPlugin, nil)
	lines := []*weir.Batch{weirtest.Batch("a"), weirtest.Records(weirtest.Record{}, weirtest.Record{Value: []byte("c")})}
	want := [][]byte{[]byte("a"), nil, []byte("c")}
	same(t, sink.SendPart("k", lines...), nil)
	same(t, []any{received.LineFeeds, string(received.Raw.Values.Bytes), valuesOf(&received.Batch)}, []any{true, "a\n\nc\n", want})
	same(t, sink.SendPart("k", append(lines, weirtest.Batch("d\ne"))...), nil)
	same(t, []any{received.LineFeeds, valuesOf(&received.Batch)}, []any{false, append(want, []byte("d\ne"))})
}

func TestAnEmptyPartIsNotSentAndAnErrorReachesTheHost(t *testing.T) {
	sink := weirtest.Open(t, deferredPlugin, nil)
	same(t, []error{sink.SendPart("down"), sink.SendPart("down", weirtest.Batch())}, []error{nil, nil})
	weirtest.WantError(t, sink.SendPart("down", weirtest.Batch("a")), weir.Unavailable)
}

func TestOnlyADeferredSinkSendsAndNotInAProbe(t *testing.T) {
	setup := weirtest.Setup(t, nil)
	setup.Role = weir.Probe
	weirtest.WantError(t, weirtest.OpenWith(t, deferredPlugin, setup).SendPart("k", weirtest.Batch("a")), weir.Broken)
	weirtest.WantError(t, weirtest.Open(t, keyedPlugin, nil).SendPart("k", weirtest.Batch("a")), weir.Broken)
	weirtest.WantError(t, weirtest.Open(t, deferredPlugin, nil).Begin(tx), weir.Broken)
}

func TestAPartSaysSinceWhenItMayBeStored(t *testing.T) {
	sink, batch := weirtest.Open(t, deferredPlugin, nil), weirtest.Batch("a")
	same(t, sink.SendAgain("k", weir.Input{}, time.Minute, batch), nil)
	ago, mayBeStored := received.SentBefore()
	same(t, ago, time.Minute)
	same(t, mayBeStored, true)
	same(t, sink.SendPart("k", batch), nil)
	_, mayBeStored = received.SentBefore()
	same(t, mayBeStored, false)
}
