package weirschema

import (
	"structs"
	"unsafe"

	"weir/internal/abi"
	"weir/internal/wasi"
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

func columns(batch int) (all []Column) {
	wasi.Lock()
	defer wasi.Unlock()
	get(uint32(batch), wasi.Out)
	for _, c := range wasi.Result[abi.List[hostColumn]](0).Slice() {
		all = append(all, Column{abi.String(c.name), abi.String(c.kind), c.required, c.key, c.hasDefault, c.metadata})
	}
	return all
}
