"""The trials of asyncio, and of the libraries that need it."""

import asyncio
import ssl
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

import aiohttp
import httpx
import nats

import weir

TEXT = "Grüße"
# Longer than one write to a socket, and than the buffer of a transport.
LONG = TEXT * 100_000


async def with_streams(url: str) -> Any:
    """Uses TLS from the start and by `start_tls`, a timer, and a blocking function."""
    server = urlsplit(url)
    responses = []
    for is_late in (False, True):
        reader, writer = await asyncio.open_connection(
            server.hostname, server.port, ssl=not is_late
        )
        if is_late:
            await writer.start_tls(ssl.create_default_context(), server_hostname=server.hostname)
        try:
            await asyncio.wait_for(reader.read(1), 0.01)
        except TimeoutError:
            writer.writelines([await asyncio.to_thread(LONG.encode), b"\n\n"])
            responses.append((await reader.read()).decode().strip())
        writer.close()
        await writer.wait_closed()
    return "+".join(responses)


async def without_drain(url: str) -> Any:
    server = urlsplit(url)
    _, writer = await asyncio.open_connection(server.hostname, server.port)
    writer.write(f"{LONG}\n\n".encode())
    writer.close()


async def without_await(_: str) -> Any:
    return asyncio.create_task(asyncio.sleep(60))


async def with_aiohttp(url: str) -> Any:
    async with aiohttp.ClientSession(raise_for_status=True) as session:

        async def post() -> str:
            async with session.post(url, json=LONG) as response:
                return await response.text()

        # The test's server takes one connection at a time, and a handshake blocks the loop.
        async with asyncio.TaskGroup() as group:
            task = group.create_task(post())
        return task.result()


async def with_httpx(url: str) -> Any:
    async with httpx.AsyncClient() as client:
        return (await client.post(url, json=LONG)).raise_for_status().text


async def with_nats(url: str) -> Any:
    """Returns how many messages the stream has."""
    client = await nats.connect(url)
    try:
        info = await client.jetstream().add_stream(name="orders", subjects=["orders"])
        return f"{info.state.messages} messages"
    finally:
        await client.close()


class Stream:
    """Publishes to JetStream over one connection, which lasts across the calls of the sink."""

    def __init__(self, url: str) -> None:
        self.runner = asyncio.Runner()
        self.stream = self.runner.run(nats.connect(url)).jetstream()

    def put(self, batch: weir.Batch) -> None:
        self.runner.run(self.publish(batch))

    async def publish(self, batch: weir.Batch) -> None:
        async with asyncio.TaskGroup() as group:
            for record in batch:
                headers = {"Nats-Msg-Id": record.hash}
                group.create_task(self.stream.publish("orders", record.value, headers=headers))


TRIALS: dict[str, Callable[[str], Any]] = {
    "aiohttp": lambda url: asyncio.run(with_aiohttp(url)),
    "asyncio": lambda url: asyncio.run(with_streams(url)),
    "asyncio without await": lambda url: asyncio.run(without_await(url)),
    "asyncio without drain": lambda url: asyncio.run(without_drain(url)),
    "httpx with asyncio": lambda url: asyncio.run(with_httpx(url)),
    "nats-py": lambda url: asyncio.run(with_nats(url)),
    "nats-py without close": lambda url: asyncio.run(nats.connect(url)),
}
