package weir

import (
	"fmt"
	"os"
	"strings"
)

// Logf writes to the host's log. So does any other line on stderr, such as those of package log.
func Logf(format string, arguments ...any) { logLines("", fmt.Sprintf(format, arguments...)) }

// Warnf logs a warning, which `weir check --connect` shows too.
func Warnf(format string, arguments ...any) { logLines("warning: ", fmt.Sprintf(format, arguments...)) }

func logLines(prefix, text string) {
	for line := range strings.Lines(text) {
		fmt.Fprintln(os.Stderr, prefix+strings.TrimSuffix(line, "\n"))
	}
}
