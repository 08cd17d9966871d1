//go:build !wasip1

package weirfs

import (
	"errors"
	"os"
)

func syncFolder(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return errors.Unwrap(err)
	}
	defer folder.Close()
	return errors.Unwrap(folder.Sync())
}
