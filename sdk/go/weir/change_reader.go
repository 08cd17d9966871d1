package weir

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/internal/values"
	"weir/weirschema"
)

const (
	noKey     = "the records have no key; declare it in the pipeline, as in `types: { id: long key }`"
	unordered = "an older change of a key can arrive after a newer one"
)

// A readChange is a change, and its record's index in the batch.
type readChange struct {
	Change
	index    int
	isDelete bool
	earlier  *readChange
}

// A changeReader turns records into changes, and refuses a pipeline that would give a wrong copy.
type changeReader struct {
	// mark and version name fields, or are nil. expectsMarks says that the config has `deleted`.
	mark, version *string
	expectsMarks  bool
	// columns are those of the last batch, and key has the sorted names of their key.
	columns []weirschema.Column
	types   map[string]string
	key     []string
}

// newChangeReader removes its keys from the config.
func newChangeReader(config map[string]json.RawMessage, hasVersions bool) (*changeReader, error) {
	r, deleted := new(changeReader), config["deleted"]
	r.expectsMarks = deleted != nil
	// An option on Flink is always a string.
	if r.expectsMarks && values.Text(deleted) != "false" && json.Unmarshal(deleted, &r.mark) != nil {
		return nil, Errorf(Refused, "`deleted` takes the name of a field, such as `__deleted`, or `false`")
	}
	delete(config, "deleted")
	if version := config["version"]; hasVersions && version != nil {
		r.version = new(values.Text(version))
		delete(config, "version")
	}
	return r, nil
}

func (r *changeReader) open(setup Setup) error {
	hasTypes, columns := weirschema.Ask(true), weirschema.Columns(0)
	switch {
	case setup.Role == Committer:
	case setup.Format != JSON:
		return Errorf(Refused, "changes must be JSON; set the source's `format`, or add the step `format: { to: json }`")
	case !hasTypes, len(columns) > 0 && keyOf(columns) == nil:
		return Errorf(Refused, noKey)
	case r.version != nil:
	case setup.Replay && r.mark != nil:
		return Errorf(Refused,
			"without `version`, a replayed change could undo a newer one; update those rows at the source instead")
	case setup.Replay && setup.Unordered != "":
		Warnf("%s: %s", unordered, setup.Unordered)
	case setup.Unordered != "":
		return Errorf(Refused, "%s: %s", unordered, setup.Unordered)
	}
	return nil
}

func keyOf(columns []weirschema.Column) (names []string) {
	for _, column := range columns {
		if column.Key {
			names = append(names, column.Name)
		}
	}
	slices.Sort(names)
	return names
}

// read rejects the records that are no valid changes.
func (r *changeReader) read(batch *Batch) (all []*readChange, rejections []Rejection, err error) {
	if err := r.takeColumns(weirschema.Columns(0)); err != nil {
		return nil, nil, err
	}
	for i, record := range batch.Values() {
		read := &readChange{index: i}
		fields, err := fieldsOf(record)
		if !r.expectsMarks && fields.Get("__deleted") != nil {
			return nil, nil, Errorf(Refused, "the records have the field `__deleted`; write `deleted: __deleted` in the config, "+
				"or `deleted: false` to keep every change as a row")
		}
		if err == nil {
			err = r.fill(read, fields)
		}
		if err != nil {
			rejections = append(rejections, Rejection{Index: i, Reason: err.Error()})
		} else {
			all = append(all, read)
		}
	}
	return all, rejections, nil
}

func (r *changeReader) takeColumns(columns []weirschema.Column) error {
	key := keyOf(columns)
	if key == nil {
		return Errorf(Refused, noKey)
	}
	if r.key != nil && !slices.Equal(r.key, key) {
		return Errorf(Refused, "the key was (%s), and is now (%s), so old rows would stay; declare one key in the pipeline's `types`",
			strings.Join(r.key, ", "), strings.Join(key, ", "))
	}
	r.columns, r.key, r.types = columns, key, map[string]string{}
	for _, column := range columns {
		r.types[column.Name] = column.Type
	}
	return nil
}

func fieldsOf(record []byte) (values.Fields, error) {
	if record == nil {
		return nil, errors.New("the value is null; if it is a tombstone, set `changes` at the source")
	}
	fields, ok := values.Split(record)
	if !ok {
		return nil, errors.New("the record is no JSON object of valid Unicode, with at most 128 levels")
	}
	return fields, nil
}

func (r *changeReader) fill(read *readChange, fields values.Fields) error {
	var ok bool
	if r.mark != nil {
		if read.isDelete, ok = values.Boolean(values.Text(fields.Get(*r.mark))); !ok {
			return fmt.Errorf("the field %s is missing, or neither true nor false; keep it in each `map` step, or correct `deleted`", *r.mark)
		}
	}
	if r.version != nil {
		read.Version = new(int64)
		if *read.Version, ok = values.Integer(values.Text(fields.Get(*r.version))); !ok {
			return fmt.Errorf("the field %s is missing, or no long, but `version` needs it in every record", *r.version)
		}
	}
	fields = slices.DeleteFunc(fields, func(field values.Field) bool {
		return r.isMark(field.Name) || read.isDelete && !slices.Contains(r.key, field.Name)
	})
	read.Row = make(map[string]any, len(fields))
	for i, field := range fields {
		if read.Row[field.Name], fields[i].Value, ok = values.Typed(r.types[field.Name], field.Value); !ok {
			return fmt.Errorf("column %s: the value does not fit the type %s", field.Name, r.types[field.Name])
		}
	}
	read.JSON = fields.JSON()
	return r.fillKey(read, fields)
}

func (r *changeReader) isMark(name string) bool { return r.mark != nil && *r.mark == name }

func (r *changeReader) fillKey(read *readChange, fields values.Fields) error {
	for _, column := range r.columns {
		if (column.Key || column.Required && !read.isDelete) && !r.isMark(column.Name) && read.Row[column.Name] == nil {
			return fmt.Errorf("column %s: the value is missing or null", column.Name)
		}
	}
	read.Key = make(map[string]any, len(r.key))
	parts := make([]string, len(r.key))
	for i, name := range r.key {
		if values.IsNested(fields.Get(name)) {
			return fmt.Errorf("column %s: a key cannot be a list or an object", name)
		}
		read.Key[name], parts[i] = read.Row[name], values.Text(fields.Get(name))
		if len(parts) > 1 {
			parts[i] = strings.ReplaceAll(strings.ReplaceAll(parts[i], `\`, `\\`), ",", `\,`)
		}
	}
	read.KeyText = strings.Join(parts, ",")
	return nil
}
