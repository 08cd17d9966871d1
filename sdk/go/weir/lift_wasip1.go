package weir

// The host's arguments, in the layout of the canonical ABI.

import (
	"structs"
	"time"

	"weir/internal/abi"
)

type hostSetup struct {
	_               structs.HostLayout
	pipeline, sink  abi.List[byte]
	lane, lanes     uint32
	role            Role
	input           hostInput
	config          abi.List[byte]
	callLimitMs     uint32
	unordered       abi.List[byte]
	updates, replay bool
}

type hostInput struct {
	_       structs.HostLayout
	format  Format
	columns abi.List[abi.List[byte]]
}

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
	numbers    abi.List[uint64]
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

func (s *hostSetup) lift() Setup {
	return Setup{
		Pipeline:  abi.String(s.pipeline),
		Sink:      abi.String(s.sink),
		Lane:      int(s.lane),
		Lanes:     int(s.lanes),
		Role:      s.role,
		Format:    s.input.format,
		Columns:   liftStrings(s.input.columns.At, s.input.columns.Len),
		Config:    abi.String(s.config),
		CallLimit: time.Duration(s.callLimitMs) * time.Millisecond,
		Unordered: abi.String(s.unordered),
		Updates:   s.updates,
		Replay:    s.replay,
	}
}

func (a *hostBatch) lift() *Batch {
	batch := &Batch{Split: abi.String(a.split), First: a.first, Count: int(a.count), LineFeeds: a.lineFeeds}
	batch.Numbers = a.numbers.Slice()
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
