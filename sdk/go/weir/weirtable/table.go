// Package weirtable has the values that a table sink exchanges with the host. The contract
// weir:table has their exact rules.
package weirtable

// A Kind says what a column holds, and which Go type [Rows.Value] returns for it.
type Kind uint8

// The kinds, in the contract's order.
const (
	Other          Kind = iota // string: the field's text, which the target must judge
	Boolean                    // bool
	Signed                     // int64
	Unsigned                   // uint64
	Decimal                    // string
	Float                      // float32
	Double                     // float64
	Text                       // string
	Bytes                      // []byte
	UUID                       // string
	JSON                       // string
	Date                       // time.Time, at midnight in UTC
	Time                       // time.Duration since midnight
	LocalTimestamp             // time.Time, whose clock in UTC shows the wall-clock time
	Timestamp                  // time.Time
)

// A DataType describes the values that a column holds.
type DataType struct {
	Kind Kind
	// Size is the bits of an integer, the digits of a decimal, or the characters of text. For the
	// last two, 0 is no limit.
	Size int
	// Scale is the digits after the point, of a decimal or of the seconds of a time.
	Scale int
}

// Fill says what a column gets in a new row that has no value for it.
type Fill uint8

// The fills, in the contract's order.
const (
	FillNull Fill = iota
	FillDefault
	FillSequence
	FillGenerated
)

// A Column belongs to a table.
type Column struct {
	Name string
	// SQLType is the type as the target writes it in a statement.
	SQLType string
	DataType
	NotNull bool
	Fill    Fill
}

// A Definition describes a table, and what the sink can do with it.
type Definition struct {
	// Name is the table's name as a statement writes it. Messages show it, too.
	Name string
	// Columns is empty if the table does not exist.
	Columns []Column
	// Key has the columns of the primary key, in its order.
	Key []string
	// TimeZone is the zone in which the target reads a time without an offset, if that is known.
	TimeZone string
	// MaxNameBytes limits a column's name. 0 is no limit.
	MaxNameBytes int
	// Upserts promises that Write applies the Key, Version, Updated and deletes of its rows.
	Upserts bool
	// TakesJSON asks for [Rows.JSON] in place of the columns' values.
	TakesJSON bool
}

// An Action says what a [Change] does.
type Action uint8

// The actions, in the contract's order. All but the first and the last two have one column.
const (
	Create       Action = iota // Creates the table with Columns and Key.
	AddColumn                  // Adds the column. Stored and later rows get Default, unless that is nil.
	ChangeType                 // Gives the column its new type, and casts its stored values.
	AllowNull                  // Lets the column hold NULL.
	RenameColumn               // Renames the column to NewName.
	MoveAside                  // Renames the table, by adding NewName to its name.
	Truncate                   // Removes all rows.
)

// A Change of the table is planned by the host.
type Change struct {
	Action  Action
	Columns []Column
	Key     []string
	NewName string
	// Default is a value as text, which the sink must quote.
	Default *string
	// StandardSQL is the change as a statement, with column names in double quotes.
	StandardSQL string
}
