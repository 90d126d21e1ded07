# SPDX-License-Identifier: GPL-2.0-or-later
"""A task of twins.py. It serves gRPC, with the methods of etcd that etcdctl needs, or HTTP/1.1.

    twin_task.py grpc|http1 PING_MS ADDRESS:PORT...

A call is named KIND.ID. The task prints "ran NAME" when it begins a call, "done NAME" when it has answered, and "left NAME" when
it learns that the caller has gone. The input "go" ends the calls that wait, and "bye" ends them with UNAVAILABLE.

    quick    answers at once
    hold     waits before its answer
    stream   sends one message, and waits
    chat     is a stream whose caller has not ended its own side
    flood    sends messages without an end, and prints "stalled" when nobody takes them
"""
import asyncio
import contextlib
import re
import sys
from collections.abc import AsyncIterator, Iterator
from typing import Any

import grpc

FLOOD, STALL_S = b"x" * 65536, 1
WATCH_CREATED, WATCH_EVENT = bytes.fromhex("0a001801"), bytes.fromhex("0a005a0612040a026869")  # the event puts the key "hi"
next_order: asyncio.Future[str]


def say(*words: str) -> None:
    sys.stdout.write(" ".join(words) + "\n")
    sys.stdout.flush()


@contextlib.contextmanager
def running(request: bytes) -> Iterator[tuple[str, asyncio.Future[str]]]:
    """Gives the kind of the call, and the next order."""
    name = re.findall(rb"[a-z]+\.\d+", request)[0].decode()
    say("ran", name)
    try:
        yield name.partition(".")[0], next_order
    except (asyncio.CancelledError, GeneratorExit, ConnectionError):
        say("left", name)
        raise
    say("done", name)


@contextlib.contextmanager
def watching_stall() -> Iterator[None]:
    timer = asyncio.get_running_loop().call_later(STALL_S, say, "stalled")
    yield
    timer.cancel()


async def wait_order(order: asyncio.Future[str], call: Any) -> None:
    if await asyncio.shield(order) == "bye":
        await call.abort(grpc.StatusCode.UNAVAILABLE, "the task stops")


async def unary(request: bytes, call: Any) -> bytes:
    with running(request) as (kind, order):
        if kind == "hold":
            await wait_order(order, call)
        return b""


async def stream(request: bytes, call: Any) -> AsyncIterator[bytes]:
    with running(request) as (kind, order):
        yield WATCH_EVENT
        while kind == "flood":
            with watching_stall():
                yield FLOOD
        await wait_order(order, call)


async def chat(requests: AsyncIterator[bytes], call: Any) -> AsyncIterator[bytes]:
    with running(await anext(requests)) as (_, order):
        yield WATCH_CREATED
        yield WATCH_EVENT
        await wait_order(order, call)


async def serve_grpc(ping_ms: int, addresses: list[str]) -> Any:
    options = [("grpc.http2.min_ping_interval_without_data_ms", 0), ("grpc.http2.max_pings_without_data", 0)]
    if ping_ms:
        options += [("grpc.keepalive_time_ms", ping_ms), ("grpc.keepalive_timeout_ms", ping_ms)]
    server = grpc.aio.server(options=options)
    server.add_generic_rpc_handlers([
        grpc.method_handlers_generic_handler("etcdserverpb.KV", {
            "Put": grpc.unary_unary_rpc_method_handler(unary), "Stream": grpc.unary_stream_rpc_method_handler(stream)}),
        grpc.method_handlers_generic_handler("etcdserverpb.Watch", {"Watch": grpc.stream_stream_rpc_method_handler(chat)})])
    for address in addresses:
        server.add_insecure_port(address)
    await server.start()
    return server


async def wait_order_or_close(order: asyncio.Future[str], reader: asyncio.StreamReader) -> None:
    closed: asyncio.Future[Any] = asyncio.ensure_future(reader.read(1))
    await asyncio.wait([order, closed], return_when=asyncio.FIRST_COMPLETED)
    if closed.done():
        raise closed.exception() or ConnectionResetError()
    closed.cancel()
    await asyncio.wait([closed])


async def answer_http1(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with running(await reader.readuntil(b"\r\n\r\n")) as (kind, order):
        if kind == "hold":
            await wait_order_or_close(order, reader)
        writer.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nhi\n\r\n")
        while kind == "flood":
            writer.write(b"%x\r\n%s\r\n" % (len(FLOOD), FLOOD))
            with watching_stall():
                await writer.drain()
        if kind == "stream":
            await wait_order_or_close(order, reader)
        writer.write(b"0\r\n\r\n")


async def on_http1(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(EOFError, ConnectionError):
        while True:
            await answer_http1(reader, writer)


async def serve_http1(addresses: list[str]) -> Any:
    places = [address.split(":") for address in addresses]
    return [await asyncio.start_server(on_http1, host, int(port), reuse_port=True, backlog=2048) for host, port in places]


async def main(protocol: str, ping_ms: str, *addresses: str) -> None:
    global next_order
    loop = asyncio.get_running_loop()
    next_order = loop.create_future()
    servers = await (serve_grpc(int(ping_ms), list(addresses)) if protocol == "grpc" else serve_http1(list(addresses)))
    say("ready")
    while servers and (line := await loop.run_in_executor(None, sys.stdin.readline)):
        next_order.set_result(line.strip())
        next_order = loop.create_future()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
