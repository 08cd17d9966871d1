package config

import (
	"encoding/json"
	"strings"
)

// Schema returns a JSON Schema of draft 2020-12. Keys keep the order of the fields.
func (s *Shape) Schema() string {
	var schema object
	schema.add("$schema", "https://json-schema.org/draft/2020-12/schema")
	return string(append(schema, s.keywords()...).json())
}

// WithKeyword adds a member to a result of [Shape.Schema].
func WithKeyword(schema, name string, value any) string {
	members := object{schema[1 : len(schema)-1]}
	members.add(name, value)
	return string(members.json())
}

// WithKey adds an optional key to a result of [Shape.Schema], after the sink's own.
func WithKey(schema, name string, kind any, doc string) string {
	var key, all object
	key.add("type", kind)
	key.add("description", doc)
	var parts struct{ Properties json.RawMessage }
	if err := json.Unmarshal([]byte(schema), &parts); err != nil {
		panic(err)
	}
	own := string(parts.Properties)
	if own != "{}" {
		all = object{own[1 : len(own)-1]}
	}
	all.add(name, key.json())
	return strings.Replace(schema, `"properties":`+own, `"properties":`+string(all.json()), 1)
}

func (s *Shape) keywords() (schema object) {
	if s.kind != "" {
		schema.add("type", s.kind)
	}
	if s.enum != nil {
		schema.add("enum", s.enum)
	}
	if s.minimum != nil {
		schema.add("minimum", s.minimum)
	}
	if s.maximum != nil {
		schema.add("maximum", s.maximum)
	}
	switch {
	case s.isStruct():
		var properties object
		for _, known := range s.keys {
			properties.add(known.name, known.keywords().json())
		}
		schema.add("properties", properties.json())
		if required := s.required(); required != nil {
			schema.add("required", required)
		}
		schema.add("additionalProperties", false)
	case s.kind == "object":
		schema.add("additionalProperties", s.element.keywords().json())
	case s.kind == "array":
		schema.add("items", s.element.keywords().json())
	}
	return schema
}

func (k key) keywords() object {
	schema := k.shape.keywords()
	if k.doc != "" {
		schema.add("description", k.doc)
	}
	if k.advice != "" {
		schema.add("x-weir-write", k.advice)
	}
	if k.fallback != nil {
		schema.add("default", k.fallback)
	}
	return schema
}

// An object holds the members of a JSON object in their order, which a map would lose.
type object []string

func (o *object) add(name string, value any) {
	*o = append(*o, string(mustMarshal(name))+":"+string(mustMarshal(value)))
}

func (o object) json() json.RawMessage { return json.RawMessage("{" + strings.Join(o, ",") + "}") }

func mustMarshal(value any) json.RawMessage {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}
