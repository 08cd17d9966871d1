package main

import (
	"testing"

	"weir"
	"weir/weirtest"
)

func TestARepeatAddsNothingAndANewKeyAddsTheRecordsAgain(t *testing.T) {
	sink, directory := open(t)
	for _, key := range []string{"one", "one", "two"} {
		if err := sink.SendPart(key, weirtest.Batch("a", "b")); err != nil {
			t.Fatal(err)
		}
	}
	wantFiles(t, directory, map[string]string{"one.jsonl": "a\nb\n", "two.jsonl": "a\nb\n"})
}

func TestAValueThatIsNoLineRefusesTheWholePart(t *testing.T) {
	sink, directory := open(t)
	weirtest.WantError(t, sink.SendPart("one", weirtest.Batch("a", "b\nc")), weir.BadData)
	weirtest.WantError(t, sink.SendPart("two", weirtest.Records(weirtest.Record{})), weir.BadData)
	wantFiles(t, directory, nil)
}
