# SPDX-License-Identifier: GPL-2.0-or-later
"""Both ends of HTTP/1.1 and HTTP/2 behind one interface. Unlike a library, it also ends a message before its declared length.

An exchange is one request with its answer. Headers have the names of HTTP/2: ":method", ":path", ":authority" and ":status".
"""
import asyncio
import contextlib
import struct
from collections.abc import Callable
from typing import Protocol

import hpack

Headers = list[tuple[str, str]]
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, ACK, END_HEADERS = 1, 1, 4
NO_ERROR, REFUSED_STREAM, CANCEL = 0, 7, 8
INITIAL_WINDOW_SIZE, FRAME_MAX, WINDOW = 4, 16384, 1 << 30


class Broken(Exception):
    """The peer has reset the stream or closed the connection."""


class Refused(Broken):
    """The peer says that it has not begun with the request."""


def value(headers: Headers, name: str) -> str:
    return next((v for k, v in headers if k == name), "")


class Exchange(Protocol):
    trailers: Headers

    async def send_head(self, headers: Headers, end: bool = False) -> None: ...
    async def send(self, data: bytes) -> None: ...
    async def end(self, trailers: Headers | None = None) -> None: ...
    async def head(self) -> Headers: ...

    async def read(self) -> bytes:
        """The next part of the body; empty at its end."""

    def reset(self, code: int = CANCEL) -> None: ...


async def read_all(x: Exchange) -> bytes:
    parts = []
    while part := await x.read():
        parts.append(part)
    return b"".join(parts)


