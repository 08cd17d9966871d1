// Package config derives a JSON Schema and a decoder from one Go type, so that they cannot disagree.
// Package weir documents the tags.
package config

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// A Shape says which JSON values fit a Go type.
type Shape struct {
	// kind is a type of JSON Schema, or empty for any value.
	kind string
	// element belongs to a slice or a map.
	element *Shape
	// keys belong to a struct.
	keys             []key
	enum             []string
	minimum, maximum *float64
}

// A key is a field of a struct.
type key struct {
	name, doc string
	index     []int
	shape     *Shape
	optional  bool
	// advice says what to write in place of a wrong value.
	advice string
	// fallback is the default, or nil.
	fallback json.RawMessage
}

var durationType = reflect.TypeFor[time.Duration]()

// ShapeOf fails if a field of the struct cannot be a key.
func ShapeOf(of reflect.Type) (*Shape, error) {
	if of.Kind() != reflect.Struct {
		return nil, fmt.Errorf("the sink %s must be a struct", of)
	}
	return structShape(of, []reflect.Type{of})
}

func shapeOf(of reflect.Type, outer []reflect.Type) (*Shape, error) {
	if slices.Contains(outer, of) {
		return nil, fmt.Errorf("%s contains itself", of)
	}
	outer = append(outer, of)
	kind, zero := of.Kind(), reflect.Zero(of)
	switch {
	case kind == reflect.Pointer:
		return shapeOf(of.Elem(), outer)
	case of == durationType, implements[encoding.TextUnmarshaler](of):
		return &Shape{kind: "string"}, nil
	case implements[json.Unmarshaler](of), kind == reflect.Interface && of.NumMethod() == 0:
		return &Shape{}, nil
	case kind == reflect.String:
		return &Shape{kind: "string"}, nil
	case kind == reflect.Bool:
		return &Shape{kind: "boolean"}, nil
	case zero.CanInt(), zero.CanUint():
		return integerShape(of.Bits(), zero.CanInt()), nil
	case zero.CanFloat():
		return &Shape{kind: "number"}, nil
	case kind == reflect.Slice:
		element, err := shapeOf(of.Elem(), outer)
		return &Shape{kind: "array", element: element}, err
	case kind == reflect.Map && of.Key().Kind() == reflect.String:
		element, err := shapeOf(of.Elem(), outer)
		return &Shape{kind: "object", element: element}, err
	case kind == reflect.Struct:
		return structShape(of, outer)
	}
	return nil, fmt.Errorf("a config cannot hold %s; unexport the field, or tag it `json:\"-\"`", of)
}

func implements[I any](of reflect.Type) bool {
	return reflect.PointerTo(of).Implements(reflect.TypeFor[I]())
}

// integerShape leaves out the limits of 64 bits, which a JSON number cannot always hold.
func integerShape(bits int, signed bool) *Shape {
	shape := &Shape{kind: "integer"}
	if !signed {
		shape.minimum = new(0.0)
	}
	if bits < 64 {
		values := float64(uint64(1) << bits)
		if signed {
			shape.minimum = new(-values / 2)
		}
		shape.maximum = new(*shape.minimum + values - 1)
	}
	return shape
}

func structShape(of reflect.Type, outer []reflect.Type) (*Shape, error) {
	shape := &Shape{kind: "object"}
	for i := range of.NumField() {
		field := of.Field(i)
		keys, err := keysOf(field, outer)
		if err != nil {
			return nil, fmt.Errorf("field %s.%s: %w", of.Name(), field.Name, err)
		}
		for _, added := range keys {
			if shape.hasKey(added.name) {
				return nil, fmt.Errorf("two fields of %s have the key `%s`", of, added.name)
			}
			added.index = append([]int{i}, added.index...)
			shape.keys = append(shape.keys, added)
		}
	}
	return shape, nil
}

// keysOf returns a field's key, or all keys of an embedded struct.
func keysOf(field reflect.StructField, outer []reflect.Type) ([]key, error) {
	tag := field.Tag.Get("json")
	name, options, _ := strings.Cut(tag, ",")
	embedded := field.Anonymous && name == "" && field.Type.Kind() == reflect.Struct
	if tag == "-" || !field.IsExported() && !embedded {
		return nil, nil
	}
	shape, err := shapeOf(field.Type, outer)
	if err != nil {
		return nil, err
	}
	if embedded {
		return shape.keys, nil
	}
	if err := shape.restrict(field.Tag); err != nil {
		return nil, err
	}
	found := key{name: cmp.Or(name, snakeCase(field.Name)), doc: field.Tag.Get("doc"), shape: shape}
	found.advice = field.Tag.Get("advice")
	found.optional = field.Type.Kind() == reflect.Pointer || strings.Contains(options, "omit") ||
		shape.isStruct() && len(shape.required()) == 0
	if text, ok := field.Tag.Lookup("default"); ok {
		found.optional, found.fallback = true, json.RawMessage(text)
		if shape.kind == "string" {
			found.fallback = mustMarshal(text)
		}
		err = shape.decode(found.fallback, reflect.New(field.Type).Elem(), "default")
	}
	return []key{found}, err
}

// restrict applies the tags enum, min and max.
func (s *Shape) restrict(tag reflect.StructTag) error {
	if words, ok := tag.Lookup("enum"); ok {
		if s.kind != "string" {
			return errors.New("the tag enum needs a field that takes a text")
		}
		s.enum = strings.Split(words, ",")
	}
	for name, limit := range map[string]**float64{"min": &s.minimum, "max": &s.maximum} {
		text, ok := tag.Lookup(name)
		if !ok {
			continue
		}
		number, err := strconv.ParseFloat(text, 64)
		if err != nil || !json.Valid([]byte(text)) || s.kind != "integer" && s.kind != "number" {
			return fmt.Errorf("the tag %s needs a number, and a field that takes one", name)
		}
		*limit = &number
	}
	return nil
}

func (s *Shape) isStruct() bool { return s.kind == "object" && s.element == nil }

func (s *Shape) hasKey(name string) bool {
	return slices.ContainsFunc(s.keys, func(known key) bool { return known.name == name })
}

func (s *Shape) required() (names []string) {
	for _, known := range s.keys {
		if !known.optional {
			names = append(names, known.name)
		}
	}
	return names
}

// snakeCase keeps an initialism together, also in the plural: CAFile is ca_file, and URLs is urls.
func snakeCase(name string) string {
	letters := []rune(name)
	var snake strings.Builder
	for i, letter := range letters {
		if i > 0 && unicode.IsUpper(letter) && letters[i-1] != '_' {
			rest := letters[i+1:]
			beginsWord := len(rest) > 0 && unicode.IsLower(rest[0]) && string(rest) != "s"
			if beginsWord || !unicode.IsUpper(letters[i-1]) {
				snake.WriteByte('_')
			}
		}
		snake.WriteRune(unicode.ToLower(letter))
	}
	return snake.String()
}
