package weirtable

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"
)

// Values are those of one column, in Arrow's buffers.
type Values struct {
	Column
	Validity []byte
	Offsets  []uint32
	Data     []byte
}

// Rows are checked, and fill the same columns. Their bytes are valid only during the call.
type Rows struct {
	Count int
	// Columns are those that the rows fill. In a new row, the others get their defaults.
	Columns []Values
	// JSON has a line with an object for each row, if the definition has TakesJSON.
	JSON []byte
	// Key is empty if the rows are appended. Otherwise apply them in order, each to the row of its key.
	Key []string
	// Version is empty, or names a column. Skip a row or a delete if the stored row has a greater value there.
	Version string
	// Updated has the columns to set in a stored row. One that is not among Columns gets its default.
	Updated []string
	// Deletes is the bitmap behind [Rows.IsDelete].
	Deletes []byte
	// First is the position of the first row in the buffers. Only a [Rows.Slice] has another one than 0.
	First int
}

// IsDelete says whether a row is a delete, which has only its key and its version.
func (r *Rows) IsDelete(row int) bool { return bit(r.Deletes, r.First+row) }

// Value returns nil for NULL, and otherwise the type that the column's [Kind] names.
func (r *Rows) Value(row, column int) any {
	values, i := &r.Columns[column], r.First+row
	if !bit(values.Validity, i) {
		return nil
	}
	word := func() uint32 { return binary.LittleEndian.Uint32(values.Data[4*i:]) }
	long := func() uint64 { return binary.LittleEndian.Uint64(values.Data[8*i:]) }
	switch values.Kind {
	case Boolean:
		return bit(values.Data, i)
	case Signed:
		return int64(long())
	case Unsigned:
		return long()
	case Float:
		return math.Float32frombits(word())
	case Double:
		return math.Float64frombits(long())
	case Date:
		return time.Unix(int64(int32(word()))*24*60*60, 0).UTC()
	case Time:
		return time.Duration(long()) * time.Microsecond
	case LocalTimestamp, Timestamp:
		return time.UnixMicro(int64(long())).UTC()
	case Bytes:
		return values.Data[values.Offsets[i]:values.Offsets[i+1]]
	default:
		return string(values.Data[values.Offsets[i]:values.Offsets[i+1]])
	}
}

// Slice returns the rows from start up to end, without a copy.
func (r *Rows) Slice(start, end int) *Rows {
	part := *r
	part.First, part.Count = r.First+start, end-start
	part.JSON = r.JSON[lineStart(r.JSON, start):lineStart(r.JSON, end)]
	return &part
}

func lineStart(lines []byte, line int) (at int) {
	for range line {
		at += bytes.IndexByte(lines[at:], '\n') + 1
	}
	return at
}

func bit(bitmap []byte, i int) bool { return bitmap[i/8]>>(i%8)&1 == 1 }
