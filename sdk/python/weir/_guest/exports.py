"""Converts the contract's calls to those of an `Instance`.

A value of the wrong type would crash the bindings without a useful message, so each is checked.
"""

# The bindings of a deferred sink lack the types of transactions.
from __future__ import annotations

import contextlib
import functools
import json
import linecache
import traceback
from collections.abc import Callable
from pathlib import PurePath
from typing import TYPE_CHECKING, Any, Concatenate

from componentize_py_types import Err
from wit_world.imports import weir_sink_types as wit

from .. import log
from ..batch import Batch, Column, Headers
from ..contract import Format, Framing, Guarantee, Profile, Rejection, Role, Setup, Transaction
from ..deferred import Deferred
from ..description import describe
from ..errors import Broken, Error, cause_of
from ..failure import SDK, explain, headline
from ..instance import DeferredInstance, Instance, Opened, TableInstance
from ..sink import Plugin, Sink
from ..table import Table
from .streams import deadline

if TYPE_CHECKING:
    from wit_world.exports.joint import Decided

MAX_U32 = 2**32 - 1
# The host cuts texts at this many bytes, and ends an instance whose answer is huge.
MAX_MESSAGE = 4096
MAX_REASON = 1024
TRACEBACK_FRAMES = 8


def _call[E: Common[Any], **P, T](
    method: Callable[Concatenate[E, P], T],
) -> Callable[Concatenate[E, P], T]:
    """Starts the call's clock, and turns each exception into the contract's error."""

    @functools.wraps(method)
    def call(self: E, /, *arguments: P.args, **keywords: P.kwargs) -> T:
        deadline.restart()
        try:
            return method(self, *arguments, **keywords)
        except BaseException as exception:
            error = explain(exception, self.sink)
            if error.kind == Broken.kind:
                _log_traceback(exception.__cause__ or exception)
            answer = _lower_error(error)
        raise Err(answer)

    return call


class Common[N: Opened[Any]]:
    """The functions that both interfaces have."""

    def __init__(self, sink: type[Plugin], instance: type[N]) -> None:
        self.sink = sink
        self._description = describe(sink)
        self._new_instance = instance
        self._instance: N | None = None

    def describe(self) -> wit.Description:
        sink, description = self.sink, self._description
        # The host ignores both in a deferred sink.
        guarantee = sink.guarantee if issubclass(sink, Sink) else Guarantee.EXACTLY_ONCE
        formats = sink.handle_formats if issubclass(sink, Sink) else ()
        return wit.Description(
            sink.name,
            str(sink.version),
            description.summary,
            description.documentation,
            description.config_schema,
            wit.Guarantee[guarantee.name],
            list(formats),
            [wit.Need(need.name, need.why) for need in sink.needs],
        )

    @_call
    def open(self, setup: wit.Setup) -> wit.Profile:
        if self._instance:
            raise Broken("open was called twice")
        deadline.restart(setup.call_limit_ms)
        shape, config = self._description.config, json.loads(setup.config)
        self._instance = self._new_instance(self.sink, shape, config, _lift_setup(setup))
        return _lower_profile(self._instance.profile)

    def _opened(self) -> N:
        if not self._instance:
            raise Broken("the sink is not open")
        return self._instance


class DeferredExports(Common[DeferredInstance]):
    """The interface `weir:deferred/sender`."""

    def __init__(self, sink: type[Deferred]) -> None:
        super().__init__(sink, DeferredInstance)

    @_call
    def send(
        self,
        key: str,
        input: wit.Input,
        part: list[wit.RecordBatch],
        sent_before_s: int | None,
    ) -> None:
        runs = [_lift_batch(batch) for batch in part]
        self._opened().send(key, Format[input.format.name], input.columns, runs, sent_before_s)


class Exports[W: Instance](Common[W]):
    """The interfaces `weir:sink/sink` and `weir:sink/joint`."""

    @_call
    def begin(self, transaction: wit.Transaction, repair: bool) -> None:
        self._opened().begin(Transaction(transaction.label, transaction.epoch, repair))

    @_call
    def invoke(self, label: str, batch: wit.RecordBatch) -> list[wit.Rejection]:
        return _lower_rejections(self._opened().invoke(label, _lift_batch(batch)))

    @_call
    def precommit(self, label: str) -> wit.Prepared:
        prepared = self._opened().precommit(label)
        if not isinstance(prepared.handle, bytes):
            raise Broken(f"a handle must be bytes, not {type(prepared.handle).__name__}")
        records = prepared.records
        fits = records is not None and records <= MAX_U32
        return wit.Prepared(prepared.handle, _u32("records", records) if fits else None)

    @_call
    def commit(self, transaction: wit.Transaction, handle: bytes) -> wit.Verdict:
        verdict = self._opened().commit(Transaction(transaction.label, transaction.epoch), handle)
        return wit.Verdict[verdict.name]

    @_call
    def commit_all(self, decided: list[Decided]) -> list[wit.Verdict]:
        pairs = [(Transaction(d.transaction.label, d.transaction.epoch), d.handle) for d in decided]
        return [wit.Verdict[verdict.name] for verdict in self._opened().commit_all(pairs)]

    @_call
    def abort(self, transaction: wit.Transaction) -> None:
        self._opened().abort(Transaction(transaction.label, transaction.epoch))


