package weir

// A SimpleSink writes to a target without transactions. After a failure, the host writes the
// records since the last checkpoint again.
type SimpleSink interface {
	Opener
	// Write returns the records that the target can never take. The others must be durable when it
	// returns, unless the sink is a [Flusher]. A batch is never empty.
	Write(*Batch) ([]Rejection, error)
}

// A Flusher is a [SimpleSink] that buffers records.
type Flusher interface {
	// Flush makes all written records durable. A checkpoint waits for it.
	Flush() error
}

// A KeyedSink writes to a target where a second write under an id replaces the first.
type KeyedSink interface {
	Opener
	// Put stores each record durably under its [Batch.ID] or [Batch.Hash], and returns the records
	// that the target can never take. A batch is never empty.
	Put(*Batch) ([]Rejection, error)
}

// Simple makes a plugin that delivers at least once.
func Simple[T any, P interface {
	*T
	SimpleSink
}](about About) *Plugin {
	return newPlugin(describeDirect(about, AtLeastOnce), func(sink *T) Sink {
		flusher, _ := any(sink).(Flusher)
		return &direct{Opener: P(sink), write: P(sink).Write, flusher: flusher}
	})
}

// Keyed makes an idempotent plugin.
func Keyed[T any, P interface {
	*T
	KeyedSink
}](about About) *Plugin {
	return newPlugin(describeDirect(about, Idempotent), func(sink *T) Sink {
		return &direct{Opener: P(sink), write: P(sink).Put}
	})
}

func describeDirect(about About, guarantee Guarantee) Description {
	return Description{About: about, Guarantee: guarantee, HandleFormats: []string{"empty/1"}}
}

// direct is the contract for a target that shows records as they arrive.
type direct struct {
	Opener
	write   func(*Batch) ([]Rejection, error)
	flusher Flusher
	count   int
}

func (d *direct) Begin(Transaction) error {
	d.count = 0
	return nil
}

func (d *direct) Invoke(_ string, batch *Batch) ([]Rejection, error) {
	if batch.Count == 0 {
		return nil, nil
	}
	rejections, err := d.write(batch)
	d.count += batch.Count - len(rejections)
	return rejections, err
}

func (d *direct) Precommit(string) (Prepared, error) {
	if d.flusher != nil {
		if err := d.flusher.Flush(); err != nil {
			return Prepared{}, err
		}
	}
	return Prepared{Records: new(d.count)}, nil
}

func (*direct) Commit(Transaction, []byte) (Verdict, error) { return AlreadyCommitted, nil }

func (*direct) Abort(Transaction) error { return nil }
