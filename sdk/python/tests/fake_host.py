"""WASI's sockets in memory. A wait that nothing can end times out at once."""

from dataclasses import dataclass, field
from typing import Any, Self

import pytest
from componentize_py_types import Err
from wit_world.imports import (
    certificates,
    instance_network,
    ip_name_lookup,
    monotonic_clock,
    network,
    poll,
    streams,
    tcp_create_socket,
    tls,
)

ROOM = 10


@dataclass
class Host:
    """What the network does, and what it has seen."""

    incoming: bytes = b""
    ending: Any = None
    """The error that follows `incoming`. Without one, the server stays silent."""
    is_reading: bool = True
    connect_error: network.ErrorCode | None = None
    tls_failure: tls.Failure | None = None
    sent: list[bytes | str] = field(default_factory=list)
    """Each write, and the name of each TLS handshake."""
    waits_ns: list[int] = field(default_factory=list)
    resources: list[Resource] = field(default_factory=list)

    def install(self, patch: pytest.MonkeyPatch) -> None:
        patch.setattr(instance_network, "instance_network", lambda: Resource(self))
        patch.setattr(ip_name_lookup, "resolve_addresses", self.look_up)
        patch.setattr(tcp_create_socket, "create_tcp_socket", lambda _: Tcp(self))
        patch.setattr(monotonic_clock, "subscribe_duration", self.timer)
        patch.setattr(poll, "poll", lambda all: [i for i, p in enumerate(all) if p.is_ready()])
        patch.setattr(certificates, "last_server", lambda: b"certificate")
        patch.setattr(tls, "handshake", self.handshake)

    def look_up(self, _: object, name: str) -> Answers:
        if name != "server":
            raise Err(network.ErrorCode.ACCESS_DENIED)
        return Answers(self)

    def timer(self, ns: int) -> Resource:
        self.waits_ns.append(ns)
        return Resource(self)

    def handshake(self, tcp: Tcp, input: Input, output: Output, name: str, _: int) -> Any:
        input.__exit__()
        output.__exit__()
        if self.tls_failure:
            raise Err(self.tls_failure)
        self.sent.append(name)
        return Input(self, tcp), Output(self, tcp)


class Resource:
    """Like the host, it fails if it is dropped twice, or before its children."""

    def __init__(self, host: Host, parent: Resource | None = None) -> None:
        self.host, self.parent = host, parent
        host.resources.append(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        assert all(other.parent is not self for other in self.host.resources)
        self.host.resources.remove(self)

    def is_ready(self) -> bool:
        return self.parent.is_ready() if self.parent else True

    def subscribe(self) -> Resource:
        return Resource(self.host, self)


class Cause(Resource):
    def __init__(self, host: Host, text: str) -> None:
        super().__init__(host)
        self.to_debug_string = lambda: text


class Answers(Resource):
    def __init__(self, host: Host) -> None:
        super().__init__(host)
        ips = (
            network.IpAddress_Ipv6((0, 0, 0, 0, 0, 0, 0, 1)),
            network.IpAddress_Ipv4((127, 0, 0, 1)),
        )
        self.resolve_next_address = iter([*ips, None]).__next__


class Tcp(Resource):
    def start_connect(self, *_: object) -> None:
        pass

    def finish_connect(self) -> tuple[Input, Output]:
        if self.host.connect_error:
            raise Err(self.host.connect_error)
        return Input(self.host, self), Output(self.host, self)


class Input(Resource):
    def is_ready(self) -> bool:
        return bool(self.host.incoming or self.host.ending)

    def read(self, size: int) -> bytes:
        host = self.host
        if not host.incoming and host.ending:
            if isinstance(host.ending, str):
                cause: Any = Cause(host, host.ending)
                raise Err(streams.StreamError_LastOperationFailed(cause))
            raise Err(host.ending)
        data, host.incoming = host.incoming[:size], host.incoming[size:]
        return data


class Output(Resource):
    room = 0

    def is_ready(self) -> bool:
        return self.host.is_reading

    def check_write(self) -> int:
        self.room = ROOM * self.host.is_reading
        return self.room

    def write(self, data: bytes) -> None:
        assert type(data) is bytes
        assert len(data) <= self.room
        self.room = 0
        self.host.sent.append(data)

    def flush(self) -> None:
        pass
