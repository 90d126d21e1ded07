# SPDX-License-Identifier: GPL-2.0-or-later
"""Mixed traffic through a real HAProxy, from a seed (MESH_SEED). support/bare_proxy.py has the picture.

    visitors ──► HAProxy, which is reloaded meanwhile ──► a task that speaks HTTP/1.1 and HTTP/2, and a login service
    visitors ───────────────────────────────────────────► the same task, as at a published port

Every request has a mark, and its cookies and both bodies repeat it. A task sends the next line of a stream only when the visitor has the
last one, so an answer that is held back ends the visit by its timeout.
"""
import asyncio
import contextlib
import os
import random
import re
import subprocess
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from bare_proxy import CLIENT, NODE, PATIENCE_S, PORT, Proxy, client_tls, haproxy_version, target
from http_wire import CANCEL, DATA, END_STREAM, NO_ERROR, PREFACE, Broken, Exchange, Headers, Http1, Http2, Refused, Stream, read_all, value
from machines import Network

TASK, GATE = "10.0.9.1", "10.0.9.2"
VISITS, AT_ONCE, RELOADS = int(os.environ.get("MESH_VISITS", 700)), 6, 5
SIZES = [0, 16, 1000, 16384, 23000, 70000, 600000]
HAPROXY_2 = haproxy_version() < (3, 0)  # the manual and the doctor name its faults
END_OF_CALL = CANCEL if HAPROXY_2 else NO_ERROR
LOGIN_PAGE = 19000
THREADS, PHOTO, VIDEO = 2, 8_000_000, 30_000_000  # the proxy holds a photo for a thread, but not a video
BODY_WAIT_S = 0.2  # the proxy waits longer for a short body before it refuses a request
MARK = re.compile(rb"<mark\d+>")


