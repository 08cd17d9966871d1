// Package weir turns a Go type into a sink plugin for Weir.
//
// A sink is a struct. Its exported fields are its config, and its methods follow one of these
// patterns: [Staged], [Keyed], [Changes], [Table], [Deferred], [Simple] or [Bare]. The main package
// hands it to the host in init:
//
//	var plugin = weir.Staged[Queue](weir.About{Name: "queue", Summary: "Fills a queue."})
//
//	func init() { weir.Export(plugin) }
//	func main() {}
//
// # Config
//
// A field is a string, bool, number, [time.Duration], [encoding.TextUnmarshaler] or any, or a
// struct, slice, map or pointer of those. Its key is required, unless the field has a default, is a
// pointer, or is a struct without required keys. These tags describe it:
//
//	json:"name"       the key; by default the field's name in snake case
//	json:",omitzero"  the key may be left out; so does omitempty
//	json:"-"          the field is no key
//	doc:"text"        the key's description
//	advice:"text"     what to write in place of a wrong value
//	default:"value"   a text as it is, and any other value as JSON
//	enum:"a,b"        the allowed texts
//	min:"1" max:"9"   the range of a number
package weir

import (
	"cmp"
	"reflect"

	"weir/internal/config"
)

// About describes a plugin to the operator.
type About struct {
	// Name is, by convention, the file's name without ".wasm".
	Name string
	// Version is "0.1.0" by default.
	Version string
	// Summary is one line.
	Summary string
	// Documentation is Markdown. By default it is the summary.
	Documentation string
	// Needs lets the host name a missing grant before the sink runs.
	Needs []Need
}

// A Need is a WASI interface without its version, and the reason that the operator is shown.
type Need struct{ Name, Why string }

// NeedTCP declares that the sink cannot work without `grant.tcp`.
func NeedTCP(why string) Need { return Need{"wasi:sockets/tcp", why} }

// NeedHTTP declares that the sink cannot work without `grant.http`.
func NeedHTTP(why string) Need { return Need{"wasi:http/outgoing-handler", why} }

// NeedFolder declares that the sink cannot work without `grant.folders`.
func NeedFolder(why string) Need { return Need{"wasi:filesystem/preopens", why} }

// A Guarantee is the best delivery that a plugin can give.
type Guarantee uint8

// The guarantees, in the contract's order.
const (
	ExactlyOnce Guarantee = iota // The target holds prepared records invisibly.
	Idempotent                   // Record ids are keys, so a replay overwrites.
	AtLeastOnce                  // A replay duplicates records.
)

// A Description is all that the host learns of a plugin before it has a config.
type Description struct {
	About
	// ConfigSchema is a JSON Schema, derived from the sink's fields.
	ConfigSchema string
	Guarantee    Guarantee
	// HandleFormats are those that the sink commits. It writes the first.
	HandleFormats []string
	// Deferred says that the plugin exports weir:deferred/sender instead of weir:sink/sink.
	Deferred bool
	// Table says that the plugin also exports weir:table/target.
	Table bool
}

// A Plugin is a sink's type with its description. Pass it to [Export], or to package weirtest.
type Plugin struct {
	description Description
	// create reads a config into a new sink.
	create func(config string) (Sink, error)
}

// newPlugin makes a pattern's plugin. adapt turns the author's type into the bare contract.
// It panics if the fields of T are no valid config.
func newPlugin[T any](description Description, adapt func(*T) Sink) *Plugin {
	shape, err := config.ShapeOf(reflect.TypeFor[T]())
	if err != nil {
		panic("weir: " + err.Error())
	}
	description.ConfigSchema = shape.Schema()
	description.Version = cmp.Or(description.Version, "0.1.0")
	description.Summary = cmp.Or(description.Summary, "Writes records.")
	description.Documentation = cmp.Or(description.Documentation, description.Summary)
	return &Plugin{description, func(config string) (Sink, error) {
		sink := new(T)
		if err := shape.Decode(config, sink); err != nil {
			return nil, Errorf(Refused, "%w", err)
		}
		return adapt(sink), nil
	}}
}

// WithHint adds a keyword to the top of the config's schema, such as "x-weir-needs-fields". It panics
// if the value has no JSON form.
func (p *Plugin) WithHint(keyword string, value any) *Plugin {
	changed := *p
	changed.description.ConfigSchema = config.WithKeyword(p.description.ConfigSchema, keyword, value)
	return &changed
}

// Describe returns the answer to the contract's `describe`.
func (p *Plugin) Describe() Description { return p.description }

var exported *Plugin

// Export makes the plugin the one that the host calls. Call it once, in an init function: the host
// never runs main.
func Export(plugin *Plugin) {
	if exported != nil {
		panic("weir: Export was called twice; a module holds one sink")
	}
	exported = plugin
}
