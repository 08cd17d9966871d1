package main

import (
	"testing"

	"weir/weirtest"
)

func TestAReplayReplacesItsRecords(t *testing.T) {
	sink, directory := open(t)
	batch := weirtest.Batch("a", "b")
	sink.Deliver("first", batch)

	replay := weirtest.Batch("b")
	replay.First = 1
	sink.Deliver("second", replay)
	wantFiles(t, directory, map[string]string{batch.Hash(0) + ".jsonl": "a\n", batch.Hash(1) + ".jsonl": "b\n"})
}

func TestSplitsDoNotShareFiles(t *testing.T) {
	sink, directory := open(t)
	one, other := weirtest.Batch("a"), weirtest.Batch("b")
	other.Split = "other"
	sink.Deliver("first", one, other)
	wantFiles(t, directory, map[string]string{one.Hash(0) + ".jsonl": "a\n", other.Hash(0) + ".jsonl": "b\n"})
}

func TestValuesThatAreNoLinesAreRejected(t *testing.T) {
	sink, _ := open(t)
	batch := weirtest.Records(weirtest.Record{}, weirtest.Record{Value: []byte("a")}, weirtest.Record{Value: []byte("b\nc")})
	if got := sink.Deliver("first", batch); len(got) != 2 || got[0].Index != 0 || got[1].Index != 2 {
		t.Fatalf("got the rejections %v, want records 0 and 2", got)
	}
}
