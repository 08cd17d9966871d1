"""Replaces the module `ssl`, for clients. The host does the encryption.

The host uses TLS 1.2 or 1.3, and always checks the certificate and the server's name. So a setting
that weakens the checks has no effect. A setting that the host cannot honour is refused.
"""

import collections
import enum
import errno
import ipaddress
import os
from typing import Any

from wit_world.imports import certificates, tls

from ..errors import Refused
from .connection import Connection
from .sockets import TOKEN_BYTES, Socket, _by_number, handshakes
from .streams import Reader, Writer

OPENSSL_VERSION = "Weir"
OPENSSL_VERSION_INFO = (0, 0, 0, 0, 0)
OPENSSL_VERSION_NUMBER = 0
HAS_SNI = HAS_TLSv1_2 = HAS_TLSv1_3 = HAS_NEVER_CHECK_COMMON_NAME = True
HAS_ALPN = HAS_NPN = False
PROTOCOL_TLS = PROTOCOL_SSLv23 = 2
PROTOCOL_TLSv1_2 = 5
PROTOCOL_TLS_CLIENT = 16
SSL_ERROR_SSL, SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE, SSL_ERROR_EOF = 1, 2, 3, 8
NESTED_TLS = "a plugin cannot use TLS inside TLS"


class SSLError(OSError):
    library = reason = None

    def __str__(self) -> str:
        return self.strerror or super().__str__()


class SSLCertVerificationError(SSLError, ValueError):
    """One side has refused the other, so a retry does not help."""


class SSLWantReadError(SSLError): ...


class SSLWantWriteError(SSLError): ...


class SSLEOFError(SSLError): ...


class SSLSyscallError(SSLError): ...


class SSLZeroReturnError(SSLError): ...


CertificateError = SSLCertVerificationError


class VerifyMode(enum.IntEnum):
    CERT_NONE = 0
    CERT_OPTIONAL = 1
    CERT_REQUIRED = 2


class VerifyFlags(enum.IntFlag):
    VERIFY_DEFAULT = 0
    VERIFY_CRL_CHECK_LEAF = 0x4
    VERIFY_CRL_CHECK_CHAIN = 0xC
    VERIFY_X509_STRICT = 0x20
    VERIFY_X509_TRUSTED_FIRST = 0x8000
    VERIFY_X509_PARTIAL_CHAIN = 0x80000


class Options(enum.IntFlag):
    OP_NO_SSLv2 = 0
    OP_NO_TICKET = 1 << 14
    OP_NO_COMPRESSION = 1 << 17
    OP_NO_SSLv3 = 1 << 25
    OP_NO_TLSv1 = 1 << 26
    OP_NO_TLSv1_2 = 1 << 27
    OP_NO_TLSv1_1 = 1 << 28
    OP_NO_TLSv1_3 = 1 << 29
    OP_NO_RENEGOTIATION = 1 << 30


class TLSVersion(enum.IntEnum):
    MINIMUM_SUPPORTED = -2
    MAXIMUM_SUPPORTED = -1
    SSLv3 = 0x300
    TLSv1 = 0x301
    TLSv1_1 = 0x302
    TLSv1_2 = 0x303
    TLSv1_3 = 0x304


class Purpose(enum.Enum):
    SERVER_AUTH = enum.auto()
    CLIENT_AUTH = enum.auto()


globals().update({**VerifyMode.__members__, **VerifyFlags.__members__, **Options.__members__})
DefaultVerifyPaths = collections.namedtuple("DefaultVerifyPaths", "cafile capath")


