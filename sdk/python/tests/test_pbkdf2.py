"""The SDK's key derivation agrees with OpenSSL's."""

import hashlib

import pytest

from weir._guest.pbkdf2 import pbkdf2_hmac


@pytest.mark.parametrize("name", ["sha1", "sha256", "sha512"])
@pytest.mark.parametrize("length", [None, 1, 150])
@pytest.mark.parametrize("password", [b"", b"word" * 50])
def test_the_keys_are_equal(name: str, length: int | None, password: bytes) -> None:
    arguments = name, password, b"salt", 3, length
    assert pbkdf2_hmac(*arguments) == hashlib.pbkdf2_hmac(*arguments)