def exports_of(sink: type[Plugin], pattern: str) -> Common[Any]:
    """Raises `TypeError` unless the class fits the `PATTERN` in the project's Makefile."""
    if issubclass(sink, Deferred) and pattern == "deferred":
        return DeferredExports(sink)
    if issubclass(sink, Table) and pattern == "table":
        from .table import TableExports  # Only a table sink has the bindings that it imports.

        return TableExports(sink, TableInstance)
    if issubclass(sink, Deferred | Table):
        needed = "deferred" if issubclass(sink, Deferred) else "table"
        raise TypeError(
            f"{sink.__name__} is a {needed} sink; add `PATTERN := {needed}` to the Makefile"
        )
    if pattern:
        raise TypeError(
            f"{sink.__name__} is no {pattern} sink; remove `PATTERN := {pattern}` from the Makefile"
        )
    return Exports(sink, Instance)


def _lift_setup(setup: wit.Setup) -> Setup:
    return Setup(
        pipeline=setup.pipeline,
        sink=setup.sink,
        lane=setup.lane,
        lanes=setup.lanes,
        role=Role[setup.role.name],
        format=Format[setup.input.format.name],
        columns=setup.input.columns,
        call_limit_ms=setup.call_limit_ms,
        unordered=setup.unordered,
        updates=setup.updates,
        replay=setup.replay,
    )


def _lift_batch(batch: wit.RecordBatch) -> Batch:
    def column(each: wit.Column) -> Column:
        return Column(each.bytes, each.ends, each.absent)

    keys, headers = batch.keys, batch.headers
    return Batch(
        batch.split,
        batch.first,
        batch.count,
        Framing[batch.framing.name],
        column(batch.values),
        column(keys) if keys else None,
        batch.timestamps,
        Headers(headers.ends, column(headers.names), column(headers.values)) if headers else None,
        batch.numbers,
    )


def _lower_profile(profile: Profile) -> wit.Profile:
    if isinstance(profile.also_known_as, str):
        raise Broken("`also_known_as` must be a list of names")
    lifetime, kept = profile.prepared_lifetime_s, profile.labels_kept_s
    return wit.Profile(
        target=_text(profile.target, MAX_MESSAGE),
        ends=bool(profile.ends),
        keys=bool(profile.keys),
        timestamps=bool(profile.timestamps),
        headers=bool(profile.headers),
        max_batch_bytes=_u32("max_batch_bytes", profile.max_batch_bytes),
        max_batch_records=_u32("max_batch_records", profile.max_batch_records),
        prepared_lifetime_s=None if lifetime is None else _u32("prepared_lifetime_s", lifetime),
        settle_ms=_u32("settle_ms", profile.settle_ms or 0),
        also_known_as=[_text(name, MAX_MESSAGE) for name in profile.also_known_as],
        labels_kept_s=None if kept is None else _u32("labels_kept_s", kept),
        gaps=bool(profile.gaps),
        joint_commit=bool(profile.joint_commit),
        max_transaction_records=_u32("max_transaction_records", profile.max_transaction_records),
        max_transaction_bytes=_u32("max_transaction_bytes", profile.max_transaction_bytes),
        max_part_bytes=_u32("max_part_bytes", profile.max_part_bytes),
    )


def _lower_rejections(rejections: list[Rejection]) -> list[wit.Rejection]:
    return [wit.Rejection(int(r.index), _text(r.reason, MAX_REASON)) for r in rejections]


def _lower_error(error: Error) -> wit.Error:
    cause = cause_of(error)
    return wit.Error(
        wit.ErrorKind[error.kind],
        _text(error, MAX_MESSAGE),
        _text(error.code, MAX_MESSAGE),
        min(max(error.retry_after_ms, 0), MAX_U32),
        wit.Cause[cause.name] if cause else None,
    )


def _text(value: object, limit: int) -> str:
    """A Python string can hold lone surrogates, which are not valid in UTF-8."""
    return str(value)[:limit].encode(errors="backslashreplace").decode()


def _u32(name: str, value: object) -> int:
    if not isinstance(value, int) or not 0 <= value <= MAX_U32:
        raise Broken(f"`{name}` must be an int from 0 to {MAX_U32}, not {value!r:.40}")
    return value


def _log_traceback(exception: BaseException) -> None:
    """Logs the innermost frames outside the SDK. An error carries only the log's last lines."""
    frames = [
        (frame.f_code, line)
        for frame, line in traceback.walk_tb(exception.__traceback__)
        if not PurePath(frame.f_code.co_filename).is_relative_to(SDK)
        and frame.f_globals is not vars(contextlib)
    ]
    if not frames:
        return
    log.info("Traceback (most recent call last):")
    for code, line in frames[-TRACEBACK_FRAMES:]:
        # The first part of a path is the builder's name for a folder of modules.
        file = code.co_filename.split("/", 2)[-1]
        log.info(f'  File "{file}", line {line}, in {code.co_name}')
        if source := linecache.getline(code.co_filename, line).strip():
            log.info(f"    {source}")
    log.info(_text(headline(exception), MAX_MESSAGE))
