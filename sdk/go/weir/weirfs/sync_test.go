package weirfs_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"weir/weirfs"
)

func TestOnlyAFolderThatExistsIsSynced(t *testing.T) {
	folder := t.TempDir()
	if err := weirfs.SyncFolder(folder); err != nil {
		t.Fatal(err)
	}
	if err := weirfs.SyncFolder(filepath.Join(folder, "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("got %v", err)
	}
}
