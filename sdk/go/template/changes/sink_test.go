package main

import (
	"testing"

	"weir"
	"weir/weirtest"
)

const (
	lamp   = `{"id":1,"item":"lamp","__deleted":false}`
	kettle = `{"id":1,"item":"kettle","__deleted":false}`
	gone   = `{"id":1,"__deleted":true}`
)

var fileOfRow1 = weir.Change{KeyText: "1"}.KeyHash() + ".jsonl"

func openTable(t *testing.T) (sink *weirtest.Sink, directory string) {
	weirtest.Types(t, "id: long key", "item: string")
	directory = t.TempDir()
	return weirtest.Open(t, plugin, map[string]any{"directory": directory, "deleted": "__deleted"}), directory
}

func TestAnUpdateReplacesItsRow(t *testing.T) {
	sink, directory := openTable(t)
	sink.Deliver("first", weirtest.Batch(lamp), weirtest.Batch(kettle))
	wantFiles(t, directory, map[string]string{fileOfRow1: `{"id":1,"item":"kettle"}` + "\n"})
}

func TestADeleteRemovesItsRowAndMayComeAgain(t *testing.T) {
	sink, directory := openTable(t)
	sink.Deliver("first", weirtest.Batch(lamp), weirtest.Batch(gone), weirtest.Batch(gone))
	wantFiles(t, directory, map[string]string{})
}

func TestARecordWithoutItsKeyIsRejected(t *testing.T) {
	sink, _ := openTable(t)
	if got := sink.Deliver("first", weirtest.Batch(lamp, `{"item":"lamp","__deleted":false}`)); len(got) != 1 || got[0].Index != 1 {
		t.Fatalf("got the rejections %v, want record 1", got)
	}
}

func TestWithoutDeletedEachRecordIsARow(t *testing.T) {
	weirtest.Types(t, "id: long key")
	sink, directory := open(t)
	sink.Deliver("first", weirtest.Batch(`{"id":1}`))
	wantFiles(t, directory, map[string]string{fileOfRow1: `{"id":1}` + "\n"})
}