class SSLContext:
    """Holds the settings, and checks them when a connection starts."""

    def __init__(self, protocol: int = PROTOCOL_TLS_CLIENT) -> None:
        self.protocol = protocol
        self.check_hostname = True
        self.hostname_checks_common_name = False
        self.post_handshake_auth = None
        self.verify_mode = VerifyMode.CERT_REQUIRED
        self.verify_flags = VerifyFlags.VERIFY_DEFAULT
        self.options = Options(0)
        self.minimum_version = TLSVersion.TLSv1_2
        self.maximum_version = TLSVersion.MAXIMUM_SUPPORTED

    def load_default_certs(self, purpose: Purpose = Purpose.SERVER_AUTH) -> None:
        """The host always trusts the public authorities."""

    def set_default_verify_paths(self) -> None:
        """The host always trusts the public authorities."""

    def set_alpn_protocols(self, protocols: object) -> None:
        """The host offers none, so the server selects none."""

    def load_verify_locations(
        self, cafile: object = None, capath: object = None, cadata: object = None
    ) -> None:
        """Takes only certifi's list of the public authorities, which the host trusts already."""
        if capath or cadata or not str(cafile).endswith("/certifi/cacert.pem"):
            raise Refused("a plugin cannot load authorities; name their file in `grant.ca_file`")

    def load_cert_chain(self, *_: object, **__: object) -> None:
        raise Refused("a plugin cannot load a certificate; use `grant.cert_file` and `key_file`")

    def set_ciphers(self, ciphers: str) -> None:
        raise Refused("a plugin cannot choose ciphers; remove that setting")

    def wrap_bio(
        self,
        incoming: MemoryBIO,
        outgoing: MemoryBIO,
        server_side: bool = False,
        server_hostname: str | bytes | None = None,
        session: object = None,
    ) -> SSLObject:
        """The library must move the bytes of the two buffers unchanged to and from a socket."""
        return SSLObject(incoming, outgoing, self, self._server_name(server_side, server_hostname))

    def wrap_socket(
        self,
        sock: Socket,
        server_side: bool = False,
        do_handshake_on_connect: bool = True,
        suppress_ragged_eofs: bool = True,
        server_hostname: str | bytes | None = None,
        session: object = None,
    ) -> SSLSocket:
        """Takes over a socket: a new one, or a connected one, also after plain messages."""
        name = self._server_name(server_side, server_hostname)
        secure = SSLSocket(sock, self, name, suppress_ragged_eofs)
        if secure._connection and do_handshake_on_connect:
            try:
                secure.do_handshake()
            except OSError:
                secure.close()
                raise
        return secure

    def check(self) -> None:
        """Refuses the settings that ask for more than the host does."""
        newest = (TLSVersion.TLSv1_3, TLSVersion.MAXIMUM_SUPPORTED)
        if self.minimum_version in newest or self.options & Options.OP_NO_TLSv1_2:
            raise Refused("a plugin cannot rule out TLS 1.2; do so at the server")
        if self.verify_flags & VerifyFlags.VERIFY_CRL_CHECK_CHAIN:
            raise Refused("a plugin cannot check revocation lists; remove that setting")

    def _server_name(self, server_side: bool, name: str | bytes | None) -> str | None:
        if server_side:
            raise Refused("a plugin cannot be a TLS server")
        self.check()
        return name.decode() if isinstance(name, bytes) else name


class SSLSession: ...


class _Client:
    """The handshake and the facts about the server, which `SSLSocket` and `SSLObject` share."""

    server_side = False
    server_hostname: str | None
    _certificate: bytes | None = None

    def getpeercert(self, binary_form: bool = False) -> Any:
        """The decoded form has only the name that the host has checked."""
        self.do_handshake()
        if binary_form:
            return self._certificate
        try:
            name = "IP Address", str(ipaddress.ip_address(self.server_hostname or ""))
        except ValueError:
            name = "DNS", self.server_hostname or ""
        return {"subjectAltName": (name,)}

    def do_handshake(self) -> None:
        raise NotImplementedError

    def selected_alpn_protocol(self) -> None:
        """The host offers none."""

    def version(self) -> None:
        """The host does not say."""

    def cipher(self) -> None:
        """The host does not say."""

    def compression(self) -> None:
        """The host offers none."""

    def get_channel_binding(self, cb_type: str = "tls-unique") -> None:
        """The host does not say."""

    def _encrypt(self, connection: Connection, timeout: float | None) -> None:
        name = self.server_hostname or connection.address[0]
        self.server_hostname = name if name.isascii() else name.encode("idna").decode()
        failure = connection.start_tls(self.server_hostname, timeout)
        if isinstance(failure, tls.Failure_Refused):
            raise SSLCertVerificationError(SSL_ERROR_SSL, f"TLS with {name}: {failure.value}")
        if failure:
            raise ConnectionAbortedError(errno.ECONNABORTED, f"TLS with {name}: {failure.value}")
        self._certificate = certificates.last_server()


