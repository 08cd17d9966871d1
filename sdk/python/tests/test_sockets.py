"""`socket`, `select` and `ssl` inside a plugin."""

import errno
import gc
import http.client
import socket
from collections.abc import Iterator
from typing import Any

import pytest
from fake_host import Host
from sinks import simple_sink
from wit_world.imports import network, streams, tls

import weir
from weir._guest import addresses, pairs, ssl
from weir._guest.sockets import Socket, select, socketpair
from weir._guest.streams import deadline
from weir.failure import explain


@pytest.fixture(autouse=True)
def host(monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    host = Host()
    host.install(monkeypatch)
    deadline.restart(3_600_000)
    yield host
    if host.resources:
        gc.collect()
    assert host.resources == []


def connected() -> Socket:
    connection = Socket()
    connection.connect(("server", 9))
    return connection


def encrypted(**options: Any) -> ssl.SSLSocket:
    return ssl.SSLContext().wrap_socket(connected(), server_hostname="server", **options)


def test_names_have_addresses_of_both_families() -> None:
    found = [each[4] for each in addresses.getaddrinfo("server", "9")]
    assert found == [("::1", 9, 0, 0), ("127.0.0.1", 9)]
    assert [addresses.lift(addresses.lower(each)) for each in found] == found


def test_a_missing_grant_shows_its_line(host: Host) -> None:
    with pytest.raises(PermissionError, match=r'tcp: \["other:9"\]'):
        addresses.getaddrinfo("other", 9)
    host.connect_error = network.ErrorCode.ACCESS_DENIED
    with pytest.raises(PermissionError, match=r'tcp: \["\[::1\]:9"\]'):
        Socket(socket.AF_INET6).connect(("::1", 9))


def test_a_connect_that_does_not_block_reports_its_error_later(host: Host) -> None:
    host.connect_error = network.ErrorCode.CONNECTION_REFUSED
    with Socket() as connection:
        connection.setblocking(False)
        assert connection.connect_ex(("server", 9)) == errno.EINPROGRESS
        assert select([], [connection], []) == ([], [connection], [])
        assert connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ECONNREFUSED


def test_a_long_message_sends_its_short_part_first(host: Host) -> None:
    connected().sendall(bytearray(b"abc01234567890123456789"))
    assert host.sent == [b"abc", b"0123456789", b"0123456789"]


def test_a_file_outlives_its_socket(host: Host) -> None:
    host.incoming, host.ending = b"one\ntwo", streams.StreamError_Closed()
    with connected() as connection:
        assert connection.recv(2, socket.MSG_PEEK) == b"on"
        file = connection.makefile("rb")
    with file:
        assert list(file) == [b"one\n", b"two"]
    with pytest.raises(OSError, match="closed"):
        connection.recv(1)


@pytest.mark.parametrize("timeout", [None, 10**6])
def test_every_wait_ends_before_the_call_limit(host: Host, timeout: int | None) -> None:
    with connected() as connection:
        connection.settimeout(timeout)
        host.is_reading = False
        with pytest.raises(TimeoutError):
            connection.recv(1)
        with pytest.raises(TimeoutError):
            connection.sendall(b"a")
        with pytest.raises(TimeoutError):
            select([connection], [], [], timeout)
    assert max(host.waits_ns) < 3000 * 10**9


@pytest.mark.parametrize(("timeout", "names_limit"), [(None, True), (10**6, True), (1, False)])
def test_an_error_names_the_call_limit_if_that_ended_the_wait(
    timeout: int | None, names_limit: bool
) -> None:
    with connected() as connection:
        connection.settimeout(timeout)
        with pytest.raises(TimeoutError) as caught:
            connection.recv(1)
    of_library = ConnectionError("network error")
    of_library.__cause__ = caught.value
    error = explain(of_library, simple_sink(print))
    assert isinstance(error, weir.Unavailable)
    assert ("`limits.call`" in str(error)) == names_limit


def test_select_finds_the_ready_sockets(host: Host) -> None:
    with connected() as connection:
        number = connection.fileno()
        assert select([connection], [number], [], 1) == ([], [number], [])
        assert select([connection], [], [], 1) == ([], [], [])
        host.incoming = b"a"
        assert select([connection], [], []) == ([connection], [], [])


def test_the_garbage_collector_drops_a_connection_in_order() -> None:
    cycle: list[object] = [encrypted()]
    cycle.append(cycle)


def test_udp_is_not_supported() -> None:
    with pytest.raises(OSError, match="cannot use"):
        Socket(type=socket.SOCK_DGRAM)


def pair_over_loopback() -> tuple[Socket, Socket]:
    with Socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        client = Socket()
        client.connect(listener.getsockname())
        return client, listener.accept()[0]


def test_a_client_may_bind_to_any_address() -> None:
    with Socket() as connection:
        connection.bind(("", 0))
        connection.connect(("server", 9))
        assert connection.getpeername()[1] == 9


@pytest.mark.parametrize("make", [socketpair, pair_over_loopback])
def test_a_pair_wakes_a_select(make: Any) -> None:
    sender, receiver = make()
    with connected() as connection:
        assert select([connection, receiver], [sender], [], 1) == ([], [sender], [])
        sender.sendall(b"ab")
        assert select([connection, receiver], [], []) == ([receiver], [], [])
    assert receiver.recv(1) + receiver.recv(9) == b"ab"
    sender.setblocking(False)
    with pytest.raises(BlockingIOError):
        sender.sendall(bytes(pairs.MAX_UNREAD_BYTES + 1))
    sender.close()
    assert [len(receiver.recv(1 << 20)) for _ in range(2)] == [pairs.MAX_UNREAD_BYTES, 0]
    with pytest.raises(BrokenPipeError):
        receiver.send(b"a")


def test_a_plugin_is_no_server() -> None:
    with Socket() as listener:
        with pytest.raises(OSError, match="cannot use bind"):
            listener.bind(("127.0.0.1", 8080))
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        with pytest.raises(OSError, match="cannot use accept"):
            listener.accept()


def test_tls_can_follow_plain_messages(host: Host) -> None:
    with connected() as plain:
        plain.sendall(b"STARTTLS")
        secure = ssl.SSLContext().wrap_socket(plain, server_hostname="server")
    secure.sendall(b"secret")
    assert host.sent == [b"STARTTLS", "server", b"secret"]


def test_a_late_handshake_still_precedes_the_first_byte(host: Host) -> None:
    encrypted(do_handshake_on_connect=False).send(b"one")
    with ssl.SSLContext().wrap_socket(Socket()) as unconnected:
        unconnected.connect(("server", 9))
        unconnected.send(b"two")
    assert host.sent == ["server", b"one", "server", b"two"]


@pytest.mark.parametrize(
    ("failure", "kind"),
    [
        (tls.Failure_Refused("why"), ssl.SSLCertVerificationError),
        (tls.Failure_Unavailable("why"), ConnectionError),
    ],
)
def test_nothing_is_sent_after_a_failed_handshake(host: Host, failure: Any, kind: Any) -> None:
    host.tls_failure = failure
    with encrypted(do_handshake_on_connect=False) as secure:
        with pytest.raises(kind, match="TLS with server: why"):
            secure.sendall(b"secret")
        with pytest.raises(OSError, match="has failed"):
            secure.sendall(b"secret")
    assert host.sent == []


def test_tls_reads_raise_the_errors_of_ssl(host: Host) -> None:
    with encrypted() as secure:
        secure.setblocking(False)
        with pytest.raises(ssl.SSLWantReadError):
            secure.recv(1)
        host.ending = "peer closed connection without sending TLS close_notify"
        assert secure.recv(1) == b""
        host.ending = "received fatal alert: CertificateRequired"
        with pytest.raises(ssl.SSLCertVerificationError):
            secure.recv(1)


def test_settings_that_the_host_cannot_honour_are_refused() -> None:
    with pytest.raises(weir.Refused, match=r"grant\.ca_file"):
        ssl.create_default_context(cafile="ca.pem")
    context = ssl.SSLContext()
    with pytest.raises(weir.Refused, match=r"grant\.cert_file"):
        context.load_cert_chain("client.pem")
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    with pytest.raises(weir.Refused, match=r"TLS 1\.2"):
        context.wrap_socket(Socket())


def test_http_client_works_over_tls(host: Host) -> None:
    host.incoming = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
    client = http.client.HTTPConnection("server")
    client.sock = encrypted()
    client.request("POST", "/", b"body")
    assert client.getresponse().read() == b"ok"
    assert host.sent[-1] == b"body"


class Buffered:
    """A client that moves the bytes of an `SSLObject` itself, as asyncio does."""

    def __init__(self) -> None:
        self.socket = connected()
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = ssl.SSLContext().wrap_bio(self.incoming, self.outgoing, False, "server")

    def call(self, method: Any, *arguments: object) -> Any:
        for _ in range(3):
            try:
                return method(*arguments)
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                if data := self.socket.recv(100):
                    self.incoming.write(data)
                else:
                    self.incoming.write_eof()
        raise AssertionError("the call makes no progress")


def test_tls_over_buffers_encrypts_the_socket_before_the_first_byte(host: Host) -> None:
    client = Buffered()
    client.call(client.tls.write, b"secret")
    client.socket.send(client.outgoing.read())
    assert host.sent == ["server", b"secret"]
    host.incoming, host.ending = b"ok", "peer closed connection without sending TLS close_notify"
    assert client.call(client.tls.read) == b"ok"
    with pytest.raises(ssl.SSLEOFError):
        client.call(client.tls.read)


def test_tls_over_buffers_passes_nothing_on_after_a_failed_handshake(host: Host) -> None:
    host.tls_failure = tls.Failure_Refused("why")
    client = Buffered()
    for _ in range(2):
        with pytest.raises(ssl.SSLCertVerificationError, match="TLS with server: why") as caught:
            client.call(client.tls.write, b"secret")
        assert type(explain(caught.value, simple_sink(print))) is weir.Refused
    assert (host.sent, client.outgoing.pending) == ([], 0)


@pytest.mark.parametrize("reaches_the_socket", [False, True])
def test_tls_over_buffers_refuses_plain_text(reaches_the_socket: bool) -> None:
    client = Buffered()
    with pytest.raises(ssl.SSLWantReadError):
        client.tls.do_handshake()
    token = client.outgoing.read()
    if reaches_the_socket:
        client.socket.send(token)
        client.incoming.write(b"injected")
    client.incoming.write(token)
    with pytest.raises(ssl.SSLError, match="plain text"):
        client.tls.write(b"secret")
    assert client.outgoing.pending == 0
