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
