package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"weir"
	"weir/weirtable"
)

func (p *Postgres) Write(_ string, rows *weirtable.Rows) ([]weir.Rejection, error) {
	write, remove := p.statements(rows)
	return weir.Isolate(rows, func(rows *weirtable.Rows) error {
		var batch pgx.Batch
		for row := range rows.Count {
			values := make([]any, len(rows.Columns))
			for column := range values {
				values[column] = rows.Value(row, column)
				if clock, ok := values[column].(time.Duration); ok {
					values[column] = pgtype.Time{Microseconds: clock.Microseconds(), Valid: true}
				}
			}
			if rows.IsDelete(row) {
				batch.Queue(remove, values...)
			} else {
				batch.Queue(write, values...)
			}
		}
		if err := p.Execute("savepoint rows"); err != nil {
			return err
		}
		if err := classify(p.db.SendBatch(ctx, &batch).Close()); err != nil {
			return cmp.Or(p.Execute("rollback to rows; release rows"), err)
		}
		return p.Execute("release rows")
	})
}

// statements returns the SQL that writes one row, and the SQL that deletes one. Both have a parameter
// for each column.
func (p *Postgres) statements(rows *weirtable.Rows) (write, remove string) {
	var names, parameters, same, updates []string
	for i, column := range rows.Columns {
		names = append(names, quote(column.Name))
		parameters = append(parameters, fmt.Sprintf("$%d::%s as %s", i+1, column.SQLType, quote(column.Name)))
	}
	table, source := quote(p.Table), "(select "+strings.Join(parameters, ", ")+") s"
	insert := "(" + strings.Join(names, ", ") + ") overriding system value"
	if len(rows.Key) == 0 {
		return fmt.Sprintf("insert into %s %s select * from %s", table, insert, source), ""
	}
	for _, name := range rows.Key {
		same = append(same, fmt.Sprintf("t.%s = s.%[1]s", quote(name)))
	}
	for _, name := range rows.Updated {
		if name = quote(name); slices.Contains(names, name) {
			updates = append(updates, name+" = s."+name)
		} else {
			updates = append(updates, name+" = default")
		}
	}
	match, isNewer, update := strings.Join(same, " and "), "true", "do nothing"
	if rows.Version != "" {
		isNewer = fmt.Sprintf("(t.%s > s.%[1]s) is not true", quote(rows.Version))
	}
	if len(updates) > 0 {
		update = "update set " + strings.Join(updates, ", ")
	}
	write = fmt.Sprintf("merge into %s t using %s on %s when matched and %s then %s when not matched then insert %s values (s.%s)",
		table, source, match, isNewer, update, insert, strings.Join(names, ", s."))
	return write, fmt.Sprintf("delete from %s t using %s where %s and %s", table, source, match, isNewer)
}

func (p *Postgres) ReadRows(columns []string, yield func([]*string) bool) error {
	texts := make([]string, len(columns))
	for i, name := range columns {
		texts[i] = quote(name) + "::text"
	}
	rows, _ := p.db.Query(ctx, "select "+strings.Join(texts, ", ")+" from "+quote(p.Table))
	defer rows.Close()
	for rows.Next() {
		row := make([]*string, len(columns))
		for i, text := range rows.RawValues() {
			if text != nil {
				row[i] = new(string(text))
			}
		}
		if !yield(row) {
			return nil
		}
	}
	return classify(rows.Err())
}
