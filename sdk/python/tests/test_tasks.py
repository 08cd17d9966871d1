"""A call fails if it leaves asyncio work behind."""

import asyncio
import socket
import threading
from collections.abc import Callable, Coroutine, Iterator
from typing import Any

import pytest
from sinks import NoConfig, simple_sink

import weir
from weir.testing import Driver, batch

Work = Callable[[], Coroutine[Any, Any, object]]

# A library is any code outside of the project's folder.
LIBRARY: dict[str, Any] = {"asyncio": asyncio}
SOURCE = """
async def read(): await asyncio.sleep(60)
async def connect(): return asyncio.create_task(read())
async def spawn(coroutine): return asyncio.create_task(coroutine)
"""
exec(compile(SOURCE, "/library/client.py", "exec"), LIBRARY)


@pytest.fixture
def runner() -> Iterator[asyncio.Runner]:
    with asyncio.Runner() as runner:
        yield runner


@pytest.fixture(params=["a new loop", "a kept loop"])
def run(request: pytest.FixtureRequest, runner: asyncio.Runner) -> Any:
    return runner.run if request.param == "a kept loop" else asyncio.run


def sink_of(run: Any, *works: Work) -> Driver:
    """Each batch runs the next of the works."""
    due = list(works)

    def write(_: weir.Batch) -> None:
        run(due.pop(0)())

    return Driver(simple_sink(write), {})


def deliver(run: Any, work: Work) -> None:
    sink_of(run, work).deliver(batch([b"a"]))


async def send() -> None:
    await asyncio.sleep(60)


async def fail() -> None:
    raise ConnectionResetError("the server has left")


async def forgets_a_task() -> object:
    return asyncio.create_task(send())


async def forgets_a_task_with_a_coroutine_of_a_library() -> object:
    return asyncio.create_task(LIBRARY["read"]())


async def forgets_a_task_that_a_library_starts() -> object:
    return await LIBRARY["spawn"](send())


async def forgets_a_gather() -> object:
    return asyncio.gather(send(), send())


async def forgets_a_timer() -> object:
    return asyncio.get_running_loop().call_later(60, print)


@pytest.mark.parametrize(
    "work",
    [
        forgets_a_task,
        forgets_a_task_with_a_coroutine_of_a_library,
        forgets_a_task_that_a_library_starts,
        forgets_a_gather,
        forgets_a_timer,
    ],
)
def test_pending_work_fails_the_call(run: Any, work: Work) -> None:
    with pytest.raises(weir.Broken, match=r"^test_tasks.py:\d+: the method returned while"):
        deliver(run, work)


@pytest.mark.parametrize("work", [forgets_a_task, forgets_a_timer])
@pytest.mark.parametrize("remedy", [weir.background, lambda pending: pending.cancel()])
def test_work_may_be_cancelled_or_stay_in_the_background(run: Any, work: Work, remedy: Any) -> None:
    async def follows_the_advice() -> None:
        remedy(await work())

    deliver(run, follows_the_advice)


def test_a_task_on_a_loop_that_never_runs_fails_the_call(runner: asyncio.Runner) -> None:
    with pytest.raises(weir.Broken, match="`send` was pending"):
        deliver(lambda work: runner.get_loop().create_task(work), send)


def test_a_later_run_in_the_same_call_may_finish_a_task(runner: asyncio.Runner) -> None:
    async def start() -> object:
        return asyncio.create_task(asyncio.sleep(0.01))

    deliver(lambda work: runner.get_loop().run_until_complete(runner.run(work)), start)


@pytest.mark.parametrize(
    "start",
    [
        lambda: asyncio.create_task(fail()),
        lambda: asyncio.gather(fail()),
        lambda: asyncio.get_running_loop().call_soon(fail().send, None),
    ],
)
def test_an_exception_that_nothing_awaits_fails_the_call(run: Any, start: Any) -> None:
    async def work() -> None:
        start()

    with pytest.raises(weir.Unavailable, match="the server has left"):
        deliver(run, work)


def test_a_handled_exception_does_not_fail_the_call(run: Any) -> None:
    async def work() -> None:
        await asyncio.gather(fail(), fail(), return_exceptions=True)

    deliver(run, work)


def test_the_reader_of_a_library_lasts_only_on_a_kept_loop(runner: asyncio.Runner) -> None:
    with pytest.raises(weir.Broken, match="library's task `read` was pending"):
        deliver(asyncio.run, LIBRARY["connect"])
    sink = sink_of(runner.run, LIBRARY["connect"], fail)
    sink.deliver(batch([b"a"]))
    with pytest.raises(weir.Unavailable):
        sink.deliver(batch([b"b"]))
    assert len(asyncio.all_tasks(runner.get_loop())) == 1


def test_the_tasks_of_a_failed_call_do_not_continue(runner: asyncio.Runner) -> None:
    async def work() -> None:
        await asyncio.gather(send(), fail())

    with pytest.raises(weir.Unavailable):
        deliver(runner.run, work)
    assert asyncio.all_tasks(runner.get_loop()) == set()


def test_a_background_task_that_fails_later_fails_that_call(runner: asyncio.Runner) -> None:
    event = asyncio.Event()

    async def read() -> None:
        await event.wait()
        await fail()

    async def start() -> None:
        weir.background(asyncio.create_task(read()))

    sink = sink_of(runner.run, start)
    sink.deliver(batch([b"a"]))
    event.set()
    with pytest.raises(weir.Unavailable, match="the server has left"):
        sink.begin("next")


def test_a_kept_loop_sees_a_closed_connection_before_the_next_call(runner: asyncio.Runner) -> None:
    client, server = socket.socketpair()
    streams: list[Any] = []

    async def connect() -> None:
        streams.extend(await asyncio.open_connection(sock=client))

    async def look() -> None:
        assert streams[0].at_eof()
        streams[1].close()

    sink = sink_of(runner.run, connect, look)
    sink.deliver(batch([b"a"]))
    server.close()
    sink.deliver(batch([b"b"]))


def test_buffered_bytes_are_sent_before_the_call_returns(run: Any) -> None:
    size, received = 4 << 20, []
    client, server = socket.socketpair()
    server.settimeout(20)

    async def work() -> None:
        _, writer = await asyncio.open_connection(sock=client)
        writer.write(bytes(size))
        writer.close()

    with server, server.makefile("rb") as file:
        reader = threading.Thread(target=lambda: received.append(len(file.read())))
        reader.start()
        deliver(run, work)
        reader.join()
    assert received == [size]


def test_a_client_of_a_closed_loop_gets_advice() -> None:
    async def connect() -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    with pytest.raises(weir.Broken, match=r"Create one `asyncio\.Runner` in `open`"):
        deliver(lambda work: asyncio.run(work).call_soon(print), connect)


def test_a_method_of_the_sink_cannot_be_async() -> None:
    class Forgetful(weir.Simple):
        name = "forgetful"

        def open(self, config: NoConfig, setup: weir.Setup) -> weir.Profile:
            return weir.Profile("nothing")

        def write(self, batch: weir.Batch) -> None: ...

        async def flush(self) -> None: ...  # type: ignore[override]

    with pytest.raises(TypeError, match=r"Forgetful\.flush cannot be `async`"):
        Driver(Forgetful, {})
