package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Decode fills the struct behind a pointer. It checks all that the schema says, so a native test
// fails where the host would. Errors name the key and not its value, which may be a secret.
func (s *Shape) Decode(config string, pointer any) error {
	return s.decodeStruct(json.RawMessage(config), reflect.ValueOf(pointer).Elem(), "config")
}

func (s *Shape) decode(text json.RawMessage, into reflect.Value, path string) error {
	switch {
	case s.kind != "" && string(bytes.TrimSpace(text)) == "null":
		return s.mismatch(path)
	case into.Kind() == reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		return s.decode(text, into.Elem(), path)
	case s.isStruct():
		return s.decodeStruct(text, into, path)
	case s.kind == "object":
		return s.decodeMap(text, into, path)
	case s.kind == "array":
		return s.decodeSlice(text, into, path)
	}
	if err := s.checkLimits(text, path); err != nil {
		return err
	}
	if into.Type() == durationType {
		return decodeDuration(text, into, path)
	}
	err := json.Unmarshal(text, into.Addr().Interface())
	if _, wrongType := errors.AsType[*json.UnmarshalTypeError](err); wrongType || !json.Valid(text) {
		return s.mismatch(path)
	} else if err != nil {
		return fmt.Errorf("`%s` is not valid: %w", path, err)
	}
	return nil
}

func (s *Shape) decodeStruct(text json.RawMessage, into reflect.Value, path string) error {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return s.mismatch(path)
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !s.hasKey(name) {
			return fmt.Errorf("`%s` has the unknown key `%s`; remove it", path, name)
		}
	}
	for _, known := range s.keys {
		field, value := into.FieldByIndex(known.index), members[known.name]
		switch {
		case value != nil:
		case !known.optional:
			return fmt.Errorf("`%s` lacks the key `%s`; add it", path, known.name)
		case known.fallback != nil:
			value = known.fallback
		case field.Kind() == reflect.Struct && known.shape.isStruct() && known.shape.required() == nil:
			value = json.RawMessage("{}") // Its own keys may have defaults.
		default:
			continue
		}
		if err := known.shape.decode(value, field, path+"."+known.name); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shape) decodeMap(text json.RawMessage, into reflect.Value, path string) error {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return s.mismatch(path)
	}
	into.Set(reflect.MakeMap(into.Type()))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		value := reflect.New(into.Type().Elem()).Elem()
		if err := s.element.decode(members[name], value, path+"."+name); err != nil {
			return err
		}
		into.SetMapIndex(reflect.ValueOf(name).Convert(into.Type().Key()), value)
	}
	return nil
}

func (s *Shape) decodeSlice(text json.RawMessage, into reflect.Value, path string) error {
	var items []json.RawMessage
	if json.Unmarshal(text, &items) != nil {
		return s.mismatch(path)
	}
	into.Set(reflect.MakeSlice(into.Type(), len(items), len(items)))
	for i, item := range items {
		if err := s.element.decode(item, into.Index(i), fmt.Sprintf("%s[%d]", path, i)); err != nil {
			return err
		}
	}
	return nil
}

func decodeDuration(text json.RawMessage, into reflect.Value, path string) error {
	var words string
	if json.Unmarshal(text, &words) == nil {
		// Weir's own keys allow spaces, as in "1h 30m".
		if duration, err := time.ParseDuration(strings.ReplaceAll(words, " ", "")); err == nil && duration >= 0 {
			into.SetInt(int64(duration))
			return nil
		}
	}
	return fmt.Errorf("`%s` takes a time such as `500ms`, `30s` or `1h 30m`", path)
}

func (s *Shape) checkLimits(text json.RawMessage, path string) error {
	var word string
	if s.enum != nil && (json.Unmarshal(text, &word) != nil || !slices.Contains(s.enum, word)) {
		return fmt.Errorf("`%s` takes one of: %s", path, strings.Join(s.enum, ", "))
	}
	var number float64
	switch isNumber := json.Unmarshal(text, &number) == nil; {
	case isNumber && s.minimum != nil && number < *s.minimum:
		return fmt.Errorf("`%s` must be at least %s", path, mustMarshal(s.minimum))
	case isNumber && s.maximum != nil && number > *s.maximum:
		return fmt.Errorf("`%s` must be at most %s", path, mustMarshal(s.maximum))
	}
	return nil
}

func (s *Shape) mismatch(path string) error {
	expected := map[string]string{
		"": "another kind of value", "string": "a text", "boolean": "`true` or `false`",
		"integer": "a whole number", "number": "a number", "array": "a list", "object": "a mapping",
	}
	return fmt.Errorf("`%s` takes %s", path, expected[s.kind])
}
