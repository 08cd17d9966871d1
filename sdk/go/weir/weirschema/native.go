//go:build !wasip1

package weirschema

import "log"

var pretended []Column

// Pretend sets the columns of all later batches. It works only in native tests.
func Pretend(columns ...Column) { pretended = columns }

func ask(bool) bool { return len(pretended) > 0 }

func columns(int) []Column { return pretended }

func plan(statement string) { log.Print(statement) }
