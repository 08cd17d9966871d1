"""Constructors for the contract's error. The kind says who has to act. Each function returns an
exception to raise."""

import errno

from componentize_py_types import Err
from wit_world.imports.types import Error, ErrorKind

# Errors that only the operator can fix. Others, such as a full disk, may be temporary.
REFUSED = {errno.EACCES, errno.EPERM, errno.EROFS, errno.ENOENT}


def refused(message):
    """The operator has to change the configuration, a grant or a permission."""
    return Err(Error(ErrorKind.REFUSED, message, "", 0))


def conflict(message):
    """The label is not in the state that the host expects."""
    return Err(Error(ErrorKind.CONFLICT, message, "", 0))


def broken(message):
    """A bug in this plugin, or calls in an order that the contract forbids."""
    return Err(Error(ErrorKind.BROKEN, message, "", 0))


def from_os(error):
    """Classifies a file error."""
    if error.errno in REFUSED:
        kind = ErrorKind.REFUSED
    elif error.errno == errno.EEXIST:
        kind = ErrorKind.CONFLICT
    else:
        kind = ErrorKind.UNAVAILABLE
    return Err(Error(kind, str(error), errno.errorcode.get(error.errno, ""), 0))
