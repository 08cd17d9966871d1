package main

import (
	"bytes"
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
	return weir.Profile{Target: "folder:" + f.Directory}, nil
}

func (f *Folder) path(name string) string { return filepath.Join(f.Directory, name) }

// sync makes the names of the folder's files durable.
func (f *Folder) sync() error { return weirfs.SyncFolder(f.Directory) }

// appendDurably creates the file if it is missing.
func appendDurably(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Sync(), file.Close())
}

// whyNoLine returns the reason for a rejection, or "" if the value can be a line of a file.
func whyNoLine(value []byte) string {
	switch {
	case value == nil:
		return "the value is null"
	case bytes.IndexByte(value, '\n') >= 0:
		return "the value holds a line feed"
	}
	return ""
}
