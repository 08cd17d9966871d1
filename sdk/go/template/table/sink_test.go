package main

import (
	"errors"
	"testing"

	"weir"
	"weir/weirtable"
)

func TestACreatedTableHasItsColumns(t *testing.T) {
	sink, directory := open(t)
	column := weirtable.Column{Name: "order id"}
	column.SQLType, column.DataType = sink.Table().ChooseType(weirtable.DataType{Kind: weirtable.Signed, Size: 32}, false)
	created := sink.Table().Execute(sink.Table().Statement(weirtable.Change{Columns: []weirtable.Column{column}}))
	table, err := sink.Table().ReadTable()
	if err = errors.Join(created, err); err != nil || len(table.Columns) != 1 || table.Columns[0] != column {
		t.Fatalf("got the table %v and the error %v", table, err)
	}
	wantFiles(t, directory, map[string]string{".columns": "bigint order id\n"})
}

func TestRowsShowAfterTheirCommit(t *testing.T) {
	sink, _ := open(t)
	transaction := weir.Transaction{Label: "first"}
	began := sink.Begin(transaction)
	_, written := sink.Write("first", &weirtable.Rows{Count: 1, JSON: []byte(`{"price":1.50,"item":"lamp"}` + "\n")})
	prepared, err := sink.Precommit("first")
	hidden, read := sink.ReadRows([]string{"price"}, true)
	if err = errors.Join(began, written, err, read); err != nil || len(hidden) != 0 {
		t.Fatalf("got %d rows before the commit, and the error %v", len(hidden), err)
	}

	_, committed := sink.Commit(transaction, prepared.Handle)
	rows, err := sink.ReadRows([]string{"price", "item", "note"}, true)
	if err = errors.Join(committed, err); err != nil || len(rows) != 1 {
		t.Fatalf("got %d rows, and the error %v", len(rows), err)
	}
	if row := rows[0]; *row[0] != "1.50" || *row[1] != "lamp" || row[2] != nil {
		t.Fatalf("got the row %q, %q, %v", *row[0], *row[1], row[2])
	}
}
