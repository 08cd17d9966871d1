package weir

// The host's arguments, in the layout of the canonical ABI.

import (
	"structs"

	"weir/internal/abi"
)

type hostBatch struct {
	_          structs.HostLayout
	split      abi.List[byte]
	first      uint64
	count      uint32
	lineFeeds  bool
	values     hostColumn
	keys       option[hostColumn]
	timestamps option[abi.List[int64]]
	headers    option[hostHeaders]
}

type hostHeaders struct {
	_             structs.HostLayout
	ends          abi.List[uint32]
	names, values hostColumn
}

type hostColumn struct {
	_            structs.HostLayout
	bytes        abi.List[byte]
	ends, absent abi.List[uint32]
}

type option[T any] struct {
	_       structs.HostLayout
	present bool
	value   T
}

func (a *hostBatch) lift() *Batch {
	batch := &Batch{Split: abi.String(a.split), First: a.first, Count: int(a.count), LineFeeds: a.lineFeeds}
	batch.Raw.Values = a.values.lift()
	if a.keys.present {
		batch.Raw.Keys = a.keys.value.lift()
	}
	if a.timestamps.present {
		batch.Raw.Timestamps = a.timestamps.value.Slice()
	}
	if headers := &a.headers.value; a.headers.present {
		batch.Raw.HeaderEnds = headers.ends.Slice()
		batch.Raw.HeaderNames, batch.Raw.HeaderValues = headers.names.lift(), headers.values.lift()
	}
	return batch
}

func (c *hostColumn) lift() Column { return Column{c.bytes.Slice(), c.ends.Slice(), c.absent.Slice()} }

func liftString(at, length uint32) string { return abi.String(abi.List[byte]{At: at, Len: length}) }

func liftStrings(at, length uint32) (texts []string) {
	for _, text := range (abi.List[abi.List[byte]]{At: at, Len: length}).Slice() {
		texts = append(texts, abi.String(text))
	}
	return texts
}
