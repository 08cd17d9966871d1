//go:build !weir_deferred

package weir

// The functions of weir:sink/sink@0.3.0 and weir:sink/joint@0.3.0.

import (
	"slices"
	"structs"

	"weir/internal/abi"
)

// exportsTable is true in a build with `PATTERN := table`.
var exportsTable bool

func checkPattern(description Description) {
	if description.Table && !exportsTable {
		panic("weir: the sink is a table sink; add `PATTERN := table` to the Makefile")
	}
	if exportsTable && !description.Table {
		panic("weir: the sink is no table sink; remove `PATTERN := table` from the Makefile")
	}
	if description.Deferred {
		panic("weir: the sink is deferred; add `PATTERN := deferred` to the Makefile")
	}
}

// Linters do not know that go:wasmexport uses a function.
var _ = []any{exportDescribe, exportOpen, exportBegin, exportInvoke, exportPrecommit, exportCommit, exportCommitAll, exportAbort}

// invokeArguments are too many to be passed one by one.
type invokeArguments struct {
	_     structs.HostLayout
	label abi.List[byte]
	batch hostBatch
}

type hostDecided struct {
	_      structs.HostLayout
	label  abi.List[byte]
	epoch  uint64
	handle abi.List[byte]
}

//go:wasmexport weir:sink/sink@0.3.0#describe
func exportDescribe() uint32 { return describe() }

//go:wasmexport weir:sink/sink@0.3.0#open
func exportOpen(arguments uint32) uint32 { return open(arguments) }

//go:wasmexport weir:sink/sink@0.3.0#begin
func exportBegin(label, labelLen uint32, epoch uint64, repair uint32) uint32 {
	return answerOpened(func() (words, error) {
		return nil, instance.begin(Transaction{liftString(label, labelLen), epoch}, repair != 0)
	})
}

//go:wasmexport weir:sink/sink@0.3.0#invoke
func exportInvoke(arguments uint32) uint32 {
	return answerOpened(func() (words, error) {
		given := abi.Pointer[invokeArguments](arguments)
		rejections, err := instance.Invoke(abi.String(given.label), given.batch.lift())
		return lowerRejections(rejections), err
	})
}

//go:wasmexport weir:sink/sink@0.3.0#precommit
func exportPrecommit(label, labelLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		prepared, err := instance.Precommit(liftString(label, labelLen))
		return lowerPrepared(prepared), err
	})
}

//go:wasmexport weir:sink/sink@0.3.0#commit
func exportCommit(label, labelLen uint32, epoch uint64, handle, handleLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		transaction := Transaction{liftString(label, labelLen), epoch}
		verdict, err := instance.Commit(transaction, slices.Clone(abi.List[byte]{At: handle, Len: handleLen}.Slice()))
		return words{uint32(verdict)}, err
	})
}

//go:wasmexport weir:sink/joint@0.3.0#commit-all
func exportCommitAll(all, allLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		var decided []Decided
		for _, each := range (abi.List[hostDecided]{At: all, Len: allLen}).Slice() {
			decided = append(decided, Decided{Transaction{abi.String(each.label), each.epoch}, slices.Clone(each.handle.Slice())})
		}
		verdicts, err := instance.CommitAll(decided)
		list := abi.Lend(verdicts)
		return words{list.At, list.Len}, err
	})
}

//go:wasmexport weir:sink/sink@0.3.0#abort
func exportAbort(label, labelLen uint32, epoch uint64) uint32 {
	return answerOpened(func() (words, error) {
		return nil, instance.Abort(Transaction{liftString(label, labelLen), epoch})
	})
}
