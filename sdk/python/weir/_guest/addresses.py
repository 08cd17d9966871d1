"""Looks up names, and converts addresses and network errors between Python and WASI."""

import errno
import ipaddress
import socket
import struct
from typing import Any

from componentize_py_types import Err
from wit_world.imports import instance_network, ip_name_lookup, network
from wit_world.imports.network import ErrorCode

from .streams import wait

Address = tuple[Any, ...]
ERRNOS = {
    ErrorCode.CONNECTION_REFUSED: errno.ECONNREFUSED,
    ErrorCode.CONNECTION_RESET: errno.ECONNRESET,
    ErrorCode.CONNECTION_ABORTED: errno.ECONNABORTED,
    ErrorCode.TIMEOUT: errno.ETIMEDOUT,
    ErrorCode.REMOTE_UNREACHABLE: errno.EHOSTUNREACH,
    ErrorCode.INVALID_ARGUMENT: errno.EINVAL,
    ErrorCode.INVALID_STATE: errno.ENOTCONN,
    ErrorCode.NEW_SOCKET_LIMIT: errno.EMFILE,
}
SERVICES = {"http": 80, "https": 443}


def getaddrinfo(
    host: str | bytes | None,
    port: str | bytes | int | None,
    family: int = 0,
    type: int = 0,
    proto: int = 0,
    flags: int = 0,
) -> list[tuple[socket.AddressFamily, socket.SocketKind, int, str, Address]]:
    """Replaces the function of `socket`. It returns only addresses for TCP."""
    name = host.decode() if isinstance(host, bytes) else host or "localhost"
    number = _port(port)
    found = []
    for ip in _look_up(name, number):
        its_family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
        address = (str(ip), number) if ip.version == 4 else (str(ip), number, 0, 0)
        if family in (0, its_family):
            found.append((its_family, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", address))
    if not found:
        raise socket.gaierror(socket.EAI_NONAME, f"{name} has no address of the wanted family")
    return found


def gethostbyname(host: str) -> str:
    """Replaces the function of `socket`."""
    return str(getaddrinfo(host, None, socket.AF_INET)[0][4][0])


def _port(port: str | bytes | int | None) -> int:
    text = port.decode() if isinstance(port, bytes) else str(port or 0)
    number = int(text) if text.isdecimal() else SERVICES.get(text, -1)
    if not 0 <= number <= 65535:
        raise socket.gaierror(socket.EAI_SERVICE, "the port must be a number from 0 to 65535")
    return number


def _look_up(name: str, port: int) -> list[ipaddress.IPv4Address | ipaddress.IPv6Address]:
    try:
        return [ipaddress.ip_address(name)]
    except ValueError:
        name = name if name.isascii() else name.encode("idna").decode()
    ips = []
    try:
        with (
            instance_network.instance_network() as net,
            ip_name_lookup.resolve_addresses(net, name) as answers,
        ):
            with answers.subscribe() as answered:
                wait([answered], None)
            while ip := answers.resolve_next_address():
                ips.append(_lift_ip(ip.value))
    except Err as error:
        if error.value is ErrorCode.ACCESS_DENIED:
            raise failure(error.value, f"{name}:{port or 'PORT'}") from None
        # An invalid name may be a URL with a password.
        shown = "an invalid name" if error.value is ErrorCode.INVALID_ARGUMENT else name
        raise socket.gaierror(socket.EAI_NONAME, f"cannot look up {shown}") from None
    return ips


def _lift_ip(parts: tuple[int, ...]) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    return ipaddress.ip_address(bytes(parts) if len(parts) == 4 else struct.pack("!8H", *parts))


def lift(address: network.IpSocketAddress) -> Address:
    """Returns the tuple that Python's sockets use."""
    ip, port = _lift_ip(address.value.address), address.value.port
    return (str(ip), port) if ip.version == 4 else (str(ip), port, 0, 0)


def lower(address: Address) -> network.IpSocketAddress:
    """Takes an address of `getaddrinfo`."""
    ip, port = ipaddress.ip_address(address[0]), address[1]
    if ip.version == 4:
        parts = struct.unpack("4B", ip.packed)
        return network.IpSocketAddress_Ipv4(network.Ipv4SocketAddress(port, parts))
    parts = struct.unpack("!8H", ip.packed)
    return network.IpSocketAddress_Ipv6(network.Ipv6SocketAddress(port, 0, parts, 0))


def show(address: Address) -> str:
    """Returns `host:port`, as a grant has it."""
    host, port = address[:2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def failure(code: ErrorCode, server: str) -> OSError:
    """Returns the exception that an ordinary socket would raise."""
    if code is ErrorCode.ACCESS_DENIED:
        return not_granted("tcp", server)
    return OSError(ERRNOS.get(code, errno.EIO), f"{server}: {code.name.lower().replace('_', ' ')}")


def not_granted(key: str, server: str) -> OSError:
    return PermissionError(errno.EACCES, f'the sink needs `grant: {{ {key}: ["{server}"] }}`')
