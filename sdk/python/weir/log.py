"""The host logs each line of stderr."""

import logging
import sys


def info(message: object) -> None:
    """Logs a message."""
    sys.stderr.write(f"{message}\n")


def warn(message: object) -> None:
    """Logs a warning, which `weir check --connect` shows too."""
    for line in str(message).splitlines():
        info(f"warning: {line}")


class Handler(logging.Handler):
    """Passes the messages of the module `logging` to the host."""

    def emit(self, record: logging.LogRecord) -> None:
        try:
            (warn if record.levelno >= logging.WARNING else info)(self.format(record))
        except Exception:
            self.handleError(record)
