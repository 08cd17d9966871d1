package main

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"weir"
	"weir/weirtest"
)

// open returns a sink that writes to a new folder.
func open(t *testing.T) (sink *weirtest.Sink, directory string) {
	directory = t.TempDir()
	return weirtest.Open(t, plugin, map[string]any{"directory": directory}), directory
}

// wantFiles compares the names and contents of all files, hidden ones too.
func wantFiles(t *testing.T, directory string, want map[string]string) {
	t.Helper()
	entries, err := os.ReadDir(directory)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(directory, entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		got[entry.Name()] = string(content)
	}
	if !maps.Equal(got, want) {
		t.Fatalf("got the files %q, want %q", got, want)
	}
}

func TestAMissingFolderIsRefused(t *testing.T) {
	weirtest.Types(t, "id: long key") // A sink for changes checks its key first.
	_, _, err := plugin.Open(weirtest.Setup(t, map[string]any{"directory": filepath.Join(t.TempDir(), "missing")}))
	weirtest.WantError(t, err, weir.Refused)
}
