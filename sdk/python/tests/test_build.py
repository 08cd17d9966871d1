"""The build, with a stand-in for the slow builder."""

from pathlib import Path

import pytest

from weir._build import leak, packages, plugin, quick, wasm
from weir._guest import slot

PINS = [leak.LEAKING_BUILDER]
EXPORTS = wasm.sized(leak.POP_LIST) + b"\0\1" + wasm.sized(leak.DEALLOC_BYTES) + b"\0\2"
# It imports a memory, a table, a global and a function, and defines two functions.
RUNTIME = [
    (leak.TYPES, b"\1\x60\0\0"),
    (leak.IMPORTS, b"\4\1e\1m\2\1\1\x80\1\1e\1t\1\x70\0\1\1e\1g\3\x7f\0\1e\1f\0\0"),
    (leak.FUNCTIONS, b"\2\0\0"),
    (leak.EXPORTS, b"\2" + EXPORTS),
    (leak.CODE, b"\2\2\0\x0b\2\0\x0b"),
]
COMPONENT = wasm.with_sections(
    b"\0asm\x0d\0\1\0", [(leak.CORE_MODULE, wasm.with_sections(b"\0asm\1\0\0\0", RUNTIME))]
)


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("sink.py").touch()


def test_the_repair_exports_a_new_last_function() -> None:
    [(_, module)] = wasm.read_sections(leak.repair(COMPONENT, PINS[0]))
    sections = dict(wasm.read_sections(module))
    assert sections[leak.FUNCTIONS] == b"\3\0\0\1"
    assert sections[leak.EXPORTS] == b"\2" + EXPORTS.replace(b"\0\1", b"\0\3")
    assert sections[leak.CODE].startswith(b"\3\2\0\x0b\2\0\x0b")


def test_the_repair_refuses_another_builder() -> None:
    with pytest.raises(packages.BuildError):
        leak.repair(COMPONENT, "componentize-py==9")


def test_only_a_changed_input_starts_a_build(monkeypatch: pytest.MonkeyPatch) -> None:
    builds = []

    def componentize(*arguments: object) -> bytes:
        builds.append(arguments)
        return COMPONENT

    def is_built(world: str = "sink") -> bool:
        builds.clear()
        plugin.build(Path("a b/out.wasm"), [], Path("tools"), PINS, world)
        return bool(builds)

    monkeypatch.setattr(plugin, "_componentize", componentize)
    monkeypatch.setattr(packages, "tool", lambda *_: Path())
    assert [is_built(), is_built()] == [True, False]
    for name, is_input in [("helper.py", True), ("requirements.txt", True), ("test_a.py", False)]:
        Path(name).write_text("# new")
        assert is_built() == is_input
        Path(name).unlink()
        assert is_built() == is_input
    assert is_built("deferred")
    assert [file.name for file in Path("a b").iterdir()] == ["out.wasm"]


def test_a_quick_build_needs_the_builder_only_for_a_new_library(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    builds: list[dict[Path, bytes]] = []

    def componentize(_: Path, sources: dict[Path, bytes], *__: object) -> bytes:
        builds.append(sources)
        return COMPONENT + wasm.custom_section("memory", slot.empty())

    def build(source: str) -> bytes:
        Path("sink.py").write_text(source)
        quick.build(Path("out.wasm"), [], Path("tools"), PINS, "sink")
        return Path("out.wasm").read_bytes()

    monkeypatch.setattr(plugin, "_componentize", componentize)
    monkeypatch.setattr(packages, "tool", lambda *_: Path())
    Path("own.py").touch()
    build("import csv")
    assert b"import own, json" in build("import own, json\nimport re")
    build("from redis.client import Redis\nimport weir\nimport re")
    assert builds == [{Path(".imports"): b"csv"}, {Path(".imports"): b"re redis.client"}]
    build("#" * slot.SIZE)
    assert list(builds[2]) == [Path("own.py"), Path("sink.py")]


def test_the_build_takes_modules_packages_and_named_files() -> None:
    taken = ["a.sql", "lib/__init__.py", "lib/data/a.lua", "sink.py"]
    left = ["conftest.py", "out/a.py", "tests/__init__.py", "weir/__init__.py", ".tools/a.py"]
    for path in map(Path, taken + left):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    assert plugin.project_files([Path("a.sql")]) == list(map(Path, taken))
    with pytest.raises(packages.BuildError, match=r"b\.sql"):
        plugin.project_files([Path("b.sql")])


def test_a_failed_import_shows_the_authors_line() -> None:
    report = """Traceback (most recent call last):
  File "/tools/bin/componentize-py", line 8, in <module>
AssertionError: Traceback (most recent call last):
  File "/1/weir/_guest/app.py", line 50, in <module>
    import_sink()
  File "<frozen importlib._bootstrap>", line 1398, in _gcd_import
  File "/0/sink.py", line 3, in <module>
    import yaml
ModuleNotFoundError: No module named 'yaml'

Caused by:
    ModuleNotFoundError: No module named 'yaml'
"""
    assert plugin.tidy(report).splitlines()[1:] == [
        '  File "sink.py", line 3, in <module>',
        "    import yaml",
        "ModuleNotFoundError: No module named 'yaml'",
    ]
