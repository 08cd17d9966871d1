package main

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	"weir"
	"weir/weirfs"
)

// Folder is the target. Its exported fields are the sink's config.
type Folder struct {
	Directory string `doc:"The folder for the records, by its name in grant.folders."`
}

// Open runs in every instance, so it must change nothing at the target.
func (f *Folder) Open(weir.Setup) (weir.Profile, error) {
	if info, err := os.Stat(f.Directory); err != nil || !info.IsDir() {
		return weir.Profile{}, weir.Errorf(weir.Refused,
			"there is no folder %s; add `grant: { folders: { %[1]s: ./out } }` to the sink", f.Directory)
	}
	return weir.Profile{Target: "folder:" + f.Directory, Gaps: true}, nil
}

func (f *Folder) path(name string) string { return filepath.Join(f.Directory, name) }

// sync makes the names of the folder's files durable.
func (f *Folder) sync() error { return weirfs.SyncFolder(f.Directory) }

// Replace never shows half a file. The temporary name is random, because another instance may
// write the same file.
func (f *Folder) Replace(name string, content []byte) error {
	temporary := f.path("." + rand.Text() + ".tmp")
	err := appendDurably(temporary, content)
	if err == nil {
		err = os.Rename(temporary, f.path(name))
	}
	if err != nil {
		os.Remove(temporary)
	}
	return err
}

// appendDurably creates the file if it is missing.
func appendDurably(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Sync(), file.Close())
}

// WhyNoLine says why a value cannot be a line of a file, or returns "".
func WhyNoLine(value []byte) string {
	switch {
	case value == nil:
		return "the value is null"
	case bytes.IndexByte(value, '\n') >= 0:
		return "the value holds a line feed"
	}
	return ""
}
