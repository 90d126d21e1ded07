# SPDX-License-Identifier: GPL-2.0-or-later
"""What a client gets when a task has read its request and does not answer. support/bare_proxy.py has the picture.

Clients repeat a request after REFUSED_STREAM, and when a kept connection closes. So each request here is the second of its connection.
"""
import asyncio
import contextlib
import itertools
import os
import socket
import struct
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from bare_proxy import NODE, PATIENCE_S, PORT, Proxy, haproxy_version, target
from http_wire import NO_ERROR, PREFACE, REFUSED_STREAM, Broken, Http1, Http2, Refused, Stream, read_all, value
from machines import Network
from meshlab import wait_for

TASK = "10.0.0.2"
UPLOAD_BYTES = 1100000  # The proxy watches an upload of this size.
REQUESTS = [("GET", ""), ("PATCH", ""), ("POST", ""), ("POST", "?open"), ("POST", "?upload")]
INVALID = {
    "/length": b"HTTP/1.1 200 OK\r\nContent-Length: none\r\n\r\n",
    "/greeting": b"SSH-2.0-OpenSSH_9.2\r\n",
    "/huge": b"HTTP/1.1 200 OK\r\nCookie: " + b"x" * 100000 + b"\r\n\r\n",
}
Version = type[Http1] | type[Http2]
VERSIONS: list[Version] = [Http1, Http2]


