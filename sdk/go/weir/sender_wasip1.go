//go:build weir_deferred

package weir

// The functions of weir:deferred/sender@0.1.0.

import "weir/internal/abi"

func checkPattern(description Description) {
	if !description.Deferred {
		panic("weir: the sink is not deferred; remove `PATTERN := deferred` from the Makefile")
	}
}

// Linters do not know that go:wasmexport uses a function.
var _ = []any{exportDescribe, exportOpen, exportSend}

//go:wasmexport weir:deferred/sender@0.1.0#describe
func exportDescribe() uint32 { return describe() }

//go:wasmexport weir:deferred/sender@0.1.0#open
func exportOpen(pipeline, pipelineLen, sink, sinkLen, lane, lanes, role, format,
	columns, columnsLen, config, configLen, callLimitMs uint32) uint32 {
	return open(pipeline, pipelineLen, sink, sinkLen, lane, lanes, role, format, columns, columnsLen, config, configLen, callLimitMs)
}

//go:wasmexport weir:deferred/sender@0.1.0#send
func exportSend(key, keyLen, format, columns, columnsLen, part, partLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		batches := abi.List[hostBatch]{At: part, Len: partLen}.Slice()
		runs := make([]*Batch, len(batches))
		for i := range batches {
			runs[i] = batches[i].lift()
		}
		return nil, instance.Send(liftString(key, keyLen), Input{Format(format), liftStrings(columns, columnsLen)}, runs...)
	})
}
