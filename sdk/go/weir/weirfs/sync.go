// Package weirfs has the one thing that package os cannot do in a plugin's granted folders.
package weirfs

import "io/fs"

// SyncFolder makes the names in a folder durable, after files were created, renamed or removed.
// In a plugin, [os.File.Sync] fails on a folder.
func SyncFolder(path string) error {
	if err := syncFolder(path); err != nil {
		return &fs.PathError{Op: "sync", Path: path, Err: err}
	}
	return nil
}
