//go:build weir_deferred

package weir

// The functions of weir:deferred/sender@0.2.0.

import (
	"time"

	"weir/internal/abi"
)

func checkPattern(description Description) {
	if !description.Deferred {
		panic("weir: the sink is not deferred; remove `PATTERN := deferred` from the Makefile")
	}
}

// Linters do not know that go:wasmexport uses a function.
var _ = []any{exportDescribe, exportOpen, exportSend}

//go:wasmexport weir:deferred/sender@0.2.0#describe
func exportDescribe() uint32 { return describe() }

//go:wasmexport weir:deferred/sender@0.2.0#open
func exportOpen(arguments uint32) uint32 { return open(arguments) }

//go:wasmexport weir:deferred/sender@0.2.0#send
func exportSend(key, keyLen, format, columns, columnsLen, part, partLen, wasSent, sentBeforeS uint32) uint32 {
	return answerOpened(func() (words, error) {
		batches := abi.List[hostBatch]{At: part, Len: partLen}.Slice()
		runs := make([]*Batch, len(batches))
		for i := range batches {
			runs[i] = batches[i].lift()
		}
		var sentBefore *time.Duration
		if wasSent != 0 {
			sentBefore = new(time.Duration(sentBeforeS) * time.Second)
		}
		return nil, instance.send(liftString(key, keyLen), Input{Format(format), liftStrings(columns, columnsLen)}, sentBefore, runs)
	})
}
