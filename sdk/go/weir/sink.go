package weir

// Sink is the bare contract. The host calls one method of an instance at a time.
type Sink interface {
	Opener
	// Begin starts a transaction in a writer. A label that the target knows is a [Conflict].
	Begin(Transaction) error
	// Invoke writes a batch into the open transaction, and returns the records that the target can
	// never take. It is never repeated: after an error, the host aborts the transaction.
	Invoke(label string, batch *Batch) ([]Rejection, error)
	// Precommit makes the transaction's records durable, but leaves them invisible.
	Precommit(label string) (Prepared, error)
	// Commit makes a prepared transaction visible. It may run in any instance, days later, again
	// after a success, and in two instances at once.
	Commit(transaction Transaction, handle []byte) (Verdict, error)
	// Abort makes sure that a transaction never shows. An unknown label is a success, and a
	// committed one is a [Conflict].
	Abort(Transaction) error
}

// A JointCommitter is a [Sink] that commits several transactions at once. It sets [Profile.JointCommit].
type JointCommitter interface {
	// CommitAll returns a verdict for each transaction, in their order. They are of one epoch. It may
	// run again with any subset, and after single commits.
	CommitAll([]Decided) ([]Verdict, error)
}

// Decided is a transaction with the handle of its precommit.
type Decided struct {
	Transaction
	Handle []byte
}

// Bare makes a plugin of a type that implements the whole contract. The sink commits handles of
// all the given formats, and writes the first.
func Bare[T any, P interface {
	*T
	Sink
}](about About, guarantee Guarantee, handleFormat string, earlierFormats ...string) *Plugin {
	formats := append([]string{handleFormat}, earlierFormats...)
	return newPlugin(Description{About: about, Guarantee: guarantee, HandleFormats: formats},
		func(sink *T) Sink { return P(sink) })
}

// A Transaction holds one lane's writes to one sink in one epoch.
type Transaction struct {
	// Label matches [a-z0-9-]{1,64}, and is used only once.
	Label string
	Epoch uint64
}

// A Rejection names a record that the target can never take. The record becomes a dead letter.
type Rejection struct {
	// Index counts in the batch. Each may appear once.
	Index  int
	Reason string
}

// Prepared is the result of a precommit.
type Prepared struct {
	// Handle is all that another process needs for the commit, besides the transaction. It has at
	// most 64 KiB.
	Handle []byte
	// Records is the number of records that the target holds, or nil if the target does not say.
	Records *int
}

// A Verdict is the result of a commit. If the sink cannot find out now, it fails with [Unavailable].
type Verdict uint8

// The verdicts, in the contract's order.
const (
	Committed        Verdict = iota // This call made the records visible.
	AlreadyCommitted                // They were visible before.
	Lost                            // They were never visible, and never can be.
	Unknown                         // The target no longer remembers.
)

func (v Verdict) String() string {
	return [...]string{"committed", "already-committed", "lost", "unknown"}[v]
}
