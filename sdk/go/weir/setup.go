package weir

import "time"

// An Opener is the part that all patterns share.
type Opener interface {
	// Open is called once in each instance, after the config is in the sink's fields. It must change
	// nothing at the target, where other instances may be at work. A [Probe] should find out whether
	// the target would accept the sink.
	Open(Setup) (Profile, error)
}

// A Role says which calls follow Open.
type Role uint8

// The roles, in the contract's order.
const (
	Writer    Role = iota // Begin, Invoke, Precommit and Abort.
	Committer             // Commit and Abort.
	Probe                 // None.
)

// A Format says what the records' values are.
type Format uint8

// The formats, in the contract's order.
const (
	Opaque Format = iota // Any bytes.
	Lines                // Text without structure.
	JSON                 // One JSON value in each record.
	CSV                  // One row in each record.
)

// Setup says where an instance runs.
type Setup struct {
	Pipeline, Sink string
	// Lane counts from 0 to Lanes-1. A committer and a probe get 0.
	Lane, Lanes int
	Role        Role
	Format      Format
	// Columns are the names in a CSV header. A committer gets none. A probe also gets the keys of the
	// first JSON records.
	Columns []string
	// Config is the JSON object that filled the sink's fields.
	Config string
	// CallLimit is the time after which the host ends a call, and the instance with it.
	CallLimit time.Duration
	// Unordered says why the records of one key can arrive out of order. A sink that writes by key
	// warns of it.
	Unordered string
	// Updates says that a record replaces the earlier one of its key, as in an updating query on Flink.
	Updates bool
	// Replay says that the records are dead letters, which `weir replay` delivers after later records.
	Replay bool
	repair *bool
}

// InRepair says, from Begin on, whether the instance's transaction replaces a lost one. To reject a
// record then stops the pipeline.
func (s Setup) InRepair() bool { return s.repair != nil && *s.repair }

// A Profile is what an instance asks for and promises. Only Target is required.
type Profile struct {
	// Target names the place that the sink writes to, without credentials. It must stay the same for
	// the same place, because the host settles a transaction only where it began.
	Target string
	// AlsoKnownAs lists other names of that place, such as those of earlier versions.
	AlsoKnownAs []string
	// Keys, Timestamps and Headers ask for these parts of each record.
	Keys, Timestamps, Headers bool
	// OmitEnds saves work in a sink that takes the values as one text. See [Batch.LineFeeds].
	OmitEnds bool
	// MaxBatchBytes and MaxBatchRecords limit a batch; 0 leaves that to the host. A longer record
	// still arrives, in a batch of its own.
	MaxBatchBytes, MaxBatchRecords int
	// PreparedLifetime is how long the target keeps a prepared transaction; 0 is for ever.
	PreparedLifetime time.Duration
	// LabelsKept is how long the target remembers an ended transaction at least; 0 is for ever.
	LabelsKept time.Duration
	// Settle is how long a request can still take effect after its sender is gone. In a staged sink
	// and one for changes, 0 means one second, and a negative value means no time.
	Settle time.Duration
	// Gaps lets a batch span gaps and tombstones. Then use [Batch.Number], never First + i.
	Gaps bool
	// JointCommit lets the host call a [JointCommitter].
	JointCommit bool
	// MaxTransactionRecords and MaxTransactionBytes make the host end an epoch in time; 0 is no bound.
	MaxTransactionRecords, MaxTransactionBytes int
	// MaxPartBytes gives a deferred sink parts of up to 64 MiB. It takes the place of MaxBatchBytes.
	MaxPartBytes int
}