def _raise_unless_ragged_end(error: ConnectionResetError) -> None:
    """Returns only if the server has closed the connection without the closing message of TLS."""
    # WASI has only text for these. TLS 1.3 refuses a client after the handshake.
    if "fatal alert" in str(error):
        raise SSLCertVerificationError(SSL_ERROR_SSL, error.strerror) from None
    if "close_notify" not in str(error):
        raise error


class MemoryBIO:
    """A buffer between an `SSLObject` and the library that owns the socket."""

    def __init__(self) -> None:
        self._bytes = bytearray()
        self._has_ended = False

    @property
    def pending(self) -> int:
        return len(self._bytes)

    @property
    def eof(self) -> bool:
        return self._has_ended and not self._bytes

    def read(self, size: int = -1, /) -> bytes:
        data = bytes(self._bytes if size < 0 else self._bytes[:size])
        del self._bytes[: len(data)]
        return data

    def write(self, data: Any, /) -> int:
        view = memoryview(data)
        self._bytes += view
        return view.nbytes

    def write_eof(self) -> None:
        self._has_ended = True


class SSLObject(_Client):
    """TLS for a library that moves the bytes itself, such as asyncio or anyio.

    Only the host can encrypt, and it needs the socket, which this object does not know. So the
    handshake is one random token. The socket that gets the token starts TLS instead of sending it,
    and returns it. Only after that does plain text pass through the buffers.
    """

    def __init__(
        self, incoming: MemoryBIO, outgoing: MemoryBIO, context: SSLContext, name: str | None
    ) -> None:
        self.context = context
        self.server_hostname = name
        self._incoming, self._outgoing = incoming, outgoing
        self._token = b""
        self._failure: Exception | None = None
        self._is_encrypted = self._is_established = self._has_ragged_end = False

    def do_handshake(self) -> None:
        if self._is_established:
            return
        if not self._token:
            self._token = os.urandom(TOKEN_BYTES)
            handshakes[self._token] = self
            self._outgoing.write(self._token)
        if not self._incoming.pending and not self._incoming.eof:
            raise SSLWantReadError(SSL_ERROR_WANT_READ, "the handshake would block")
        if self._failure:
            # Its context would be the `SSLWantReadError` that made the library send the token.
            raise self._failure from None
        if self._incoming.eof:
            raise SSLEOFError(SSL_ERROR_EOF, "the connection ended before the TLS handshake")
        # Bytes in front of the token came unencrypted, so anybody could have sent them.
        if not self._is_encrypted or self._incoming.read(TOKEN_BYTES) != self._token:
            self._failure = SSLError(SSL_ERROR_SSL, "plain text arrived during the TLS handshake")
            raise self._failure
        self._is_established = True

    def read(self, len: int = 1024, buffer: Any = None) -> bytes | int:
        self.do_handshake()
        if not self._incoming.pending and not self._incoming.eof:
            raise SSLWantReadError(SSL_ERROR_WANT_READ, "the read would block")
        if self._incoming.eof and self._has_ragged_end:
            raise SSLEOFError(SSL_ERROR_EOF, "the connection ended without TLS close_notify")
        if buffer is None:
            return self._incoming.read(len)
        with memoryview(buffer).cast("B") as view:
            size = min(len or view.nbytes, view.nbytes, self._incoming.pending)
            view[:size] = self._incoming.read(size)
        return size

    def write(self, data: Any) -> int:
        self.do_handshake()
        return self._outgoing.write(data)

    def pending(self) -> int:
        return self._incoming.pending if self._is_established else 0

    def unwrap(self) -> None:
        """Libraries call this before they close the socket. The connection stays encrypted."""

    def start(self, connection: Connection) -> None:
        """Blocks until the handshake has ended, or until the call's deadline."""
        try:
            if connection.encrypted:
                raise Refused(NESTED_TLS)
            self._encrypt(connection, None)
            self._is_encrypted = True
        except (SSLError, Refused) as error:
            self._failure = error
        except OSError as error:
            # Libraries expect only this class from a handshake.
            self._failure = SSLError(SSL_ERROR_SSL, error.strerror or str(error))

    def after_reset(self, error: ConnectionResetError) -> bytes:
        _raise_unless_ragged_end(error)
        self._has_ragged_end = True
        return b""