def filled(mark: str, size: int) -> bytes:
    return mark.encode() * (size // len(mark))


def session(mark: str) -> list[str]:
    return [f"session_{i}={filled(mark, 3900).decode()}" for i in range(3)]


# ---- the task ----

class Site:
    def __init__(self) -> None:
        self.faults: list[str] = []
        self.lines_read: dict[str, asyncio.Semaphore] = defaultdict(lambda: asyncio.Semaphore(0))
        self.connections, self.requests = 0, 0
        self.threads: dict[str, asyncio.Semaphore] = defaultdict(lambda: asyncio.Semaphore(THREADS))
        self.running: set[asyncio.Task[None]] = set()

    async def connected(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        with contextlib.closing(writer), contextlib.suppress(Broken, OSError, EOFError, asyncio.CancelledError):
            begin = await reader.readexactly(len(PREFACE))
            if begin == PREFACE:
                return await Http2(reader, writer, lambda s: self.running.add(asyncio.create_task(self.stream(s)))).reading
            c = Http1(reader, writer, begin)
            while c.usable and not c.tunnel:
                await self.serve(c)

    async def stream(self, s: Stream) -> None:
        with contextlib.suppress(Broken):
            await self.serve(s)

    def look(self, mark: str, data: bytes) -> bytes:
        if others := set(MARK.findall(data)) - {mark.encode()}:
            self.faults.append(f"the request {mark} has {others} in it: {data[:200]!r}")
        return data

    async def body(self, x: Exchange, mark: str) -> bytes:
        parts = []
        while part := await x.read():
            parts.append(self.look(mark, part))
        return b"".join(parts)

    async def serve(self, x: Exchange) -> None:
        head = await x.head()
        _, what, mark, size = value(head, ":path").split("/")
        self.requests += 1
        self.look(mark, repr(head).encode())
        if value(head, "x-forwarded-for") and (value(head, "http2-settings") or "h2c" in value(head, "upgrade")):
            self.faults.append(f"{mark} offers an upgrade that would lead past the routes")
        await getattr(self, what)(x, head, mark, int(size))

    async def answer(self, x: Exchange, status: int, body: bytes, *headers: tuple[str, str]) -> None:
        await x.send_head([(":status", str(status)), ("content-type", "text/html"), ("content-length", str(len(body))), *headers])
        await x.send(body)
        await x.end()

    async def page(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        await self.answer(x, 200, filled(mark, size))

    async def last(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        await self.answer(x, 200, filled(mark, size), *[("connection", "close")] * isinstance(x, Http1))
        if isinstance(x, Http1):
            x.reset()

    async def store(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        body = await self.body(x, mark)
        if body != filled(mark, size) and isinstance(x, Http1):  # with HTTP/2 the server compares the length itself
            self.faults.append(f"the upload {mark} seems whole with {len(body)} of {size} bytes")
        await self.answer(x, 201, f"{mark} {len(body)}".encode())

    async def queue(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        """Reads the body only when one of its few threads is free, as gunicorn does."""
        async with self.threads[mark]:
            got = 0
            while part := await x.read():
                got += len(part)
        await self.answer(x, 201, f"{mark} {got}".encode())

    async def refuse(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        """Answers at once and then skips the body, as Node.js does."""
        await self.answer(x, 413, mark.encode())
        await self.body(x, mark)

    async def lines(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        await x.send_head([(":status", "200"), ("content-type", "application/json")])
        for i in range(size):
            await x.send(f'{{"{mark}": {i}}}\n'.encode())
            await self.lines_read[mark].acquire()
        await x.end()

    async def bulk(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        await x.send_head([(":status", "200"), ("content-type", "text/html")])
        if body := filled(mark, size):
            await x.send(body)
        await x.end()

    async def half(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        await x.send_head([(":status", "200"), *[("content-length", str(size))] * bool(size)])
        await x.send(mark.encode())
        await self.lines_read[mark].acquire()
        x.reset()

    async def socket(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        await x.send_head([(":status", "101"), ("connection", "upgrade"), ("upgrade", "websocket"), ("sec-websocket-accept", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")])
        while part := await x.read():
            await x.send(self.look(mark, part))

    async def chat(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        """A call of gRPC that echoes until its client ends it or says bye."""
        await x.send_head([(":status", "200"), ("content-type", "application/grpc")])
        while (part := self.look(mark, await x.read())) not in (b"", b"bye"):
            await x.send(part)
        await x.end([("grpc-status", "0"), ("grpc-message", mark)])
        if part:
            x.reset(NO_ERROR)

    async def deny(self, x: Exchange, _: Headers, mark: str, size: int) -> None:
        """A call of gRPC that ends with a status alone, after so many bytes."""
        while size > 0:
            size -= len(self.look(mark, await x.read())) or size
        await x.send_head([(":status", "200"), ("content-type", "application/grpc"), ("grpc-status", "3"), ("grpc-message", mark)], end=True)
        x.reset(NO_ERROR)

    async def verify(self, x: Exchange, head: Headers, *_: object) -> None:
        """The login service renews a session, and has a large page for other visitors."""
        mark = value(head, "x-mark")
        if "session_0" not in value(head, "cookie"):
            return await self.answer(x, 401, filled(mark, LOGIN_PAGE))
        await self.answer(x, 200, b"", *(("set-cookie", c) for c in session(mark)))


class Gate(Site):
    def look(self, mark: str, data: bytes) -> bytes:
        if len(set(MARK.findall(data))) > 1:
            self.faults.append(f"a question to the login service has several marks: {data[:200]!r}")
        return data


# ---- visitors ----

@dataclass
class Visit:
    """One request. Each of its public methods that takes no argument is a kind of them."""
    x: Exchange
    site: Site
    rng: random.Random
    mark: str
    host: str
    direct: bool

    async def ask(self, what: str, size: int, *headers: tuple[str, str], method: str = "GET", end: bool = True) -> None:
        await self.x.send_head([(":method", method), (":scheme", "https"), (":authority", self.host), (":path", f"/{what}/{self.mark}/{size}"),
                                ("x-mark", self.mark), *headers], end)

    async def gets(self, status: int, body: bytes) -> Headers:
        head, got = await self.x.head(), await read_all(self.x)
        got = zlib.decompress(got, 31) if value(head, "content-encoding") else got
        assert (value(head, ":status"), len(got), got[:60], got == body) == (str(status), len(body), body[:60], True)
        return head

    async def begin_upload(self, what: str, length: bool = True) -> bytes:
        body = filled(self.mark, self.rng.choice(SIZES[1:]))
        await self.ask(what, len(body), *[("content-length", str(len(body)))] * length, method="PUT", end=False)
        return body

    async def give_up(self, body: bytes) -> None:
        """Sends a part of the body, and ends the request in one of the ways that clients have."""
        if part := body[:self.rng.choice([0, len(body) // 2, len(body) - 1])]:
            await self.x.send(part)
        how = self.rng.choice(["end", "trailers", "reset"]) if isinstance(self.x, Stream) else "reset"
        if how == "reset":
            return self.x.reset()
        await self.x.end([("x-sum", "0")] if how == "trailers" else None)

    async def page(self) -> None:
        size = self.rng.choice(SIZES)
        await self.ask("page", size, ("accept-encoding", "gzip"), ("cookie", "; ".join(session(self.mark)[:self.rng.randint(1, 3)])))
        head = await self.gets(200, filled(self.mark, size))
        assert bool(value(head, "content-encoding")) == (self.host == "gzip.test" and not self.direct) or not size

    async def page_without_length(self) -> None:
        size = self.rng.choice(SIZES)
        await self.ask("bulk", size, ("accept-encoding", "gzip"))
        await self.gets(200, filled(self.mark, size))

    async def page_and_close(self) -> None:
        size = self.rng.choice(SIZES)
        await self.ask("last", size, ("accept-encoding", "gzip"))
        await self.gets(200, filled(self.mark, size))

    async def page_that_is_not_read(self) -> None:
        await self.ask("page", SIZES[-1])
        await self.x.head()
        self.x.reset()

    async def page_that_breaks_off(self) -> None:
        size = self.rng.choice([0, 1000])
        await self.ask("half", size)
        has_length = bool(value(await self.x.head(), "content-length"))
        assert await self.x.read() == self.mark.encode()
        self.site.lines_read[self.mark].release()
        seems_whole = HAPROXY_2 and isinstance(self.x, Stream) and not self.direct and has_length  # a client compares the length
        with contextlib.suppress(Broken):
            assert await self.x.read() == b"" and seems_whole
        self.x.reset()

    async def upload(self) -> None:
        body = await self.begin_upload("store", length=self.rng.random() < 0.7)
        await self.x.send(body)
        await self.x.end()
        await self.gets(201, f"{self.mark} {len(body)}".encode())

    async def upload_that_ends_early(self) -> None:
        await self.give_up(await self.begin_upload("store"))

    async def refused_upload_that_goes_on(self) -> None:
        body = await self.begin_upload("refuse")
        await self.gets(413, self.mark.encode())
        await self.x.send(body)
        await self.x.end()

    async def refused_upload_that_ends_early(self) -> None:
        body = await self.begin_upload("refuse")
        await self.gets(413, self.mark.encode())
        await self.give_up(body)

    async def length_without_a_body(self) -> None:
        await self.ask("refuse", 0, ("content-length", self.rng.choice(["100", str(2**32)])), method="PUT")
        with contextlib.suppress(Broken):
            await self.x.head()

    async def lines(self) -> None:
        def unpack(data: bytes) -> bytes:
            return gzip.decompress(data) if packed else data

        await self.ask("lines", 3, ("accept-encoding", "gzip"))
        packed, gzip = value(await self.x.head(), "content-encoding"), zlib.decompressobj(31)
        for i in range(3):
            line = b""
            while not line.endswith(b"\n"):
                line += unpack(await self.x.read())
            assert line == f'{{"{self.mark}": {i}}}\n'.encode()
            self.site.lines_read[self.mark].release()
        assert unpack(await read_all(self.x)) == b""

    async def echoes(self) -> None:
        for _ in range(self.rng.randint(1, 3)):
            await self.x.send(self.mark.encode())
            assert await self.x.read() == self.mark.encode()

    async def websocket(self) -> None:
        await self.ask("socket", 0, ("connection", "upgrade"), ("upgrade", "websocket"), ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="))
        assert value(await self.x.head(), ":status") == "101"
        await self.echoes()
        self.x.reset()

    async def offer_of_h2c(self) -> None:
        await self.ask("page", 100, ("connection", "Upgrade, HTTP2-Settings"), ("upgrade", "h2c"), ("http2-settings", "AAMAAABkAAQCAAAAAAIAAAAA"))
        await self.gets(200, filled(self.mark, 100))

    async def chat(self) -> None:
        await self.ask("chat", 0, ("content-type", "application/grpc"), ("te", "trailers"), method="POST", end=False)
        assert value(await self.x.head(), ":status") == "200"
        await self.echoes()

    async def status_of_call(self) -> None:
        assert (await self.x.read(), self.x.trailers) == (b"", [("grpc-status", "0"), ("grpc-message", self.mark)])

    async def call_that_the_client_ends(self) -> None:
        await self.chat()
        await self.x.end()
        await self.status_of_call()

    async def call_that_the_client_cancels(self) -> None:
        await self.chat()
        self.x.reset()

    async def call_that_the_server_ends(self) -> None:
        await self.chat()
        await self.x.send(b"bye")
        await self.status_of_call()
        with pytest.raises(Broken, match=f"code {NO_ERROR if self.direct else END_OF_CALL}"):
            await self.x.read()

    async def call_that_is_denied(self) -> None:
        await self.ask("deny", self.rng.choice([0, 16]), ("content-type", "application/grpc"), ("te", "trailers"), method="POST", end=False)
        sending = asyncio.create_task(self.x.send(filled(self.mark, self.rng.choice([32, 2000000]))))
        head = await self.x.head()
        assert isinstance(self.x, Stream) and self.x.ended and (value(head, "grpc-status"), value(head, "grpc-message")) == ("3", self.mark)
        sending.cancel()
        self.x.reset()

    async def login(self) -> None:
        self.host, size = "login.test", self.rng.choice(SIZES)
        await self.ask("page", size, ("cookie", "; ".join(session(self.mark))))
        head = await self.gets(200, filled(self.mark, size))
        assert self.direct or [v for k, v in head if k == "set-cookie"] == session(self.mark)

    async def login_page(self) -> None:
        self.host = "login.test"
        await self.ask("page", LOGIN_PAGE)
        await self.gets(200 if self.direct else 401, filled(self.mark, LOGIN_PAGE))

    async def form_without_login(self) -> None:
        self.host, began = "login.test", time.monotonic()
        await self.ask("page", LOGIN_PAGE, ("content-length", str(len(self.mark))), method="POST", end=False)
        await asyncio.sleep(0.02)
        assert isinstance(self.x, Stream) and (self.x.code is None or time.monotonic() - began > BODY_WAIT_S), "it is not cancelled"
        self.x.conn.frame(DATA, END_STREAM, self.x.number, self.mark.encode())
        await self.gets(200 if self.direct else 401, filled(self.mark, LOGIN_PAGE))


Kind = Callable[[Visit], Awaitable[None]]
BOTH: list[Kind] = [Visit.page, Visit.page_and_close, Visit.page_without_length, Visit.page_that_is_not_read, Visit.upload, Visit.upload_that_ends_early,
                    Visit.refused_upload_that_goes_on, Visit.refused_upload_that_ends_early, Visit.lines, Visit.login, Visit.login_page,
                    Visit.page_that_breaks_off]
KINDS = {"http/1.1": [*BOTH, Visit.websocket, Visit.offer_of_h2c],
         "h2": [*BOTH, Visit.length_without_a_body, Visit.call_that_the_client_ends, Visit.call_that_the_client_cancels, Visit.call_that_the_server_ends,
                Visit.call_that_is_denied, Visit.form_without_login]}


class Visitors:
    def __init__(self, p: Proxy, site: Site, direct: bool):
        self.p, self.site, self.direct = p, site, direct
        self.kept: dict[str, list[Http1 | Http2]] = {protocol: [] for protocol in KINDS}
        self.all: list[Http1 | Http2] = []
        self.done: Counter[str] = Counter()
        self.faults: list[str] = []

    async def connect(self, protocol: str, tls: bool) -> Http1 | Http2:
        s = self.p.machine.socket()
        s.bind((CLIENT, 0))
        s.connect((TASK, PORT) if self.direct else (NODE, 443 if tls else 80))
        tls &= not self.direct
        context = client_tls(protocol) if tls else None
        ends = await asyncio.open_connection(sock=s, ssl=context, server_hostname="web.test" if tls else None)
        self.all.append(Http2(*ends) if protocol == "h2" else Http1(*ends))
        return self.all[-1]

    async def visit(self, number: int, seed: int) -> None:
        rng = random.Random(f"{seed} {number}")
        protocol = rng.choice(list(KINDS))
        kind, kept = rng.choice(KINDS[protocol]), self.kept[protocol]
        host = rng.choice(["web.test", "web.test", "gzip.test", "h2c.test"])
        kept[:] = [c for c in kept if c.usable]
        c = rng.choice(kept) if kept and rng.random() < 0.8 else None
        what = f"{kind.__name__} by {protocol} for {host}, on a {'kept' if c else 'new'} connection"
        if isinstance(c, Http1):
            kept.remove(c)

        try:
            while True:
                fresh, c = not c, c or await self.connect(protocol, rng.random() < 0.5)
                x: Http1 | Stream = c if isinstance(c, Http1) else Stream(c)
                try:
                    await asyncio.wait_for(kind(Visit(x, self.site, rng, f"<mark{number}>", host, self.direct)), PATIENCE_S / 2)
                    break
                except Refused:
                    if isinstance(c, Http2) and c.usable:
                        raise
                    c = None  # its process has said GOAWAY
        except (AssertionError, Broken, TimeoutError) as e:
            self.faults.append(f"<mark{number}>, {what}: {e!r:.300}")
            return
        self.done[f"{kind.__name__} {protocol}"] += 1
        if fresh or isinstance(c, Http1):
            kept.append(c)


async def run(p: Proxy, seed: int, direct: bool) -> None:
    site, gate = Site(), Gate()
    with p.machine.entered():
        servers = [await asyncio.start_server(s.connected, address, PORT) for s, address in ((site, TASK), (gate, GATE))]
    visitors, numbers, reloading = Visitors(p, site, direct), iter(range(VISITS)), asyncio.Lock()

    async def one_after_another() -> None:
        for number in numbers:
            if not direct and number % (VISITS // RELOADS) == VISITS // RELOADS // 2:
                async with reloading:
                    assert await asyncio.to_thread(p.start) == ""
            await visitors.visit(number, seed)

    async def photos() -> None:
        _, uploads = await upload_at_once(visitors, PHOTO)
        assert await asyncio.wait_for(asyncio.gather(*uploads), PATIENCE_S) == ["201"] * len(uploads)

    await asyncio.gather(photos(), *(one_after_another() for _ in range(AT_ONCE)))
    for server in servers:
        server.close()
    for c in visitors.all:
        if not c.writer.is_closing():
            c.writer.transport.abort()
    assert not site.faults + gate.faults + visitors.faults, "\n".join([f"MESH_SEED={seed}", *site.faults, *gate.faults, *visitors.faults][:200])
    assert len(visitors.done) == sum(len(set(kinds)) for kinds in KINDS.values())
    assert site.connections < site.requests * 0.8, "the proxy uses connections again"


async def upload_at_once(visitors: Visitors, size: int) -> tuple[Http2, list["asyncio.Task[str]"]]:
    """Twice as many uploads as the task has threads, in turns on one connection as a browser sends them. Each gives its status."""
    async def upload(v: Visit) -> str:
        await v.ask("queue", size, ("content-length", str(size)), method="PUT", end=False)
        sending = asyncio.create_task(send(v.x))
        try:
            status = value(await v.x.head(), ":status")
            assert status != "201" or await read_all(v.x) == f"{v.mark} {size}".encode()
            return status
        finally:
            sending.cancel()

    async def send(x: Exchange) -> None:
        for _ in range(size // 100000):
            await x.send(bytes(100000))
            await asyncio.sleep(0)
        await x.end()

    c = await visitors.connect("h2", tls=True)
    assert isinstance(c, Http2)
    return c, [asyncio.create_task(upload(Visit(Stream(c), visitors.site, random.Random(), "<mark0>", "web.test", visitors.direct))) for _ in range(2 * THREADS)]


async def run_videos(p: Proxy, leaves: bool) -> None:
    def sockets() -> str:
        with p.machine.entered():
            return subprocess.check_output(["ss", "-tn"], text=True)

    site = Site()
    with p.machine.entered():
        server = await asyncio.start_server(site.connected, TASK, PORT)
    visitors = Visitors(p, site, False)
    c, uploads = await upload_at_once(visitors, VIDEO)
    if leaves:
        before, now = "", ""
        while now != before or not re.search(r"^ESTAB +0 +\d{8} ", now, re.M):  # until the buffer for a task is full, and nothing moves
            await asyncio.sleep(0.2)
            before, now = now, await asyncio.to_thread(sockets)
        c.writer.transport.abort()
        await asyncio.gather(*uploads, return_exceptions=True)
    else:
        assert await asyncio.gather(*uploads) == ["201"] * THREADS + ["503"] * THREADS
    for _ in range(THREADS):
        await site.threads["<mark0>"].acquire()
    server.close()


def serve(p: Proxy, *tasks: tuple[str, str]) -> None:
    p.tasks += [SimpleNamespace(service=name, name=name, address=address, state="serving", node="here", kill=lambda: None) for name, address in tasks]
    p.certify("web.test")
    p.apply()


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    proxy = Proxy(network.machine("door"), tmp_path)
    yield proxy
    proxy.close()


@pytest.mark.parametrize("way", ["port", "door"])
def test_no_request_meets_another(p: Proxy, way: str) -> None:
    login = {"auth.forward": f"http://gate:{PORT}/verify/-/0", "auth.forward.cookies": "session_0,session_1,session_2"}
    routes: list[tuple[str, dict[str, Any], dict[str, str]]] = [("web", {}, {}), ("h2c", {"protocol": "h2c"}, {}), ("gzip", {}, {"compress": "true"}),
                                                                ("login", {"auth": target("gate")}, login)]
    for name, fields, options in routes:
        p.route(name, f"{name}.test", tasks=0, targets=[target("web")], **fields)
        if options:
            p.routes[name]["routes"] = [{**p.routes[name], "options": options}]
    serve(p, ("web", TASK), ("gate", GATE))
    asyncio.run(run(p, int(os.environ.get("MESH_SEED", 1)), way == "port"))
    assert p.warnings() == [] and "runtime error" not in p.errors()


@pytest.mark.parametrize("visitor", ["leaves", pytest.param("stays", marks=pytest.mark.long)])
def test_uploads_that_block_their_connection_free_the_task(p: Proxy, visitor: str) -> None:
    p.route("web", "web.test", tasks=0)
    serve(p, ("web", TASK))
    asyncio.run(asyncio.wait_for(run_videos(p, visitor == "leaves"), PATIENCE_S))
    assert p.warnings() == [] and "runtime error" not in p.errors()
