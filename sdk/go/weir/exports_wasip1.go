package weir

// The functions of weir:sink/sink@0.2.0. A released contract never changes, so they need no generator.

import (
	"slices"
	"time"

	"weir/internal/abi"
	"weir/internal/crash"
)

// instance is nil until `open` has succeeded.
var instance *Instance

// Linters do not know that go:wasmexport uses a function.
var _ = []any{exportDescribe, exportOpen, exportBegin, exportInvoke, exportPrecommit, exportCommit, exportAbort}

//go:wasmexport weir:sink/sink@0.2.0#describe
func exportDescribe() uint32 {
	abi.Enter()
	return abi.Leave(lowerDescription(exportedPlugin().Describe()))
}

//go:wasmexport weir:sink/sink@0.2.0#open
func exportOpen(pipeline, pipelineLen, sink, sinkLen, lane, lanes, role, format,
	columns, columnsLen, config, configLen, callLimitMs uint32) uint32 {
	return answer(func() (words, error) {
		if instance != nil {
			return nil, Errorf(Broken, "open in an instance that is open")
		}
		abi.CallLimit = time.Duration(callLimitMs) * time.Millisecond
		opened, profile, err := exportedPlugin().Open(Setup{
			Pipeline:  liftString(pipeline, pipelineLen),
			Sink:      liftString(sink, sinkLen),
			Lane:      int(lane),
			Lanes:     int(lanes),
			Role:      Role(role),
			Format:    Format(format),
			Columns:   liftStrings(columns, columnsLen),
			Config:    liftString(config, configLen),
			CallLimit: abi.CallLimit,
		})
		instance = opened
		return lowerProfile(profile), err
	})
}

//go:wasmexport weir:sink/sink@0.2.0#begin
func exportBegin(label, labelLen uint32, epoch uint64) uint32 {
	return answerOpened(func() (words, error) {
		return nil, instance.Begin(Transaction{liftString(label, labelLen), epoch})
	})
}

//go:wasmexport weir:sink/sink@0.2.0#invoke
func exportInvoke(arguments uint32) uint32 {
	return answerOpened(func() (words, error) {
		rejections, err := instance.Invoke(abi.Pointer[invokeArguments](arguments).lift())
		return lowerRejections(rejections), err
	})
}

//go:wasmexport weir:sink/sink@0.2.0#precommit
func exportPrecommit(label, labelLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		prepared, err := instance.Precommit(liftString(label, labelLen))
		return lowerPrepared(prepared), err
	})
}

//go:wasmexport weir:sink/sink@0.2.0#commit
func exportCommit(label, labelLen uint32, epoch uint64, handle, handleLen uint32) uint32 {
	return answerOpened(func() (words, error) {
		transaction := Transaction{liftString(label, labelLen), epoch}
		verdict, err := instance.Commit(transaction, slices.Clone(abi.List[byte]{At: handle, Len: handleLen}.Slice()))
		return words{uint32(verdict)}, err
	})
}

//go:wasmexport weir:sink/sink@0.2.0#abort
func exportAbort(label, labelLen uint32, epoch uint64) uint32 {
	return answerOpened(func() (words, error) {
		return nil, instance.Abort(Transaction{liftString(label, labelLen), epoch})
	})
}

func exportedPlugin() *Plugin {
	if exported == nil {
		panic("weir: no sink is exported; call weir.Export in an init function, because main never runs")
	}
	return exported
}

func answerOpened(call func() (words, error)) uint32 {
	return answer(func() (words, error) {
		if instance == nil {
			return nil, Errorf(Broken, "a call before open")
		}
		return call()
	})
}

// answer makes a call, and returns the address of its result.
func answer(call func() (words, error)) uint32 {
	abi.Enter()
	value, failure := guard(call)
	if failure != nil {
		return abi.Leave(lowerResult(false, lowerError(failure)))
	}
	return abi.Leave(lowerResult(true, value))
}

// guard turns a panic into an error with the author's line, and logs the stack.
func guard(call func() (words, error)) (value words, failure *Error) {
	defer func() {
		if cause := recover(); cause != nil {
			place, stack := crash.Trace()
			failure = Errorf(Broken, "panic at %s: %v", place, cause)
			Logf("%s", stack)
		}
	}()
	value, err := call()
	return value, AsError(err)
}
