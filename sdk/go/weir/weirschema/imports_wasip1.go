package weirschema

import (
	"structs"
	"unsafe"

	"weir/internal/abi"
)

type hostColumn struct {
	_                                   structs.HostLayout
	name, kind                          abi.List[byte]
	required, key, hasDefault, metadata bool
}

//go:wasmimport weir:schema/columns@0.1.0 ask
func ask(keys bool) bool

//go:wasmimport weir:schema/columns@0.1.0 get
func get(index uint32, result unsafe.Pointer)

//go:wasmimport weir:schema/columns@0.1.0 plan
func plan(statement string)

// result is not on a stack, which can move.
var result abi.List[hostColumn]

func columns(batch int) (all []Column) {
	abi.Lock()
	defer abi.Unlock()
	get(uint32(batch), unsafe.Pointer(&result))
	for _, c := range result.Slice() {
		all = append(all, Column{abi.String(c.name), abi.String(c.kind), c.required, c.key, c.hasDefault, c.metadata})
	}
	return all
}

// Pretend only lets tests compile for this platform. In a plugin, the host gives the columns.
func Pretend(...Column) { panic("weirschema.Pretend works only in native tests") }
