package weir

// What the two interfaces share. A module's exports are fixed before its code can run, so build.mk
// chooses one with a build tag. A released contract never changes, so they need no generator.

import (
	"weir/internal/abi"
	"weir/internal/crash"
)

// instance is nil until `open` has succeeded.
var instance *Instance

func describe() uint32 {
	abi.Enter()
	return abi.Leave(lowerDescription(exportedPlugin().Describe()))
}

func open(arguments uint32) uint32 {
	return answer(func() (words, error) {
		if instance != nil {
			return nil, Errorf(Broken, "open in an instance that is open")
		}
		setup := abi.Pointer[hostSetup](arguments).lift()
		abi.CallLimit = setup.CallLimit
		opened, profile, err := exportedPlugin().Open(setup)
		instance = opened
		return lowerProfile(profile), err
	})
}

func exportedPlugin() *Plugin {
	if exported == nil {
		panic("weir: no sink is exported; call weir.Export in an init function, because main never runs")
	}
	checkPattern(exported.description)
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
