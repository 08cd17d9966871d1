package weirtest

import (
	"strings"
	"testing"

	"weir/weirschema"
)

// Types sets the columns of the test's later batches, as a pipeline's `types` do:
//
//	weirtest.Types(t, "id: long key", "name: string")
func Types(t testing.TB, columns ...string) {
	all := make([]weirschema.Column, len(columns))
	for i, column := range columns {
		name, kind, _ := strings.Cut(column, ":")
		kind, isKey := strings.CutSuffix(kind, " key")
		kind, isRequired := strings.CutSuffix(kind, " required")
		all[i] = weirschema.Column{Name: name, Type: strings.TrimSpace(kind), Key: isKey, Required: isKey || isRequired}
	}
	weirschema.Pretend(all...)
	t.Cleanup(func() { weirschema.Pretend() })
}
