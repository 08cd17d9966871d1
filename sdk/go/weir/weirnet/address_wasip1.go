package weirnet

import (
	"context"
	"encoding/binary"
	"net/netip"
	"sync"

	"weir/internal/wasi"
)

// The cases of ip-address-family.
const (
	ipv4 = 0
	ipv6 = 1
)

var hostNetwork = sync.OnceValue(instanceNetwork)

// lookUp returns the host's addresses in that network. There is at least one.
func lookUp(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if resolveAddresses(hostNetwork(), host, wasi.Out); wasi.Failed() {
		return nil, wasi.Result[socketError](4)
	}
	lookup := wasi.Result[uint32](4)
	defer dropLookup(lookup)
	answered := subscribeLookup(lookup)
	defer answered.Drop()
	var found []netip.Addr
	for {
		nextAddress(lookup, wasi.Out)
		switch {
		case wasi.Failed() && wasi.Result[socketError](2) == wouldBlock:
			if err := wasi.Wait(&answered, ctx.Err); err != nil {
				return nil, err
			}
		case wasi.Failed():
			return nil, wasi.Result[socketError](2)
		case wasi.Result[bool](2):
			ip := resultIP(wasi.Result[uint8](4), 6).Unmap()
			if network == "tcp" || ip.Is4() == (network == "tcp4") {
				found = append(found, ip)
			}
		case len(found) == 0:
			return nil, nameUnresolvable
		default:
			return found, nil
		}
	}
}

// localAddressOf returns the zero address if the connection has ended.
func localAddressOf(socket uint32) netip.AddrPort {
	if localAddress(socket, wasi.Out); wasi.Failed() {
		return netip.AddrPort{}
	}
	family, offset := wasi.Result[uint8](4), 10
	if family == ipv6 {
		offset = 16
	}
	return netip.AddrPortFrom(resultIP(family, offset), wasi.Result[uint16](8))
}

func resultIP(family uint8, offset int) netip.Addr {
	if family == ipv4 {
		return netip.AddrFrom4(wasi.Result[[4]byte](offset))
	}
	var bytes [16]byte
	for i, group := range wasi.Result[[8]uint16](offset) {
		binary.BigEndian.PutUint16(bytes[2*i:], group)
	}
	return netip.AddrFrom16(bytes)
}

// flatten returns the family and the fields of an ip-socket-address.
func flatten(address netip.AddrPort) (family uint32, fields [11]uint32) {
	fields[0] = uint32(address.Port())
	bytes := address.Addr().AsSlice()
	if address.Addr().Is4() {
		for i, octet := range bytes {
			fields[1+i] = uint32(octet)
		}
		return ipv4, fields
	}
	// The flow comes before the groups, and the scope after them.
	for i := range 8 {
		fields[2+i] = uint32(binary.BigEndian.Uint16(bytes[2*i:]))
	}
	return ipv6, fields
}
