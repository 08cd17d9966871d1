import json
import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

import weir
from weir.description import describe
from weir.testing import Driver, batch, types

CASES = json.loads((Path(__file__).parents[2] / "tests/changes.json").read_bytes())
calls: list[tuple[str, Sequence[weir.Change]]] = []


@dataclass
class Config:
    rejects: list[int] = field(default_factory=list)


class Store(weir.Changes):
    name = "store"

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.rejects = config.rejects
        return weir.Profile("memory")

    def upsert(self, changes: Sequence[weir.Change]) -> weir.Rejections:
        return self.call("upsert", changes)

    def delete(self, changes: Sequence[weir.Change]) -> weir.Rejections:
        return self.call("delete", changes)

    def call(self, name: str, changes: Sequence[weir.Change]) -> weir.Rejections:
        calls.append((name, changes))
        bad = [index for index, change in enumerate(changes) if "bad" in change.json]
        return (weir.Rejection(index, "no") for index in bad + self.rejects)


class Versioned(Store):
    compares_versions = True


@pytest.fixture(autouse=True)
def afterwards() -> Iterator[None]:
    yield
    calls.clear()
    types()


def run(case: dict[str, Any]) -> list[str]:
    types(*case["types"])
    setup = weir.Setup(
        format=weir.Format.CSV if "csv" in case else weir.Format.JSON,
        unordered=case.get("unordered", ""),
        replay="replay" in case,
    )
    sink = Driver(Versioned if "versions" in case else Store, case["config"], setup)
    records = batch([record and record.encode() for record in case.get("records", [])])
    rejections = sink.deliver(records)
    if "later_types" in case:
        types(*case["later_types"])
        sink.deliver(records)
    return [f"{rejection.index} {rejection.reason}" for rejection in rejections]


def shown(change: weir.Change) -> str:
    version = "" if change.version is None else f"@{change.version}"
    return f"{change.key_text}{version}={change.json}"


@pytest.mark.parametrize("case", CASES, ids=[case["name"] for case in CASES])
def test_the_cases_of_all_sdks(case: dict[str, Any]) -> None:
    if "refused" in case:
        with pytest.raises(weir.Refused) as error:
            run(case)
        assert case["refused"] in str(error.value)
    else:
        assert run(case) == case.get("rejected", [])
    seen = [" ".join([name, *map(shown, changes)]) for name, changes in calls]
    assert seen == case.get("calls", [])


def test_values_have_their_types() -> None:
    types("id: long key", "d: double", "m: decimal", "inf: float")
    record = (
        b'{"id":"9007199254740993","d":1,"m":0.10,"inf":"-Infinity",'
        b'"any":{"a":[9007199254740993,0.5,18446744073709551615,true,null]}}'
    )
    Driver(Store, {}).deliver(batch([record]))
    [(_, [change])] = calls
    items = [2**53 + 1, 0.5, "18446744073709551615", True, None]
    row = {"id": 2**53 + 1, "d": 1.0, "m": "0.10", "inf": -math.inf, "any": {"a": items}}
    assert (repr(change.row), change.key) == (repr(row), {"id": 2**53 + 1})
    assert type(change.row["m"]) is str


@pytest.mark.parametrize("rejects", [[1], [0, 0]])
def test_a_wrong_index_is_a_bug(rejects: list[int]) -> None:
    types("id: long key")
    with pytest.raises(weir.Broken):
        Driver(Store, {"rejects": rejects}).deliver(batch([b'{"id":1}'] * 2))


def test_a_committer_needs_no_types_and_lets_late_requests_pass() -> None:
    start = time.monotonic()
    sink = Driver(Store, {}, weir.Setup(role=weir.Role.COMMITTER, call_limit_ms=100))
    sink.abort("one")
    assert time.monotonic() - start >= 0.05
    assert (sink.profile.settle_ms, sink.profile.gaps) == (1000, True)


def test_only_a_sink_that_compares_versions_offers_them_and_a_replay() -> None:
    plain, versioned = (json.loads(describe(sink).config_schema) for sink in (Store, Versioned))
    assert list(plain["properties"]) == ["rejects", "deleted"]
    assert list(versioned["properties"]) == ["rejects", "deleted", "version"]
    assert ("x-weir-checks-replay" in plain, versioned["x-weir-checks-replay"]) == (False, True)
