package weirtls

import (
	"bytes"
	"crypto/x509"
	"unsafe"

	"weir/internal/abi"
	"weir/internal/wasi"
)

//go:wasmimport weir:trust/certificates@0.1.0 authorities
func authorities(result unsafe.Pointer)

func init() {
	wasi.Lock()
	defer wasi.Unlock()
	roots := x509.NewCertPool()
	authorities(wasi.Out)
	for _, der := range wasi.Result[abi.List[abi.List[byte]]](0).Slice() {
		// Go skips an unreadable certificate in a system's list, too.
		if root, err := x509.ParseCertificate(bytes.Clone(der.Slice())); err == nil {
			roots.AddCert(root)
		}
	}
	x509.SetFallbackRoots(roots)
}
