package weir_test

import (
	"math"
	"testing"
	"time"

	"weir"
	"weir/weirtest"
)

func valuesOf(batch *weir.Batch) (values [][]byte) {
	for _, value := range batch.Values() {
		values = append(values, value)
	}
	return values
}

func recordOf(batch *weir.Batch, i int) weirtest.Record {
	timestamp, _ := batch.Timestamp(i)
	record := weirtest.Record{Key: batch.Key(i), Value: batch.Value(i), Timestamp: timestamp}
	for name, value := range batch.Headers(i) {
		record.Headers = append(record.Headers, weirtest.Header{Name: string(name), Value: value})
	}
	return record
}

func TestANullDiffersFromAnEmptyValueInEachFraming(t *testing.T) {
	want := [][]byte{[]byte("a"), nil, {}, []byte("bc")}
	for _, batch := range []weir.Batch{
		{Raw: weir.Columns{Values: weir.Column{Bytes: []byte("abc"), Ends: []uint32{1, 1, 1, 3}}}},
		{LineFeeds: true, Raw: weir.Columns{Values: weir.Column{Bytes: []byte("a\n\n\nbc\n"), Ends: []uint32{2, 3, 4, 7}}}},
		{LineFeeds: true, Raw: weir.Columns{Values: weir.Column{Bytes: []byte("a\n\n\nbc\n")}}},
	} {
		batch.Count, batch.Raw.Values.Absent = 4, []uint32{1}
		same(t, valuesOf(&batch), want)
	}
}

func TestAnAppendToAValueLeavesTheBatchAlone(t *testing.T) {
	for _, batch := range []*weir.Batch{weirtest.Batch("a", "b"), weirtest.Batch("a\n", "b")} {
		before := string(batch.Raw.Values.Bytes)
		_ = append(batch.Value(0), "!"...)
		same(t, string(batch.Raw.Values.Bytes), before)
	}
}

func TestKeysTimestampsAndHeadersBelongToTheirRecord(t *testing.T) {
	at := time.UnixMilli(-1).UTC()
	records := []weirtest.Record{
		{Key: []byte{}, Headers: []weirtest.Header{{Name: "a"}}},
		{},
		{Key: []byte("k"), Timestamp: at, Headers: []weirtest.Header{{Name: "b", Value: []byte("1")}, {Name: "b", Value: []byte{}}}},
	}
	batch := weirtest.Records(records...)
	for i, want := range records {
		same(t, recordOf(batch, i), want)
		_, known := batch.Timestamp(i)
		same(t, known, i == 2)
	}
}

func TestColumnsThatWereNotAskedForAreEmpty(t *testing.T) {
	batch := weir.Batch{Count: 1}
	_, known := batch.Timestamp(0)
	same(t, known, false)
	same(t, batch.Key(0), nil)
	for name := range batch.Headers(0) {
		t.Fatalf("got the header %s", name)
	}
}

func TestIDsAndHashesAreThoseOfAllLanguages(t *testing.T) {
	batch := weir.Batch{Split: "orders/é", First: math.MaxUint64 - 1}
	same(t, batch.ID(1), "orders/é:18446744073709551615")
	same(t, batch.Hash(1), "e0bbbd9a556c013830c585c0d61521930429eacf199a1777935c1d2dc59de2f0")
}

func TestReadingRecordsAllocatesNothing(t *testing.T) {
	batch, size := weirtest.Batch("a", "b", "c"), 0
	id := make([]byte, 0, 64)
	same(t, testing.AllocsPerRun(10, func() {
		for i, value := range batch.Values() {
			size += len(value) + len(batch.Key(i)) + len(batch.AppendID(id, i))
		}
	}), 0)
}
