package weir_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"weir"
	"weir/weirtable"
)

func TestIsolateWritesAllOtherRowsInTheirOrder(t *testing.T) {
	numbers := weirtable.Values{Validity: []byte{0xfe, 1}}
	numbers.Kind = weirtable.Signed
	texts := weirtable.Values{Validity: []byte{0xff, 1}, Offsets: []uint32{0}, Data: []byte("abcdefghi")}
	rows := &weirtable.Rows{Count: 9, Deletes: []byte{2, 1}}
	for i := range rows.Count {
		numbers.Data = binary.LittleEndian.AppendUint64(numbers.Data, uint64(-i))
		texts.Offsets = append(texts.Offsets, uint32(i+1))
		rows.JSON = fmt.Appendf(rows.JSON, "%d\n", i)
	}
	rows.Columns = []weirtable.Values{numbers, texts}

	var written []string
	var lines string
	rejections, err := weir.Isolate(rows, func(part *weirtable.Rows) error {
		var own []string
		for i := range part.Count {
			if number := part.Value(i, 0); number == int64(-2) || number == int64(-7) {
				return weir.Errorf(weir.BadData, "refused")
			}
			own = append(own, fmt.Sprintf("%v %v %v", part.Value(i, 0), part.Value(i, 1), part.IsDelete(i)))
		}
		written, lines = append(written, own...), lines+string(part.JSON)
		return nil
	})
	if want := []weir.Rejection{{Index: 2, Reason: "refused"}, {Index: 7, Reason: "refused"}}; err != nil || !slices.Equal(rejections, want) {
		t.Fatalf("got %v and the error %v", rejections, err)
	}
	want := []string{"<nil> a false", "-1 b true", "-3 d false", "-4 e false", "-5 f false", "-6 g false", "-8 i true"}
	if !slices.Equal(written, want) || lines != "0\n1\n3\n4\n5\n6\n8\n" {
		t.Fatalf("wrote %q and %q", written, lines)
	}
}
