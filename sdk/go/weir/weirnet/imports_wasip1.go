package weirnet

import (
	"unsafe"

	"weir/internal/wasi"
)

//go:wasmimport wasi:sockets/instance-network@0.2.12 instance-network
func instanceNetwork() uint32

//go:wasmimport wasi:sockets/ip-name-lookup@0.2.12 resolve-addresses
func resolveAddresses(network uint32, name string, out unsafe.Pointer)

//go:wasmimport wasi:sockets/ip-name-lookup@0.2.12 [method]resolve-address-stream.subscribe
func subscribeLookup(lookup uint32) wasi.Pollable

//go:wasmimport wasi:sockets/ip-name-lookup@0.2.12 [method]resolve-address-stream.resolve-next-address
func nextAddress(lookup uint32, out unsafe.Pointer)

//go:wasmimport wasi:sockets/ip-name-lookup@0.2.12 [resource-drop]resolve-address-stream
func dropLookup(lookup uint32)

//go:wasmimport wasi:sockets/tcp-create-socket@0.2.12 create-tcp-socket
func createSocket(family uint32, out unsafe.Pointer)

// The arguments a to k are the fields of an ip-socket-address.
//
//go:wasmimport wasi:sockets/tcp@0.2.12 [method]tcp-socket.start-connect
func startConnect(socket, network, family, a, b, c, d, e, f, g, h, i, j, k uint32, out unsafe.Pointer)

//go:wasmimport wasi:sockets/tcp@0.2.12 [method]tcp-socket.subscribe
func subscribeSocket(socket uint32) wasi.Pollable

//go:wasmimport wasi:sockets/tcp@0.2.12 [method]tcp-socket.finish-connect
func finishConnect(socket uint32, out unsafe.Pointer)

//go:wasmimport wasi:sockets/tcp@0.2.12 [method]tcp-socket.local-address
func localAddress(socket uint32, out unsafe.Pointer)

//go:wasmimport wasi:sockets/tcp@0.2.12 [resource-drop]tcp-socket
func dropSocket(socket uint32)

//go:wasmimport weir:net/tls@0.1.0 handshake
func handshake(socket, input, output uint32, serverName string, timeoutMs uint32, out unsafe.Pointer)
