# SPDX-License-Identifier: GPL-2.0-or-later
"""A caller of twins.py, with one channel of gRPC's C core, or with HTTP/1.1. twin_caller.js is the same with grpc-js.

    twin_caller.py grpc|http1 PING_MS ADDRESS:PORT [HOST ROOT.pem]

The input is "call NAME DEADLINE_MS" or "cancel NAME". The output is "message NAME" for a stream's first message, and "end NAME STATUS".
twin_task.py explains the names. The caller stops reading a flood after its first message.
"""
import asyncio
import contextlib
import ssl
import sys
from pathlib import Path
from typing import Any

import grpc
from http_wire import Broken, Http1, read_all, value


def say(*words: str) -> None:
    print(*words, flush=True)


async def on_message(name: str) -> None:
    say("message", name)
    if name.startswith("flood"):
        await asyncio.Event().wait()


class Grpc:
    def __init__(self, ping_ms: int, address: str, host: str = "", root: str = "") -> None:
        options: list[tuple[str, Any]] = [("grpc.enable_http_proxy", 0)]
        if ping_ms:
            options += [("grpc.keepalive_time_ms", ping_ms), ("grpc.keepalive_timeout_ms", ping_ms), ("grpc.http2.max_pings_without_data", 0)]
        if host:
            options += [("grpc.default_authority", host), ("grpc.ssl_target_name_override", host)]
            self.channel = grpc.aio.secure_channel(f"ipv4:{address}", grpc.ssl_channel_credentials(Path(root).read_bytes()), options)
        else:
            self.channel = grpc.aio.insecure_channel(f"ipv4:{address}", options)

    async def call(self, name: str, seconds: float | None) -> str:
        if name.startswith(("quick", "hold")):
            call = self.channel.unary_unary("/etcdserverpb.KV/Put")(name.encode(), timeout=seconds)
        elif name.startswith("chat"):
            call = self.channel.stream_stream("/etcdserverpb.Watch/Watch")(timeout=seconds)
            await call.write(name.encode())
        else:
            call = self.channel.unary_stream("/etcdserverpb.KV/Stream")(name.encode(), timeout=seconds)

        try:
            with contextlib.suppress(grpc.RpcError):
                if hasattr(call, "read") and await call.read() is not grpc.aio.EOF:
                    await on_message(name)
                    while await call.read() is not grpc.aio.EOF:
                        pass
            return str((await call.code()).name)
        finally:
            call.cancel()


class Http:
    """It keeps connections, and repeats no request."""

    def __init__(self, address: str, host: str = "", root: str = "") -> None:
        self.address, self.host = address.split(":"), host
        self.tls = ssl.create_default_context(cafile=root) if host else None
        self.idle: list[Http1] = []

    async def connection(self) -> Http1:
        while self.idle:
            kept = self.idle.pop()
            if kept.usable and not kept.reader.at_eof():
                return kept
        return Http1(*await asyncio.open_connection(self.address[0], int(self.address[1]), ssl=self.tls, server_hostname=self.host or None))

    async def exchange(self, c: Http1, name: str) -> str:
        await c.send_head([(":method", "POST"), (":authority", self.host or "api"), (":path", f"/{name}"), ("content-length", "0")], end=True)
        try:
            status = value(await c.head(), ":status")
        except Broken:
            return "NO_ANSWER"
        try:
            if await c.read() and status == "200":
                await on_message(name)
            await read_all(c)
        except Broken:
            return "TRUNCATED"
        self.idle.append(c)
        return "OK" if status == "200" else status

    async def call(self, name: str, seconds: float | None) -> str:
        c = await self.connection()
        try:
            return await asyncio.wait_for(self.exchange(c, name), seconds)
        except TimeoutError:
            return "DEADLINE_EXCEEDED"
        finally:
            if c not in self.idle:
                c.reset()


async def main(protocol: str, ping_ms: str, *target: str) -> None:
    client: Grpc | Http = Grpc(int(ping_ms), *target) if protocol == "grpc" else Http(*target)
    calls: dict[str, asyncio.Task[None]] = {}

    async def call(name: str, deadline_ms: str) -> None:
        try:
            say("end", name, await client.call(name, int(deadline_ms) / 1000 or None))
        except asyncio.CancelledError:
            say("end", name, "CANCELLED")

    orders = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    say("ready")
    async for line in orders:
        verb, name, *rest = line.decode().split()
        if verb == "call":
            calls[name] = asyncio.create_task(call(name, *rest))
        else:
            calls[name].cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
