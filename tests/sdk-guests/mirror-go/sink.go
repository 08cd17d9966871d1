// Command mirror answers with what the SDK has told it, for the engine's tests.
package main

import (
	"fmt"

	"weir"
)

type mirror struct{ setup weir.Setup }

func (m *mirror) Open(setup weir.Setup) (weir.Profile, error) {
	m.setup = setup
	return weir.Profile{
		Target: fmt.Sprintf("%s %t %t", setup.Unordered, setup.Updates, setup.Replay),
		Gaps:   true, JointCommit: true, MaxTransactionRecords: 100, MaxTransactionBytes: 2000, MaxPartBytes: 30000,
	}, nil
}

func (m *mirror) Begin(weir.Transaction) error { return nil }

func (m *mirror) Invoke(_ string, batch *weir.Batch) (rejections []weir.Rejection, _ error) {
	for i := range batch.Count {
		reason := fmt.Sprintf("%s %d %t", batch.ID(i), batch.Number(i), m.setup.InRepair())
		rejections = append(rejections, weir.Rejection{Index: i, Reason: reason})
	}
	return rejections, nil
}

func (m *mirror) Precommit(string) (weir.Prepared, error) { return weir.Prepared{}, nil }

func (m *mirror) Commit(_ weir.Transaction, handle []byte) (weir.Verdict, error) {
	causes := []weir.Cause{
		weir.CauseLockConflict, weir.CauseEpochTooLarge, weir.CauseNewColumns, weir.CauseAnswerLost,
		weir.CauseStoredNothing, weir.CausePartlyStored, weir.CauseUnknown, weir.CauseDataLost,
	}
	return weir.Unknown, fmt.Errorf("context: %w", weir.Errorf(weir.Refused, "asked to").WithCause(causes[handle[0]]))
}

func (m *mirror) CommitAll(all []weir.Decided) (verdicts []weir.Verdict, _ error) {
	for _, each := range all {
		verdict := weir.Lost
		if string(each.Handle) == fmt.Sprintf("%s %d", each.Label, each.Epoch) {
			verdict = weir.Committed
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts, nil
}

func (m *mirror) Abort(weir.Transaction) error { return nil }

func init() {
	weir.Export(weir.Bare[mirror](weir.About{Name: "mirror-go"}, weir.ExactlyOnce, "f").WithHint("x-weir-needs-fields", true))
}

func main() {}
