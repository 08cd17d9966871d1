package weir

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"math"
	"slices"
	"sort"
	"strconv"
	"time"
)

// A Batch holds records of one split, unless it is in a [Part]. Its bytes are valid only until the
// call returns, so copy what you keep. A nil slice is a null, and differs from an empty one.
type Batch struct {
	Split string
	// First is the number of the first record in its split.
	First uint64
	Count int
	// LineFeeds says that each value in Raw ends in its only line feed. Then Raw.Values.Bytes is a
	// text file.
	LineFeeds bool
	Raw       Columns
	// Numbers has each record's number, if the batch has gaps. See [Batch.Number].
	Numbers []uint64
	// runs and sentBefore are those of a part.
	runs       []run
	sentBefore *time.Duration
}

// A run is consecutive records of one split. start is the index of the first in the batch.
type run struct {
	split string
	first uint64
	start int
}

// Columns are a batch's records as the contract has them. Most sinks use the methods of [Batch].
// Only the parts that the [Profile] asks for are filled.
type Columns struct {
	Values, Keys Column
	// Timestamps are milliseconds since 1970, or [NoTimestamp].
	Timestamps []int64
	// HeaderEnds has the end of each record's entries in HeaderNames and HeaderValues.
	HeaderEnds                []uint32
	HeaderNames, HeaderValues Column
}

// NoTimestamp stands for an unknown time in [Columns].
const NoTimestamp = math.MinInt64

// A Column holds byte strings back to back.
type Column struct {
	Bytes []byte
	// Ends has the end of each string in Bytes.
	Ends []uint32
	// Absent has the rising indexes of nulls.
	Absent []uint32
}

// Values yields each record's index and [Batch.Value].
func (b *Batch) Values() iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for i := range b.Count {
			if !yield(i, b.Value(i)) {
				return
			}
		}
	}
}

// Value returns the value of record i, without the line feed of [Batch.LineFeeds].
func (b *Batch) Value(i int) []byte {
	if !b.LineFeeds {
		return b.Raw.Values.at(i)
	}
	if len(b.Raw.Values.Ends) == 0 {
		b.Raw.Values.findEnds()
	}
	value := b.Raw.Values.at(i)
	if end := len(value) - 1; end >= 0 {
		return value[:end:end]
	}
	return value
}

// Key returns the key of record i. It is nil unless [Profile.Keys] is set.
func (b *Batch) Key(i int) []byte {
	if len(b.Raw.Keys.Ends) == 0 {
		return nil
	}
	return b.Raw.Keys.at(i)
}

// Timestamp returns the time of record i in UTC, if [Profile.Timestamps] is set and the source has one.
func (b *Batch) Timestamp(i int) (at time.Time, known bool) {
	if len(b.Raw.Timestamps) == 0 || b.Raw.Timestamps[i] == NoTimestamp {
		return time.Time{}, false
	}
	return time.UnixMilli(b.Raw.Timestamps[i]).UTC(), true
}

// Headers yields the name and value of each header of record i, if [Profile.Headers] is set.
// A name may repeat.
func (b *Batch) Headers(i int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		if len(b.Raw.HeaderEnds) == 0 {
			return
		}
		for entry, end := span(b.Raw.HeaderEnds, i); entry < end; entry++ {
			if !yield(b.Raw.HeaderNames.at(entry), b.Raw.HeaderValues.at(entry)) {
				return
			}
		}
	}
}

// ID returns "SPLIT:NUMBER", which names record i for ever, however often it is replayed.
func (b *Batch) ID(i int) string {
	var buffer [128]byte
	return string(b.AppendID(buffer[:0], i))
}

// AppendID appends the [Batch.ID] of record i.
func (b *Batch) AppendID(to []byte, i int) []byte {
	split, number := b.origin(i)
	return strconv.AppendUint(append(append(to, split...), ':'), number, 10)
}

// Number returns the number of record i in its split.
func (b *Batch) Number(i int) uint64 {
	_, number := b.origin(i)
	return number
}

func (b *Batch) origin(i int) (split string, number uint64) {
	if len(b.Numbers) > 0 {
		return b.Split, b.Numbers[i]
	}
	origin := run{split: b.Split, first: b.First}
	if after := sort.Search(len(b.runs), func(at int) bool { return b.runs[at].start > i }); after > 0 {
		origin = b.runs[after-1]
	}
	return origin.split, origin.first + uint64(i-origin.start)
}

// Hash returns the SHA-256 of the [Batch.ID] as 64 hex digits. An id can exceed 512 bytes, and hold
// any character.
func (b *Batch) Hash(i int) string {
	var buffer [128]byte
	sum := sha256.Sum256(b.AppendID(buffer[:0], i))
	return string(hex.AppendEncode(buffer[:0], sum[:]))
}

// at returns a slice without spare capacity, so that an append cannot overwrite the next record.
func (c *Column) at(i int) []byte {
	from, to := span(c.Ends, i)
	// A null takes no room, except for a line feed.
	if to-from <= 1 {
		if _, isNull := slices.BinarySearch(c.Absent, uint32(i)); isNull {
			return nil
		}
		if from == to {
			return []byte{}
		}
	}
	return c.Bytes[from:to:to]
}

// findEnds makes up for [Profile.OmitEnds].
func (c *Column) findEnds() {
	end := 0
	for line := range bytes.Lines(c.Bytes) {
		end += len(line)
		c.Ends = append(c.Ends, uint32(end))
	}
}

func span(ends []uint32, i int) (from, to int) {
	if i > 0 {
		from = int(ends[i-1])
	}
	return from, int(ends[i])
}
