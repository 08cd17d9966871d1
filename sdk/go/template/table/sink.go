// A table in a folder. The file .columns has a line for each column, and each transaction is a file
// of JSON rows. Weir checks the values, and decides which columns the table needs.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"strings"

	"weir"
	"weir/weirtable"
)

var plugin = weir.Table[Sink](weir.About{
	Name:    "my-sink",
	Summary: "Appends rows to a table in a folder, exactly once.",
	Needs:   []weir.Need{weir.NeedFolder("It writes the records to files.")},
}, "file-name/1")

func init() { weir.Export(plugin) }

// The host never runs main.
func main() {}

// Sink gets its config and Open from Folder.
type Sink struct {
	Folder
	file *os.File // The file of the open transaction.
}

func pending(label string) string { return "." + label + ".pending" }
func visible(label string) string { return label + ".jsonl" }

var types = map[string]weirtable.DataType{
	"boolean":     {Kind: weirtable.Boolean},
	"bigint":      {Kind: weirtable.Signed, Size: 64},
	"numeric":     {Kind: weirtable.Decimal},
	"real":        {Kind: weirtable.Float},
	"double":      {Kind: weirtable.Double},
	"date":        {Kind: weirtable.Date},
	"time":        {Kind: weirtable.Time, Scale: 6},
	"timestamp":   {Kind: weirtable.LocalTimestamp, Scale: 6},
	"timestamptz": {Kind: weirtable.Timestamp, Scale: 6},
	"text":        {Kind: weirtable.Text},
}

// ReadTable describes the table. Without TakesJSON, Write would get the values of each column.
func (s *Sink) ReadTable() (weirtable.Definition, error) {
	table := weirtable.Definition{Name: s.Directory, TimeZone: "UTC", MaxNameBytes: 255, TakesJSON: true}
	lines, err := os.ReadFile(s.path(".columns"))
	for line := range strings.Lines(string(lines)) {
		sqlType, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		table.Columns = append(table.Columns, weirtable.Column{Name: name, SQLType: sqlType, DataType: types[sqlType]})
	}
	return table, unlessMissing(err)
}

// ChooseType returns the type for a new column.
func (s *Sink) ChooseType(wanted weirtable.DataType, _ bool) (string, weirtable.DataType) {
	for name, held := range types {
		if held.Kind == wanted.Kind {
			return name, held
		}
	}
	return "text", types["text"]
}

// Statement lists the new columns. A SQL database can often run change.StandardSQL.
func (s *Sink) Statement(change weirtable.Change) (lines string) {
	if change.Action == weirtable.Create || change.Action == weirtable.AddColumn && change.Default == nil {
		for _, column := range change.Columns {
			lines += column.SQLType + " " + column.Name + "\n"
		}
	}
	return lines
}

// Execute adds the columns of a statement.
func (s *Sink) Execute(statement string) error {
	lines, err := os.ReadFile(s.path(".columns"))
	if unlessMissing(err) != nil {
		return err
	}
	return errors.Join(s.Replace(".columns", append(lines, statement...)), s.sync())
}

// Begin creates the transaction's file.
func (s *Sink) Begin(transaction weir.Transaction) error {
	if err := s.mustNotBeCommitted(transaction.Label); err != nil {
		return err
	}
	file, err := os.OpenFile(s.path(pending(transaction.Label)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return weir.Errorf(weir.Conflict, "the label %s is already in use", transaction.Label)
	}
	s.file = file
	return err
}

// Write appends rows. Return a rejection for each row that your target refuses, as for a constraint.
func (s *Sink) Write(_ string, rows *weirtable.Rows) ([]weir.Rejection, error) {
	_, err := s.file.Write(rows.JSON)
	return nil, err
}

// Precommit makes the records durable. Afterwards, a commit must be able to succeed, even after a crash.
func (s *Sink) Precommit(label string) (weir.Prepared, error) {
	err := errors.Join(s.file.Sync(), s.file.Close(), s.sync())
	return weir.Prepared{Handle: []byte(pending(label))}, err
}

// Commit makes the records visible. Weir may repeat it, in any process, and in two processes at once.
func (s *Sink) Commit(transaction weir.Transaction, handle []byte) (weir.Verdict, error) {
	label := transaction.Label
	if string(handle) != pending(label) {
		return weir.Unknown, weir.Errorf(weir.Broken, "the handle does not belong to the transaction %s", label)
	}
	err := os.Rename(s.path(pending(label)), s.path(visible(label)))
	if err == nil {
		return weir.Committed, s.sync()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return weir.Unknown, err
	}
	// Only the visible file proves a commit. Someone may have removed the pending file.
	if _, err := os.Stat(s.path(visible(label))); err != nil {
		return weir.Unknown, unlessMissing(err)
	}
	return weir.AlreadyCommitted, s.sync()
}

// Abort discards the records. Weir may repeat it, and may call it for a transaction that never began.
func (s *Sink) Abort(transaction weir.Transaction) error {
	if err := unlessMissing(os.Remove(s.path(pending(transaction.Label)))); err != nil {
		return err
	}
	if err := s.mustNotBeCommitted(transaction.Label); err != nil {
		return err
	}
	return s.sync()
}

// ReadRows reads the committed rows back.
func (s *Sink) ReadRows(columns []string, yield func([]*string) bool) error {
	names, err := fs.Glob(os.DirFS(s.Directory), "*.jsonl")
	for _, name := range names {
		lines, err := os.ReadFile(s.path(name))
		if err != nil {
			return err
		}
		for line := range bytes.Lines(lines) {
			var fields map[string]json.RawMessage
			if err := json.Unmarshal(line, &fields); err != nil {
				return err
			}
			row := make([]*string, len(columns))
			for i, column := range columns {
				// A string or null is decoded, and a number or a boolean stays as it is written.
				if written, found := fields[column]; found && json.Unmarshal(written, &row[i]) != nil {
					row[i] = new(string(written))
				}
			}
			if !yield(row) {
				return nil
			}
		}
	}
	return err
}

func (s *Sink) mustNotBeCommitted(label string) error {
	if _, err := os.Stat(s.path(visible(label))); err != nil {
		return unlessMissing(err)
	}
	return weir.Errorf(weir.Conflict, "the transaction %s is committed", label)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
