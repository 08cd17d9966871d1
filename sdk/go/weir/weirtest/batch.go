package weirtest

import (
	"bytes"
	"slices"
	"time"

	"weir"
)

// A Record is one record of a test's batch. A nil slice is a null, and the zero time is unknown.
type Record struct {
	Key, Value []byte
	Timestamp  time.Time
	Headers    []Header
}

// A Header belongs to a [Record].
type Header struct {
	Name  string
	Value []byte
}

// Batch returns records with these values, numbered from 0 in the split "test".
func Batch(values ...string) *weir.Batch {
	records := make([]Record, len(values))
	for i, value := range values {
		records[i].Value = []byte(value)
	}
	return Records(records...)
}

// Records returns a batch that is numbered from 0 in the split "test". It has
// [weir.Batch.LineFeeds], unless a value holds a line feed.
func Records(records ...Record) *weir.Batch {
	holdsLineFeed := func(record Record) bool { return bytes.ContainsRune(record.Value, '\n') }
	batch := &weir.Batch{Split: "test", Count: len(records), LineFeeds: !slices.ContainsFunc(records, holdsLineFeed)}
	ending := ""
	if batch.LineFeeds {
		ending = "\n"
	}
	raw := &batch.Raw
	for _, record := range records {
		add(&raw.Values, record.Value, ending)
		add(&raw.Keys, record.Key, "")
		timestamp := int64(weir.NoTimestamp)
		if !record.Timestamp.IsZero() {
			timestamp = record.Timestamp.UnixMilli()
		}
		raw.Timestamps = append(raw.Timestamps, timestamp)
		for _, header := range record.Headers {
			add(&raw.HeaderNames, []byte(header.Name), "")
			add(&raw.HeaderValues, header.Value, "")
		}
		raw.HeaderEnds = append(raw.HeaderEnds, uint32(len(raw.HeaderNames.Ends)))
	}
	return batch
}

func add(column *weir.Column, value []byte, ending string) {
	if value == nil {
		column.Absent = append(column.Absent, uint32(len(column.Ends)))
	}
	column.Bytes = append(append(column.Bytes, value...), ending...)
	column.Ends = append(column.Ends, uint32(len(column.Bytes)))
}

// asAskedFor leaves out the columns that the host would leave out.
func asAskedFor(batch weir.Batch, profile weir.Profile) *weir.Batch {
	raw := &batch.Raw
	if profile.OmitEnds && batch.LineFeeds {
		raw.Values.Ends = nil
	}
	if !profile.Keys {
		raw.Keys = weir.Column{}
	}
	if !profile.Timestamps {
		raw.Timestamps = nil
	}
	if !profile.Headers {
		raw.HeaderEnds, raw.HeaderNames, raw.HeaderValues = nil, weir.Column{}, weir.Column{}
	}
	return &batch
}