class Site:
    """A task of both versions of HTTP. The path says how a request ends. With "?open" the client does not end its body, and "?upload" has a large one."""

    def __init__(self) -> None:
        self.unanswered = 0
        self.handlers: list[asyncio.Task[None]] = []

    async def handle(self, x: Http1 | Stream, writer: asyncio.StreamWriter) -> None:
        path, _, query = value(await x.head(), ":path").partition("?")
        await (x.read() if query == "open" else read_all(x))
        if path == "/":
            await x.send_head([(":status", "204")], end=True)
            return

        self.unanswered += 1
        if path.startswith("/late/"):
            await asyncio.sleep(0.7)
            path = path.removeprefix("/late")
        if path == "/reset":
            writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if path == "/hints":
            await x.send_head([(":status", "103")])
        if path in ("/close", "/reset", "/hints"):
            writer.close()
        elif path == "/cancel":
            x.reset()
        elif path in INVALID and isinstance(x, Http1):
            writer.write(INVALID[path])
        elif path == "/length":
            await x.send_head([(":status", "200"), ("content-length", "none")])
        elif path == "/early":
            await x.send_head([(":status", "403")], end=True)
            x.reset(NO_ERROR)
        elif path == "/headless":
            await x.send_head([("server", "none")], end=True)
        elif path == "/refuse":
            x.reset(REFUSED_STREAM)

    async def connected(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(Broken, EOFError, OSError, asyncio.CancelledError):
            begin = await reader.readexactly(len(PREFACE))
            if begin == PREFACE:
                await Http2(reader, writer, lambda s: self.handlers.append(asyncio.create_task(self.handle(s, writer)))).reading
                return
            x = Http1(reader, writer, begin)
            while True:
                await self.handle(x, writer)


async def ask(c: Http1 | Http2, method: str, host: str, path: str) -> str:
    x: Http1 | Stream = c if isinstance(c, Http1) else Stream(c)
    upload = path.endswith("?upload")
    length = [("content-length", str(UPLOAD_BYTES))] if upload else []
    await x.send_head([(":method", method), (":scheme", "http"), (":authority", host), (":path", path), *length], end=method != "POST")
    if method == "POST":
        await x.send(bytes(UPLOAD_BYTES) if upload else b"pay")
        if not path.endswith("?open"):
            await x.end()
    while (status := value(await x.head(), ":status")) == "103":
        pass
    return status


def outcome(p: Proxy, version: Version, method: str, host: str, path: str, reload: bool = False) -> tuple[str, int]:
    """The status, and how often the task has read the request."""
    async def run() -> tuple[str, int]:
        site, s = Site(), p.machine.socket()
        with p.machine.entered():
            server = await asyncio.start_server(site.connected, TASK, PORT)
        s.connect((NODE, 80))
        c = version(*await asyncio.open_connection(sock=s))
        with contextlib.closing(server), contextlib.closing(c.writer):
            assert await ask(c, "GET", "h2c.test" if host == "h2c.test" else "web.test", "/") == "204"
            if reload:
                assert p.start() == ""
            return await ask(c, method, host, path), site.unanswered

    return asyncio.run(asyncio.wait_for(run(), PATIENCE_S))


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    proxy = Proxy(network.machine("door"), tmp_path)
    proxy.route("web", "web.test", tasks=0)
    proxy.route("h2c", "h2c.test", tasks=0, targets=[target("web")], protocol="h2c")
    proxy.route("hasty", "hasty.test", tasks=0, targets=[target("web")])
    proxy.routes["hasty"]["routes"] = [{**proxy.routes["hasty"], "options": {"timeout": "1s"}}]
    proxy.route("zip", "zip.test", tasks=0, targets=[target("web")])
    proxy.routes["zip"]["routes"] = [{**proxy.routes["zip"], "options": {"compress": "true"}}]
    proxy.tasks.append(SimpleNamespace(service="web", name="web", address=TASK, state="serving", node="here", kill=lambda: None))
    proxy.apply()
    yield proxy
    proxy.close()


def test_a_request_that_a_task_has_read_gets_a_status(p: Proxy) -> None:
    cases = list(itertools.product(VERSIONS, ["POST", "PATCH"], ["web.test", "h2c.test"], ["/close", "/reset", "/cancel"]))
    for case in cases:
        assert outcome(p, *case) == ("502", 1), case
    wait_for(lambda: sum(line[0] == "502" for line in p.requests()) == len(cases), what="a line for each")

    assert outcome(p, Http1, "GET", "web.test", "/close")[0] == "502"
    assert outcome(p, Http2, "POST", "hasty.test", "/hang") == ("504", 1)
    assert p.warnings() == [] and "Lua" not in p.errors()
    assert outcome(p, Http1, "POST", "web.test", "/close", reload=True) == ("502", 1)


def test_a_refusal_by_the_task_is_passed_on_where_haproxy_shows_it(p: Proxy) -> None:
    if haproxy_version() < (3, 0):
        assert outcome(p, Http2, "POST", "h2c.test", "/refuse") == ("502", 1)
        return
    with pytest.raises(Refused):
        outcome(p, Http2, "POST", "h2c.test", "/refuse")


def test_a_request_without_an_answer_ends_on_a_route_that_compresses(p: Proxy) -> None:
    assert outcome(p, Http2, "POST", "zip.test", "/close") == ("502", 1)
    wait_for(lambda: "fe=http" not in p.runtime("show sess"), what="the request to end")


@pytest.mark.parametrize("host", ["web.test", "zip.test", "h2c.test"])
def test_an_invalid_answer_gets_a_status(p: Proxy, host: str) -> None:
    paths = ["/length", "/headless"] if host == "h2c.test" else list(INVALID)
    for version, (method, query), path in itertools.product(VERSIONS, REQUESTS, paths):
        assert outcome(p, version, method, host, path + query) == ("502", 1), (version, method, path + query)

    wait_for(lambda: "fe=http" not in p.runtime("show sess"), what="the requests to end")
    assert "Lua" not in p.errors()


def test_every_wait_ends_at_the_time_limit_of_its_route(p: Proxy) -> None:
    p.routes["hasty"]["routes"][0]["options"]["compress"] = "true"
    p.apply()
    for method, query in REQUESTS:
        if query == "?open" and haproxy_version() >= (2, 8):  # The task's limit begins with the request's end.
            continue
        assert outcome(p, Http2, method, "hasty.test", "/hang" + query) == ("504", 1), (method, query)
    assert "Lua" not in p.errors()


def test_a_polled_upload_gets_a_status(p: Proxy) -> None:
    """The task takes longer than a poll of the upload."""
    for path in "/late/close?upload", "/late/length?upload":
        assert outcome(p, Http2, "POST", "web.test", path) == ("502", 1), path


@pytest.mark.parametrize("options", [{}, {"match.method": "GET,POST", "compress": "true"}], ids=["plain", "options"])
def test_an_open_stream_gets_a_status(p: Proxy, options: dict[str, str]) -> None:
    if options:
        p.routes["h2c"]["routes"] = [{**p.routes["h2c"], "options": options}]
        p.apply()

    for version, path in itertools.product(VERSIONS, ["/close?open", "/reset?open", "/cancel?open"]):
        assert outcome(p, version, "POST", "h2c.test", path) == ("502", 1), (version, path)
    assert outcome(p, Http2, "POST", "h2c.test", "/early?open") == ("403", 1)
    if haproxy_version() < (2, 8):
        assert outcome(p, Http2, "POST", "h2c.test", "/hints?open") == ("502", 1)

    wait_for(lambda: "fe=http" not in p.runtime("show sess"), what="the requests to end")
    assert "Lua" not in p.errors()


def test_a_burst_keeps_to_the_streams_that_every_task_takes(p: Proxy) -> None:
    """The task is too busy to name its limit before the burst has come. It would refuse the streams above it."""
    burst, usual_limit = 300, 100

    async def run() -> None:
        accepted, awake = asyncio.Event(), asyncio.Event()
        connections: list[Http2] = []

        async def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await reader.readexactly(len(PREFACE))
            accepted.set()
            await awake.wait()
            connections.append(Http2(reader, writer, lambda _: None))

        async def until(condition: Callable[[], bool], what: str) -> None:
            await asyncio.to_thread(wait_for, condition, what=what)

        s = p.machine.socket()
        with p.machine.entered():
            server = await asyncio.start_server(connected, TASK, PORT, backlog=burst)
        s.connect((NODE, 80))
        c = Http2(*await asyncio.open_connection(sock=s))
        with contextlib.closing(server), contextlib.closing(c.writer):
            for _ in range(burst):
                await Stream(c).send_head([(":method", "POST"), (":scheme", "http"), (":authority", "h2c.test"), (":path", "/")], end=True)
                await accepted.wait()
            await until(lambda: p.runtime("show sess").count("fe=http") == burst, "the burst to wait in the proxy")

            awake.set()
            await until(lambda: sum(len(x.streams) for x in connections) == burst, "the burst to reach the task")
            assert max(len(x.streams) for x in connections) <= usual_limit

    asyncio.run(run())


def download(p: Proxy, host: str, ending: str, size: int, reload: bool = False) -> bool:
    """Does an answer without a length look whole to a client of HTTP/2? Before "reset" and "leave", the client stops reading."""
    async def run() -> bool:
        begun, sent = asyncio.Event(), asyncio.Event()
        stalls, logged = ending in ("reset", "leave"), len(p.requests())

        class Export(Site):
            async def handle(self, x: Http1 | Stream, writer: asyncio.StreamWriter) -> None:
                if value(await x.head(), ":path") == "/":
                    await x.send_head([(":status", "204")], end=True)
                    return
                await x.send_head([(":status", "200"), ("content-type", "text/csv")])
                await x.send(b"x" * 4000)
                await begun.wait()
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(x.send(os.urandom(size)), 0.3 if stalls else PATIENCE_S)
                if ending == "end":
                    await x.end()
                if ending == "reset":
                    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    writer.transport.abort()
                if ending == "close":
                    writer.close()
                sent.set()
                await asyncio.Event().wait()

        s = p.machine.socket()
        with p.machine.entered():
            server = await asyncio.start_server(Export().connected, TASK, PORT)
        s.connect((NODE, 80))
        c = Http2(*await asyncio.open_connection(sock=s))
        with contextlib.closing(server), contextlib.closing(c.writer):
            if reload:
                assert await ask(c, "GET", host, "/") == "204" and p.start() == ""
            x = Stream(c)
            await x.send_head([(":method", "GET"), (":scheme", "http"), (":authority", host), (":path", "/export"), ("accept-encoding", "gzip")], end=True)
            assert value(await x.head(), ":status") == "200"
            begun.set()
            if stalls:
                assert isinstance(c.writer.transport, asyncio.Transport)
                c.writer.transport.pause_reading()
                await sent.wait()
                if ending == "leave":
                    # The task's connection ends with this function, and the proxy must not see that before the reset.
                    x.reset()
                    await asyncio.to_thread(wait_for, lambda: len(p.requests()) > logged, what="the request's line")
                    return False
                c.writer.transport.resume_reading()
            try:
                body = await read_all(x)
            except Broken:
                return False
            assert ending != "end" or host == "zip.test" or len(body) == 4000 + size
            return True

    return asyncio.run(asyncio.wait_for(run(), PATIENCE_S))


@pytest.mark.parametrize("host", ["web.test", "zip.test", "h2c.test"])
def test_an_answer_that_breaks_off_fails(p: Proxy, host: str) -> None:
    for ending, size in ("end", 10), ("end", 3000000), ("close", 10), ("close", 3000000), ("reset", 10), ("reset", 20000000):
        assert download(p, host, ending, size) == (ending == "end"), (ending, size)
    wait_for(lambda: "fe=http" not in p.runtime("show sess"), what="the requests to end")
    assert "Lua" not in p.errors() and p.warnings() == []
    assert not download(p, host, "close", 10, reload=True)


def test_the_line_of_a_broken_answer_has_its_status_and_blames_the_task(p: Proxy) -> None:
    rows = ("web.test", "close", 10), ("web.test", "leave", 10), ("hasty.test", "hang", 10), ("web.test", "leave", 20000000)
    for lines, (host, ending, size) in enumerate(rows, 1):
        assert not download(p, host, ending, size)
        wait_for(lambda: len(p.requests()) == lines, what="its line")
    assert [line[0] for line in p.requests()] == ["200"] * 4
    if haproxy_version() < (2, 8):
        states = [line[6].split("!")[1][:2] for line in p.requests()]
        assert sum(state in ("SD", "sD", "LH") for state in states) == 2, states


HINTS = b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\nContent-Type: text/csv\r\n"
# A row has the part of an answer that follows the hints in one packet, its rest, and the body. None stands for one that breaks off.
HINTED: list[tuple[bytes, bytes | None, bytes | None]] = [
    (b"Content-Length: 2\r\n\r\na", b"b", b"ab"),
    (b"Content-Length: 2\r\n\r\nab", b"", b"ab"),
    (b"Content-Length: 0\r\n\r\n", b"", b""),
    (b"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n", b"1\r\nb\r\n0\r\n\r\n", b"ab"),
    (b"Transfer-Encoding: chunked\r\n\r\n", b"2\r\nab\r\n0\r\n\r\n", b"ab"),
    (b"Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n", b"", b"ab"),
    (b"Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n", b"", b""),
    (b"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n", None, None),
    (b"Connection: close\r\n\r\na", b"b", b"ab"),
]


def hinted_body(p: Proxy, version: Version, host: str, first: bytes, rest: bytes | None) -> bytes | None:
    """The body that a client gets, or None if it fails. The task sends the rest when the client has the head."""
    async def run() -> bytes | None:
        has_head = asyncio.Event()

        async def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            with contextlib.closing(writer), contextlib.suppress(asyncio.CancelledError):
                await reader.readuntil(b"\r\n\r\n")
                writer.write(HINTS + first)
                await has_head.wait()
                writer.write(rest or b"")

        s = p.machine.socket()
        with p.machine.entered():
            server = await asyncio.start_server(connected, TASK, PORT)
        s.connect((NODE, 80))
        c = version(*await asyncio.open_connection(sock=s))
        with contextlib.closing(server), contextlib.closing(c.writer):
            x: Http1 | Stream = c if isinstance(c, Http1) else Stream(c)
            await x.send_head([(":method", "GET"), (":scheme", "http"), (":authority", host), (":path", "/")], end=True)
            assert [value(await x.head(), ":status") for _ in range(2)] == ["103", "200"]
            has_head.set()
            if isinstance(x, Http1):
                x.tunnel = first.startswith(b"Connection: close")  # Such a body ends with its connection.
            try:
                return await read_all(x)
            except Broken:
                return None

    return asyncio.run(asyncio.wait_for(run(), PATIENCE_S))


@pytest.mark.parametrize("version", VERSIONS)
def test_an_answer_that_follows_hints_at_once_stays_whole(p: Proxy, version: Version) -> None:
    for host, (first, rest, body) in itertools.product(["web.test", "zip.test"], HINTED):
        assert hinted_body(p, version, host, first, rest) == body, (host, first)
    assert "Lua" not in p.errors() and p.warnings() == []
