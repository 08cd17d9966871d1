// Package values reads the fields of a JSON record by their types. No integer passes through a float.
package values

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

const maxDepth = 128

// A Field has its value as it is written.
type Field struct {
	Name  string
	Value json.RawMessage
}

// Fields are those of an object, in their order.
type Fields []Field

// Split fails unless the record is one object of valid Unicode.
func Split(record []byte) (fields Fields, ok bool) {
	if !json.Valid(record) || !utf8.Valid(record) || !isSound(record) {
		return nil, false
	}
	decoder := json.NewDecoder(bytes.NewReader(record))
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return nil, false
	}
	for decoder.More() {
		name, _ := decoder.Token()
		field := Field{Name: name.(string)}
		if decoder.Decode(&field.Value) != nil {
			return nil, false
		}
		fields = append(fields, field)
	}
	return fields, true
}

// isSound checks the depth of valid JSON, and looks for half a surrogate pair. Package json would
// replace that, and so join two keys.
func isSound(text []byte) bool {
	depth, inString := 0, false
	for i := 0; i < len(text) && depth <= maxDepth; i++ {
		switch letter := text[i]; {
		case letter == '"':
			inString = !inString
		case letter == '\\':
			if unit := escaped(text[i:]); utf16.IsSurrogate(unit) {
				if i += len(`\uD800`); utf16.DecodeRune(unit, escaped(text[i:])) == utf8.RuneError {
					return false
				}
			}
			i++
		case inString:
		case letter == '[', letter == '{':
			depth++
		case letter == ']', letter == '}':
			depth--
		}
	}
	return depth == 0
}

// escaped returns the number of the escape \uXXXX at the start of valid JSON, or 0.
func escaped(text []byte) rune {
	if !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0
	}
	unit, _ := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(unit)
}

// Get returns the last value of that name, or nil.
func (f Fields) Get(name string) json.RawMessage {
	for _, field := range slices.Backward(f) {
		if field.Name == name {
			return field.Value
		}
	}
	return nil
}

// JSON returns the object on one line.
func (f Fields) JSON() string {
	line := bytes.NewBufferString("{")
	for i, field := range f {
		if i > 0 {
			line.WriteByte(',')
		}
		line.Write(append(quote(field.Name), ':'))
		if IsNested(field.Value) {
			_ = json.Compact(line, field.Value) // Split has checked it.
		} else {
			line.Write(field.Value)
		}
	}
	line.WriteByte('}')
	return line.String()
}

func quote(text string) json.RawMessage {
	quoted, _ := json.Marshal(text) // Each string has a JSON form.
	return quoted
}

// IsNested says whether a value is a list or an object.
func IsNested(written json.RawMessage) bool {
	return len(written) > 0 && (written[0] == '[' || written[0] == '{')
}
