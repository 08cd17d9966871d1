package weirfs

// The host's adapter for WASI preview 1 syncs only files, so this calls wasi:filesystem itself.

import (
	"cmp"
	"path/filepath"
	"structs"
	"syscall"
	"unsafe"

	"weir/internal/abi"
	"weir/internal/wasi"
)

//go:wasmimport wasi:filesystem/preopens@0.2.12 get-directories
func grantedFolders(out unsafe.Pointer)

//go:wasmimport wasi:filesystem/types@0.2.12 [method]descriptor.open-at
func openAt(folder, pathFlags uint32, path string, openFlags, flags uint32, out unsafe.Pointer)

//go:wasmimport wasi:filesystem/types@0.2.12 [method]descriptor.sync
func syncDescriptor(descriptor uint32, out unsafe.Pointer)

//go:wasmimport wasi:filesystem/types@0.2.12 [resource-drop]descriptor
func dropDescriptor(descriptor uint32)

// The flags of open-at.
const (
	followLinks = 1
	onlyFolder  = 2
	forReading  = 1
)

type grant struct {
	_      structs.HostLayout
	folder uint32
	name   abi.List[byte]
}

func syncFolder(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	wasi.Lock()
	defer wasi.Unlock()
	// Grants may be nested. The innermost one counts, as in package os.
	var innermost uint32
	var rest, longest string
	grantedFolders(wasi.Out)
	for _, granted := range wasi.Result[abi.List[grant]](0).Slice() {
		defer dropDescriptor(granted.folder)
		name := filepath.Join("/", abi.String(granted.name))
		if below, err := filepath.Rel(name, path); err == nil && filepath.IsLocal(below) && len(name) > len(longest) {
			innermost, rest, longest = granted.folder, below, name
		}
	}
	if innermost == 0 {
		return syscall.ENOENT
	}
	if openAt(innermost, followLinks, rest, onlyFolder, forReading, wasi.Out); wasi.Failed() {
		return errnoOf(wasi.Result[uint8](4))
	}
	folder := wasi.Result[uint32](4)
	defer dropDescriptor(folder)
	if syncDescriptor(folder, wasi.Out); wasi.Failed() {
		return errnoOf(wasi.Result[uint8](1))
	}
	return nil
}

// errnoOf converts an error-code of wasi:filesystem.
func errnoOf(code uint8) syscall.Errno {
	return cmp.Or(map[uint8]syscall.Errno{
		0: syscall.EACCES, 6: syscall.EDQUOT, 20: syscall.ENOENT, 23: syscall.ENOSPC,
		24: syscall.ENOTDIR, 31: syscall.EPERM, 33: syscall.EROFS,
	}[code], syscall.EIO)
}
