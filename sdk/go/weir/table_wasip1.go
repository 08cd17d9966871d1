//go:build weir_table

package weir

// The functions of weir:table/target@0.2.0.

import (
	"slices"
	"structs"

	"weir/internal/abi"
	"weir/weirtable"
)

func init() { exportsTable = true }

// Linters do not know that go:wasmexport uses a function.
var _ = []any{exportReadTable, exportChooseType, exportStatement, exportExecute, exportWrite, exportReadRows}

type hostTableColumn struct {
	_             structs.HostLayout
	name, sqlType abi.List[byte]
	kind          weirtable.Kind
	size, scale   uint32
	notNull       bool
	fill          weirtable.Fill
}

type hostValues struct {
	_        structs.HostLayout
	column   hostTableColumn
	validity abi.List[byte]
	offsets  abi.List[uint32]
	data     abi.List[byte]
}

func (c *hostTableColumn) lift() weirtable.Column {
	dataType := weirtable.DataType{Kind: c.kind, Size: int(c.size), Scale: int(c.scale)}
	return weirtable.Column{Name: abi.String(c.name), SQLType: abi.String(c.sqlType), DataType: dataType, NotNull: c.notNull, Fill: c.fill}
}

func lowerDataType(t weirtable.DataType) words {
	return words{uint32(t.Kind), clamp(t.Size), clamp(t.Scale)}
}

func lowerColumn(c weirtable.Column) words {
	return slices.Concat(lowerString(c.Name), lowerString(c.SQLType), lowerDataType(c.DataType), words{flag(c.NotNull) | uint32(c.Fill)<<8})
}

func lowerOptional(text *string) words {
	if text == nil {
		return words{0, 0, 0}
	}
	return append(words{1}, lowerString(*text)...)
}

//go:wasmexport weir:table/target@0.2.0#read-table
func exportReadTable() uint32 {
	return answerOpened(func() (words, error) {
		t, err := instance.Table().ReadTable()
		return slices.Concat(
			lowerString(t.Name), lowerList(t.Columns, lowerColumn), lowerList(t.Key, lowerString), lowerString(t.TimeZone),
			words{clamp(t.MaxNameBytes), flag(t.Upserts) | flag(t.TakesJSON)<<8},
		), err
	})
}

//go:wasmexport weir:table/target@0.2.0#choose-type
func exportChooseType(kind, size, scale, isKey uint32) uint32 {
	return answerOpened(func() (words, error) {
		wanted := weirtable.DataType{Kind: weirtable.Kind(kind), Size: int(size), Scale: int(scale)}
		sqlType, held := instance.Table().ChooseType(wanted, isKey != 0)
		return append(lowerString(sqlType), lowerDataType(held)...), nil
	})
}

//go:wasmexport weir:table/target@0.2.0#statement
func exportStatement(action, columns, columnsLen, key, keyLen, name, nameLen, hasDefault, value, valueLen, sql, sqlLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		change := weirtable.Change{
			Action: weirtable.Action(action), Key: liftStrings(key, keyLen),
			NewName: liftString(name, nameLen), StandardSQL: liftString(sql, sqlLen),
		}
		for _, column := range (abi.List[hostTableColumn]{At: columns, Len: columnsLen}).Slice() {
			change.Columns = append(change.Columns, column.lift())
		}
		if hasDefault != 0 {
			change.Default = new(liftString(value, valueLen))
		}
		if statement := instance.Table().Statement(change); statement != "" {
			return lowerOptional(&statement), nil
		}
		return lowerOptional(nil), nil
	})
}

//go:wasmexport weir:table/target@0.2.0#execute
func exportExecute(statement, statementLen uint32) uint32 {
	return answerOpened(func() (words, error) { return nil, instance.Table().Execute(liftString(statement, statementLen)) })
}

//go:wasmexport weir:table/target@0.2.0#write
func exportWrite(label, labelLen, count, columns, columnsLen, json, jsonLen, key, keyLen,
	hasVersion, version, versionLen, updated, updatedLen, deletes, deletesLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		rows := &weirtable.Rows{
			Count: int(count), JSON: abi.List[byte]{At: json, Len: jsonLen}.Slice(), Key: liftStrings(key, keyLen),
			Updated: liftStrings(updated, updatedLen), Deletes: abi.List[byte]{At: deletes, Len: deletesLen}.Slice(),
		}
		for _, v := range (abi.List[hostValues]{At: columns, Len: columnsLen}).Slice() {
			values := weirtable.Values{Column: v.column.lift(), Validity: v.validity.Slice(), Offsets: v.offsets.Slice(), Data: v.data.Slice()}
			rows.Columns = append(rows.Columns, values)
		}
		if hasVersion != 0 {
			rows.Version = liftString(version, versionLen)
		}
		rejections, err := instance.Write(liftString(label, labelLen), rows)
		return lowerRejections(rejections), err
	})
}

//go:wasmexport weir:table/target@0.2.0#read-rows
func exportReadRows(columns, columnsLen, page uint32) uint32 {
	return answerOpened(func() (words, error) {
		rows, err := instance.ReadRows(liftStrings(columns, columnsLen), page == 0)
		return lowerList(rows, func(row []*string) words { return lowerList(row, lowerOptional) }), err
	})
}
