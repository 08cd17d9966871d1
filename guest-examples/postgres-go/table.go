package main

import (
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"weir/weirtable"
)

// The first name of each kind is that of a new column.
var types = []struct {
	name string
	weirtable.DataType
}{
	{"bool", weirtable.DataType{Kind: weirtable.Boolean}},
	{"int8", weirtable.DataType{Kind: weirtable.Signed, Size: 64}},
	{"int4", weirtable.DataType{Kind: weirtable.Signed, Size: 32}},
	{"int2", weirtable.DataType{Kind: weirtable.Signed, Size: 16}},
	{"numeric", weirtable.DataType{Kind: weirtable.Decimal}},
	{"float4", weirtable.DataType{Kind: weirtable.Float}},
	{"float8", weirtable.DataType{Kind: weirtable.Double}},
	{"text", weirtable.DataType{Kind: weirtable.Text}},
	{"varchar", weirtable.DataType{Kind: weirtable.Text}},
	{"bpchar", weirtable.DataType{Kind: weirtable.Text}},
	{"bytea", weirtable.DataType{Kind: weirtable.Bytes}},
	{"uuid", weirtable.DataType{Kind: weirtable.UUID}},
	{"jsonb", weirtable.DataType{Kind: weirtable.JSON}},
	{"json", weirtable.DataType{Kind: weirtable.JSON}},
	{"date", weirtable.DataType{Kind: weirtable.Date}},
	{"time", weirtable.DataType{Kind: weirtable.Time, Scale: 6}},
	{"timestamp", weirtable.DataType{Kind: weirtable.LocalTimestamp, Scale: 6}},
	{"timestamptz", weirtable.DataType{Kind: weirtable.Timestamp, Scale: 6}},
}

// The number of a fill is that of weirtable.Fill.
const selectColumns = `select attname, format_type(atttypid, atttypmod), typname, attnotnull, case
	when attgenerated <> '' then 3 when pg_get_serial_sequence($1, attname) is not null then 2
	when atthasdef then 1 else 0 end from pg_attribute join pg_type on pg_type.oid = atttypid
	where attrelid = to_regclass($1) and attnum > 0 order by attnum`

const selectKey = `select current_setting('TimeZone'), array(select attname::text from pg_constraint
	join pg_attribute on attrelid = conrelid and attnum = any(conkey)
	where conrelid = to_regclass($1) and contype = 'p' order by array_position(conkey, attnum))`

func (p *Postgres) ReadTable() (table weirtable.Definition, err error) {
	table = weirtable.Definition{Name: quote(p.Table), MaxNameBytes: 63, Upserts: true}
	rows, _ := p.db.Query(ctx, selectColumns, table.Name)
	table.Columns, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (column weirtable.Column, err error) {
		var base string
		err = row.Scan(&column.Name, &column.SQLType, &base, &column.NotNull, &column.Fill)
		column.DataType = dataType(base, column.SQLType)
		return column, err
	})
	if err == nil {
		err = p.db.QueryRow(ctx, selectKey, table.Name).Scan(&table.TimeZone, &table.Key)
	}
	return table, classify(err)
}

// dataType adds the arguments of a type such as numeric(12,2) to its base type.
func dataType(base, sqlType string) (held weirtable.DataType) {
	for _, known := range types {
		if known.name == base {
			held = known.DataType
		}
	}
	// A type without arguments keeps its defaults, so the errors do not matter.
	if _, arguments, _ := strings.Cut(sqlType, "("); strings.HasPrefix(base, "time") {
		_, _ = fmt.Sscanf(arguments, "%d", &held.Scale)
	} else {
		_, _ = fmt.Sscanf(arguments, "%d,%d", &held.Size, &held.Scale)
	}
	return held
}

func (p *Postgres) ChooseType(wanted weirtable.DataType, _ bool) (string, weirtable.DataType) {
	if wanted.Kind == weirtable.Decimal && wanted.Size > 0 {
		return fmt.Sprintf("numeric(%d,%d)", wanted.Size, wanted.Scale), wanted
	}
	for _, known := range types {
		if known.DataType == wanted {
			return known.name, wanted
		}
	}
	return "text", weirtable.DataType{Kind: weirtable.Text}
}

func (p *Postgres) Statement(change weirtable.Change) string { return change.StandardSQL }

func quote(name string) string { return pgx.Identifier{name}.Sanitize() }
