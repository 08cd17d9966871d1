package weir

import (
	"slices"
	"time"
)

// A DeferredSink writes to a target that ignores a repeated idempotency key. The host sends only
// decided records. [Profile.MaxBatchRecords] and [Profile.MaxBatchBytes] limit a part, and
// [Profile.LabelsKept] is the lifetime of keys.
type DeferredSink interface {
	Opener
	// Send succeeds only when the target holds the whole part durably. The key is a UUID. Any
	// instance may repeat the call, so its bytes must depend only on the arguments and the config.
	Send(key string, part *Part) error
}

// A Part is the records that a deferred sink sends under one key. It is never empty. It may span
// splits and gaps, so Split and First describe only its first record; [Batch.ID] works for all.
type Part struct {
	Batch
	Input
}

// SentBefore says whether an earlier call can have stored the part, and how long ago at most. If the
// target may have forgotten the key since, fail with [CauseUnknown].
func (p *Part) SentBefore() (ago time.Duration, mayBeStored bool) {
	if p.sentBefore == nil {
		return 0, false
	}
	return *p.sentBefore, true
}

// Input says what the records of a [Part] are.
type Input struct {
	Format Format
	// Columns are the names in a CSV header.
	Columns []string
}

// Deferred makes a plugin that delivers exactly once, as long as the target remembers the keys. The
// project's Makefile needs `PATTERN := deferred`.
func Deferred[T any, P interface {
	*T
	DeferredSink
}](about About) *Plugin {
	return newPlugin(Description{About: about, Guarantee: ExactlyOnce, Deferred: true},
		func(sink *T) Sink { return deferred{P(sink)} })
}

// Send joins the runs of a part, and gives them to a deferred sink. All runs must have the same columns.
func (in *Instance) Send(key string, input Input, runs ...*Batch) error {
	return in.send(key, input, nil, runs)
}

// SendAgain is like Send, for a part that may have been stored so long ago.
func (in *Instance) SendAgain(key string, input Input, ago time.Duration, runs ...*Batch) error {
	return in.send(key, input, &ago, runs)
}

func (in *Instance) send(key string, input Input, sentBefore *time.Duration, runs []*Batch) error {
	sink, isDeferred := in.sink.(deferred)
	switch {
	case !isDeferred:
		return Errorf(Broken, "send in a sink that is not deferred")
	case in.role == Probe:
		return Errorf(Broken, "send in a probe")
	case !slices.ContainsFunc(runs, func(run *Batch) bool { return run.Count > 0 }):
		return nil
	}
	part := &Part{join(runs), input}
	part.sentBefore = sentBefore
	return sink.Send(key, part)
}

func join(runs []*Batch) Batch {
	if len(runs) == 1 {
		return *runs[0]
	}
	isBare := func(run *Batch) bool { return !run.LineFeeds }
	all := Batch{Split: runs[0].Split, First: runs[0].First, LineFeeds: !slices.ContainsFunc(runs, isBare)}
	raw := &all.Raw
	for _, next := range runs {
		values := next.Raw.Values
		if next.LineFeeds != all.LineFeeds {
			values = withoutLineFeeds(next)
		}
		entries := len(raw.HeaderNames.Ends)
		raw.Values.add(values, all.Count)
		raw.Keys.add(next.Raw.Keys, all.Count)
		raw.Timestamps = append(raw.Timestamps, next.Raw.Timestamps...)
		raw.HeaderEnds = appendShifted(raw.HeaderEnds, next.Raw.HeaderEnds, entries)
		raw.HeaderNames.add(next.Raw.HeaderNames, entries)
		raw.HeaderValues.add(next.Raw.HeaderValues, entries)
		all.runs = append(all.runs, run{next.Split, next.First, all.Count})
		all.Count += next.Count
	}
	return all
}

func withoutLineFeeds(batch *Batch) Column {
	bare := Column{Absent: batch.Raw.Values.Absent}
	for _, value := range batch.Values() {
		bare.Bytes = append(bare.Bytes, value...)
		bare.Ends = append(bare.Ends, uint32(len(bare.Bytes)))
	}
	return bare
}

// add appends to a column that has so many cells.
func (c *Column) add(more Column, cells int) {
	c.Ends = appendShifted(c.Ends, more.Ends, len(c.Bytes))
	c.Absent = appendShifted(c.Absent, more.Absent, cells)
	c.Bytes = append(c.Bytes, more.Bytes...)
}

func appendShifted(to, numbers []uint32, offset int) []uint32 {
	for _, number := range numbers {
		to = append(to, number+uint32(offset))
	}
	return to
}

// deferred refuses the calls of a transaction. The host keeps those itself.
type deferred struct{ DeferredSink }

func noTransactions() error { return Errorf(Broken, "a deferred sink has no transactions; call Send") }

func (deferred) Begin(Transaction) error                     { return noTransactions() }
func (deferred) Invoke(string, *Batch) ([]Rejection, error)  { return nil, noTransactions() }
func (deferred) Precommit(string) (Prepared, error)          { return Prepared{}, noTransactions() }
func (deferred) Commit(Transaction, []byte) (Verdict, error) { return Unknown, noTransactions() }
func (deferred) Abort(Transaction) error                     { return noTransactions() }
