// Package weirschema tells a sink the columns of its records. Weir's
// docs/reference/types.md has the types.
package weirschema

// A Column is a field at the top of a record.
type Column struct {
	Name       string
	Type       string // Such as decimal(12,2). Empty if the field has none.
	Required   bool   // It is never null, except in a delete.
	Key        bool   // It is part of the key.
	HasDefault bool   // The source gives it a default other than null.
	Metadata   bool   // The host adds it to each record.
}

// Ask belongs in Open. With keys, the host also reads the keys of records that are no changes. It
// returns false if the records cannot have types.
func Ask(keys bool) bool { return ask(keys) }

// Columns returns those of a batch in the running call, or none if it has no schema. Only a part has
// more than batch 0.
func Columns(batch int) []Column { return columns(batch) }

// Plan gives `weir check --connect --ddl` a statement that a writer would run.
func Plan(statement string) { plan(statement) }
