package main

import (
	"testing"

	"weir"
	"weir/weirtest"
)

var first = weir.Transaction{Label: "first"}

func wantCommit(t *testing.T, sink *weirtest.Sink, handle []byte, want weir.Verdict) {
	t.Helper()
	if got, err := sink.Commit(first, handle); got != want || err != nil {
		t.Fatalf("got %s and the error %v, want %s", got, err, want)
	}
}

func TestRecordsShowAtTheCommitAndOnlyOnce(t *testing.T) {
	sink, directory := open(t)
	handle, _ := sink.Prepare("first", weirtest.Batch("a", "b"), weirtest.Batch("c"))
	wantFiles(t, directory, map[string]string{".first.pending": "a\nb\nc\n"})

	wantCommit(t, sink, handle, weir.Committed)
	wantCommit(t, sink, handle, weir.AlreadyCommitted)
	weirtest.WantError(t, sink.Abort(first), weir.Conflict)
	wantFiles(t, directory, map[string]string{"first.jsonl": "a\nb\nc\n"})
}

func TestAnAbortedTransactionIsNotCalledCommitted(t *testing.T) {
	sink, directory := open(t)
	handle, _ := sink.Prepare("first", weirtest.Batch("a"))
	if err := sink.Abort(first); err != nil {
		t.Fatal(err)
	}
	wantCommit(t, sink, handle, weir.Unknown)
	wantFiles(t, directory, map[string]string{})
}

func TestValuesThatAreNoLinesAreRejected(t *testing.T) {
	sink, _ := open(t)
	batch := weirtest.Records(weirtest.Record{}, weirtest.Record{Value: []byte("a")}, weirtest.Record{Value: []byte("b\nc")})
	if got := sink.Deliver("first", batch); len(got) != 2 || got[0].Index != 0 || got[1].Index != 2 {
		t.Fatalf("got the rejections %v, want records 0 and 2", got)
	}
}
