package weir

import (
	"iter"

	"weir/weirtable"
)

// A TableSink writes to a table, in transactions. The host checks each value, plans the changes of the
// table, and adds the options for tables to the sink's config. The other methods are those of [Sink].
type TableSink interface {
	Opener
	// ReadTable reads the table's definition, also if it does not exist. No transaction is open.
	ReadTable() (weirtable.Definition, error)
	// ChooseType returns the SQL type for a new column, and what that type holds.
	ChooseType(wanted weirtable.DataType, isKey bool) (string, weirtable.DataType)
	// Statement writes a change in the target's dialect, or returns "" if the target cannot make it.
	Statement(weirtable.Change) string
	// Execute runs a result of Statement, at once and durably.
	Execute(statement string) error
	Begin(Transaction) error
	// Write takes the place of Invoke. The index of a rejection counts in the rows.
	Write(label string, rows *weirtable.Rows) ([]Rejection, error)
	Precommit(label string) (Prepared, error)
	Commit(transaction Transaction, handle []byte) (Verdict, error)
	Abort(Transaction) error
	// ReadRows passes these columns of each committed row to yield, until that returns false. A value
	// is the target's own text, or nil for NULL. Bytes are hexadecimal, and times are ISO 8601.
	ReadRows(columns []string, yield func(row []*string) bool) error
}

// Table makes an exactly-once plugin of a [TableSink]. The Makefile needs `PATTERN := table`.
func Table[T any, P interface {
	*T
	TableSink
}](about About, handleFormat string, earlierFormats ...string) *Plugin {
	formats := append([]string{handleFormat}, earlierFormats...)
	return newPlugin(Description{About: about, Guarantee: ExactlyOnce, HandleFormats: formats, Table: true},
		func(sink *T) Sink { return &table{TableSink: P(sink)} })
}

// A page of rows ends once it has this many bytes.
const pageBytes = 1 << 20

type table struct {
	TableSink
	// next and stop belong to the running ReadRows, and failure is its result.
	next    func() ([]*string, bool)
	stop    func()
	failure error
}

func (t *table) Invoke(string, *Batch) ([]Rejection, error) {
	return nil, Errorf(Broken, "a table sink gets rows, and no records")
}

// page returns the next rows, or none at the end.
func (t *table) page(columns []string, isFirst bool) (rows [][]*string, _ error) {
	if isFirst || t.next == nil {
		if t.stop != nil {
			t.stop()
		}
		t.failure = nil
		t.next, t.stop = iter.Pull(func(yield func([]*string) bool) { t.failure = t.ReadRows(columns, yield) })
	}
	for size := 0; size < pageBytes; {
		row, ok := t.next()
		if !ok {
			break
		}
		rows = append(rows, row)
		for _, value := range row {
			size += 8
			if value != nil {
				size += len(*value)
			}
		}
	}
	return rows, t.failure
}

// ReadRows returns the next page of a table's rows, or none at the end.
func (in *Instance) ReadRows(columns []string, isFirst bool) ([][]*string, error) {
	return in.sink.(*table).page(columns, isFirst)
}

// Table returns the sink of a plugin from [Table], and panics for any other.
func (in *Instance) Table() TableSink { return in.sink.(*table).TableSink }

// Write is like Invoke, for a plugin from [Table].
func (in *Instance) Write(label string, rows *weirtable.Rows) ([]Rejection, error) {
	return in.write(label, rows.Count, func() ([]Rejection, error) { return in.Table().Write(label, rows) })
}

// Isolate writes rows through attempt, for a target that refuses many rows for one. If attempt fails
// with [BadData], it must have written nothing. Each half of its rows is then tried again, in order.
// Isolate returns the rows that fail alone.
func Isolate(rows *weirtable.Rows, attempt func(*weirtable.Rows) error) ([]Rejection, error) {
	err := attempt(rows)
	if err == nil || AsError(err).Kind != BadData {
		return nil, err
	}
	if rows.Count == 1 {
		return []Rejection{{Reason: err.Error()}}, nil
	}
	middle := rows.Count / 2
	rejections, err := Isolate(rows.Slice(0, middle), attempt)
	if err != nil {
		return nil, err
	}
	later, err := Isolate(rows.Slice(middle, rows.Count), attempt)
	for _, each := range later {
		rejections = append(rejections, Rejection{middle + each.Index, each.Reason})
	}
	return rejections, err
}