class Http1:
    """A connection, which is also its current exchange. After the status 101 it carries plain bytes."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, begin: bytes = b""):
        self.reader, self.writer, self.begin = reader, writer, begin
        self.trailers: Headers = []
        self.usable, self.tunnel, self.sends_chunks, self.reads_chunks, self.left = True, False, False, False, 0

    async def write(self, data: bytes) -> None:
        self.writer.write(data)
        with contextlib.suppress(OSError):  # the next read says so
            await self.writer.drain()

    async def send_head(self, headers: Headers, end: bool = False) -> None:
        status = value(headers, ":status")
        self.tunnel = status == "101"
        self.sends_chunks = not end and not self.tunnel and not value(headers, "content-length")
        lines = [f"HTTP/1.1 {status} X"] if status else [f"{value(headers, ':method')} {value(headers, ':path')} HTTP/1.1", f"host: {value(headers, ':authority')}"]
        lines += [f"{k}: {v}" for k, v in headers if k[0] != ":"] + ["transfer-encoding: chunked"] * self.sends_chunks
        await self.write("\r\n".join([*lines, "", ""]).encode())

    async def send(self, data: bytes) -> None:
        await self.write(b"%x\r\n%s\r\n" % (len(data), data) if self.sends_chunks else data)

    async def end(self, trailers: Headers | None = None) -> None:
        if self.sends_chunks:
            await self.write(b"0\r\n\r\n")

    async def until(self, end: bytes) -> str:
        try:
            return (await self.reader.readuntil(end)).removesuffix(end).decode()
        except (OSError, EOFError) as e:
            raise Broken(repr(e)) from None

    async def head(self) -> Headers:
        first, *lines = (self.begin.decode() + await self.until(b"\r\n\r\n")).split("\r\n")
        self.begin, words = b"", first.split()
        headers = [(":status", words[1])] if first.startswith("HTTP/") else [(":method", words[0]), (":path", words[1])]
        headers += [(k.lower(), v.strip()) for k, _, v in (line.partition(":") for line in lines)]
        self.tunnel, self.reads_chunks = words[1] == "101", bool(value(headers, "transfer-encoding"))
        self.left = int(value(headers, "content-length") or 0)
        self.usable &= value(headers, "connection") != "close" and not self.tunnel
        return headers

    async def read(self) -> bytes:
        if self.reads_chunks and not self.left:
            self.left = int(await self.until(b"\r\n") or await self.until(b"\r\n"), 16)
            if not self.left:
                self.reads_chunks = bool(await self.until(b"\r\n"))
        if not self.left and not self.tunnel:
            return b""

        try:
            data = await self.reader.read(65536 if self.tunnel else self.left)
        except OSError as e:
            raise Broken(repr(e)) from None
        if not data and not self.tunnel:
            raise Broken(f"closed {self.left} bytes before the end")
        self.left -= 0 if self.tunnel else len(data)
        return data

    def reset(self, code: int = CANCEL) -> None:
        self.usable = False
        self.writer.close()


class Stream:
    """An exchange of HTTP/2."""

    def __init__(self, conn: "Http2", number: int = 0):
        self.conn, self.number, self.window = conn, number, conn.initial_window
        self.got: asyncio.Queue[Headers | bytes | Broken] = asyncio.Queue()
        self.trailers: Headers = []
        self.ended = False  # by the peer
        self.code: int | None = None  # of the reset

    async def send_head(self, headers: Headers, end: bool = False) -> None:
        if not self.number:
            if not self.conn.usable:
                raise Refused("GOAWAY")
            self.number = max(self.conn.streams, default=-1) + 2
            self.conn.streams[self.number] = self
        block = self.conn.encoder.encode(headers, huffman=False)
        for at in range(0, len(block), FRAME_MAX):
            flags = END_HEADERS * (at + FRAME_MAX >= len(block)) | END_STREAM * (end and not at)
            self.conn.frame(CONTINUATION if at else HEADERS, flags, self.number, block[at:at + FRAME_MAX])

    async def send(self, data: bytes) -> None:
        while data and self.code is None:
            n = min(len(data), FRAME_MAX, self.window, self.conn.window)
            if n <= 0:
                self.conn.changed.clear()
                await self.conn.changed.wait()
                continue
            self.conn.frame(DATA, 0, self.number, data[:n])
            data, self.window, self.conn.window = data[n:], self.window - n, self.conn.window - n

    async def end(self, trailers: Headers | None = None) -> None:
        if self.code is None and trailers:
            await self.send_head(trailers, end=True)
        elif self.code is None:
            self.conn.frame(DATA, END_STREAM, self.number)

    async def next(self) -> Headers | bytes:
        item = await self.got.get()
        if isinstance(item, Broken):
            raise item
        return item

    async def head(self) -> Headers:
        item = await self.next()
        assert isinstance(item, list)
        return item

    async def read(self) -> bytes:
        while isinstance(item := await self.next(), list):
            self.trailers = item
        return item

    def reset(self, code: int = CANCEL) -> None:
        if self.code is None:
            self.code = code
            self.conn.frame(RST_STREAM, 0, self.number, struct.pack("!I", code))

    def was_reset(self, code: int) -> None:
        self.code = code if self.code is None else self.code
        self.got.put_nowait((Refused if code == REFUSED_STREAM else Broken)(f"reset with the code {code}"))


class Http2:
    """A connection. A server has accept, which gets each new stream, and has read the preface."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, accept: Callable[[Stream], None] | None = None):
        self.reader, self.writer, self.accept = reader, writer, accept
        self.encoder, self.decoder, self.block = hpack.Encoder(), hpack.Decoder(1 << 20), b""
        self.streams: dict[int, Stream] = {}
        self.window = self.initial_window = 65535
        self.changed, self.usable, self.ends = asyncio.Event(), True, False

        writer.write(b"" if accept else PREFACE)
        self.frame(SETTINGS, 0, 0, struct.pack("!HI", INITIAL_WINDOW_SIZE, WINDOW))
        self.frame(WINDOW_UPDATE, 0, 0, struct.pack("!I", WINDOW))
        self.reading = asyncio.create_task(self.read_frames())

    def frame(self, kind: int, flags: int, number: int, payload: bytes = b"") -> None:
        if not self.writer.is_closing():
            self.writer.write(struct.pack("!IBI", len(payload) << 8 | kind, flags, number) + payload)

    async def read_frames(self) -> None:
        with contextlib.suppress(OSError, EOFError):
            while True:
                first, flags, number = struct.unpack("!IBI", await self.reader.readexactly(9))
                payload = await self.reader.readexactly(first >> 8)
                if number:
                    self.of_stream(first & 255, flags, number, payload)
                else:
                    self.of_connection(first & 255, flags, payload)
                self.changed.set()

        self.usable = False
        for s in self.streams.values():
            s.was_reset(-1)
        self.changed.set()
        self.writer.close()

    def of_connection(self, kind: int, flags: int, payload: bytes) -> None:
        if kind == WINDOW_UPDATE:
            self.window += int.from_bytes(payload, "big")
        elif kind == PING and not flags:
            self.frame(PING, ACK, 0, payload)
        elif kind == SETTINGS and not flags:
            window = next((v for key, v in struct.iter_unpack("!HI", payload) if key == INITIAL_WINDOW_SIZE), self.initial_window)
            for s in self.streams.values():
                s.window += window - self.initial_window
            self.initial_window = window
            self.frame(SETTINGS, ACK, 0)
        elif kind == GOAWAY and not self.accept:
            self.usable = False
            for s in self.streams.values():
                if s.number > int.from_bytes(payload[:4], "big"):
                    s.was_reset(REFUSED_STREAM)

    def of_stream(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        if number not in self.streams and self.accept:
            self.streams[number] = Stream(self, number)
            self.accept(self.streams[number])
        s = self.streams[number]

        if kind == WINDOW_UPDATE:
            s.window += int.from_bytes(payload, "big")
        elif kind == RST_STREAM:
            s.was_reset(int.from_bytes(payload, "big"))
        if kind not in (DATA, HEADERS, CONTINUATION):
            return

        self.ends = self.ends if kind == CONTINUATION else bool(flags & END_STREAM)
        if kind != DATA:
            self.block += payload
            if not flags & END_HEADERS:
                return
            s.got.put_nowait(list(self.decoder.decode(self.block)))
            self.block = b""
        elif payload:
            s.got.put_nowait(payload)
        if self.ends:
            s.ended = True
            s.got.put_nowait(b"")
