"""Turns records into changes, and refuses a pipeline that would give a wrong copy."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from . import schema
from .batch import Batch
from .change import Change, boolean, family, integer, parse, text, typed
from .contract import Format, Rejection, Role, Setup
from .errors import Refused
from .log import warn

NO_KEY = "the records have no key; declare it in the pipeline, as in `types: { id: long key }`"
NO_JSON = "changes must be JSON; set the source's `format`, or add the step `format: { to: json }`"
NO_DELETED = (
    "the records have the field `__deleted`; write `deleted: __deleted` in the config, "
    "or `deleted: false` to keep every change as a row"
)
NO_REPLAY = (
    "without `version`, a replayed change could undo a newer one; "
    "update those rows at the source instead"
)
UNORDERED = "an older change of a key can arrive after a newer one"
NULL = "the value is null; if it is a tombstone, set `changes` at the source"
NO_OBJECT = "the record is no JSON object of valid Unicode, with at most 128 levels"


class Read(NamedTuple):
    """A change, and its record's position in the batch."""

    position: int
    is_delete: bool
    change: Change


class _InvalidError(Exception):
    """The reason for rejecting a record."""


class Reader:
    """Reads the batches of one instance. `config` has `deleted` and `version`, if they are set."""

    def __init__(self, config: Mapping[str, object], setup: Setup) -> None:
        deleted, version = config.get("deleted", False), config.get("version")
        if deleted is not False and not isinstance(deleted, str):
            raise Refused("`deleted` takes the name of a field, such as `__deleted`, or `false`")
        self._expects_marks = "deleted" in config
        # An option on Flink is always a string.
        self._mark = deleted if isinstance(deleted, str) and deleted != "false" else None
        self._version = None if version is None else str(version)
        self._key: list[str] = []
        has_types = schema.ask(keys=True)
        if setup.role is not Role.COMMITTER:
            self._check(setup, has_types)

    def _check(self, setup: Setup, has_types: bool) -> None:
        if setup.format is not Format.JSON:
            raise Refused(NO_JSON)
        columns = schema.columns()
        if not has_types or (columns and not any(column.key for column in columns)):
            raise Refused(NO_KEY)
        if self._version is not None:
            return
        if setup.replay and self._mark is not None:
            raise Refused(NO_REPLAY)
        if setup.unordered and setup.replay:
            warn(f"{UNORDERED}: {setup.unordered}")
        elif setup.unordered:
            raise Refused(f"{UNORDERED}: {setup.unordered}")

    def read(self, batch: Batch) -> tuple[list[Read], list[Rejection]]:
        """Rejects the records that are no valid changes."""
        self._columns = {column.name: column for column in schema.columns()}
        self._families = {name: family(column.type) for name, column in self._columns.items()}
        self._required = [c.name for c in self._columns.values() if c.key or c.required]
        self._keep_key(sorted(name for name, column in self._columns.items() if column.key))
        reads, rejections = [], []
        for position, record in enumerate(batch.values):
            try:
                reads.append(Read(position, *self._change(record)))
            except _InvalidError as reason:
                rejections.append(Rejection(position, str(reason)))
        return reads, rejections

    def _keep_key(self, key: list[str]) -> None:
        if not key:
            raise Refused(NO_KEY)
        if self._key and self._key != key:
            raise Refused(
                f"the key was ({', '.join(self._key)}), and is now ({', '.join(key)}), so old rows "
                "would stay; declare one key in the pipeline's `types`"
            )
        self._key = key

    def _change(self, record: bytes | None) -> tuple[bool, Change]:
        if record is None or (fields := parse(record)) is None:
            raise _InvalidError(NULL if record is None else NO_OBJECT)
        if not self._expects_marks and "__deleted" in fields:
            raise Refused(NO_DELETED)
        is_delete, version = self._take_mark(fields), self._version_of(fields)
        if is_delete:
            fields = {name: written for name, written in fields.items() if name in self._key}
        row = {}
        for name, written in fields.items():
            try:
                row[name], fields[name] = typed(self._families.get(name, ""), written)
            except ValueError:
                why = f"the value does not fit the type {self._columns[name].type}"
                raise _InvalidError(f"column {name}: {why}") from None
        for name in self._key if is_delete else self._required:
            if row.get(name) is None and name != self._mark:
                raise _InvalidError(f"column {name}: the value is missing or null")
            if name in self._key and isinstance(row.get(name), list | dict):
                raise _InvalidError(f"column {name}: a key cannot be a list or an object")
        parts = [text(fields.get(name)) for name in self._key]
        if len(parts) > 1:
            parts = [part.replace("\\", "\\\\").replace(",", "\\,") for part in parts]
        key = {name: row.get(name) for name in self._key}
        return is_delete, Change(key, ",".join(parts), version, row, fields)

    def _take_mark(self, fields: dict[str, Any]) -> bool:
        if self._mark is None:
            return False
        if (is_delete := boolean(text(fields.pop(self._mark, None)))) is None:
            raise _InvalidError(
                f"the field {self._mark} is missing, or neither true nor false; "
                "keep it in each `map` step, or correct `deleted`"
            )
        return is_delete

    def _version_of(self, fields: dict[str, Any]) -> int | None:
        if self._version is None:
            return None
        if (version := integer(text(fields.get(self._version)))) is None:
            raise _InvalidError(
                f"the field {self._version} is missing, or no long, "
                "but `version` needs it in every record"
            )
        return version