class SSLSocket(_Client, Socket):
    """Never sends plain text: a read or write starts the handshake if it is still due."""

    def __init__(
        self, plain: Socket, context: SSLContext, name: str | None, suppress_ragged_eofs: bool
    ) -> None:
        super().__init__(plain.family)
        plain._check_open()
        if plain._peeked:
            raise SSLError(SSL_ERROR_SSL, "the socket holds unread plain text")
        if plain._connection and plain._connection.encrypted:
            raise Refused(NESTED_TLS)
        self.context = context
        self.server_hostname = name
        self._suppress_ragged_eofs = suppress_ragged_eofs
        self._timeout, self._options = plain._timeout, plain._options
        if plain._connection:
            self._own(plain._disown())
        self._number = plain._number
        plain._real_close()
        _by_number[self._number] = self

    def connect(self, address: Any, /) -> None:
        self.server_hostname = self.server_hostname or address[0]
        super().connect(address)
        self.do_handshake()

    def do_handshake(self, block: bool = False) -> None:
        """Always blocks."""
        connection = self._connected()
        if not connection.encrypted:
            self._encrypt(connection, self._timeout or None)

    @property
    def _sslobj(self) -> SSLSocket:
        """httpx asks this private object for the protocol."""
        return self

    def send(self, data: Any, flags: int = 0, /) -> int:
        try:
            return super().send(data, flags)
        except BlockingIOError:
            raise SSLWantWriteError(SSL_ERROR_WANT_WRITE, "the write would block") from None

    def read(self, len: int = 1024, buffer: Any = None) -> bytes | int:
        return self.recv(len) if buffer is None else self.recv_into(buffer, len)

    def write(self, data: Any) -> int:
        return self.send(data)

    def pending(self) -> int:
        return len(self._peeked)

    def _streams(self) -> tuple[Reader, Writer]:
        self.do_handshake()
        return super()._streams()

    def _read(self, size: int) -> bytes:
        try:
            return super()._read(size)
        except BlockingIOError:
            raise SSLWantReadError(SSL_ERROR_WANT_READ, "the read would block") from None
        except ConnectionResetError as error:
            _raise_unless_ragged_end(error)
            if self._suppress_ragged_eofs:
                return b""
            raise SSLEOFError(SSL_ERROR_EOF, error.strerror) from None


def create_default_context(
    purpose: Purpose = Purpose.SERVER_AUTH,
    *,
    cafile: object = None,
    capath: object = None,
    cadata: object = None,
) -> SSLContext:
    context = SSLContext()
    if cafile or capath or cadata:
        context.load_verify_locations(cafile, capath, cadata)
    return context


def get_default_verify_paths() -> DefaultVerifyPaths:
    return DefaultVerifyPaths(None, None)


def _create_unverified_context(*_: object, **files: object) -> SSLContext:
    context = create_default_context(cafile=files.get("cafile"))
    if files.get("certfile"):
        context.load_cert_chain()
    return context


# The standard library's clients use these names.
_create_default_https_context = create_default_context
_create_stdlib_context = _create_unverified_context
