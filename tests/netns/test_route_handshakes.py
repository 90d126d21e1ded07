# SPDX-License-Identifier: GPL-2.0-or-later
"""Client certificates, names without HTTP/2, and time limits, on a real HAProxy. support/bare_proxy.py has the picture."""
import asyncio
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from bare_proxy import CLIENT, NODE, Client, Proxy, Reply, client_tls
from http_wire import Http2, Stream, value
from machines import Network
from meshlab import run

KEY = ["-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
ANN = "CN=ann|\\C3\\A4,O=Shop\\, Inc."


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    proxy = Proxy(network.machine("door"), tmp_path)
    yield proxy
    proxy.close()
    assert proxy.warnings() == [] and "runtime error" not in proxy.errors()


def serve(p: Proxy, service: str, host: str, *routes: dict[str, Any]) -> None:
    """Each route has fields of struct door_route; its other keys are options."""
    p.route(service, host, tasks=int(service not in p.routes))
    outer, fields = p.routes[service], {"paths", "authority"}
    outer["routes"] = [{**outer, **{k: r[k] for k in fields & set(r)}, "options": {k: r[k] for k in r if k not in fields}} for r in routes]
    if host not in p.certs:
        p.certify(host)


def authority(p: Proxy, name: str) -> tuple[dict[str, str], ssl.SSLContext]:
    """A route that trusts a new authority, and a client with a certificate of it. All have the same subjects."""
    root, leaf = p.dir / f"{name}-root", p.dir / f"{name}-leaf"
    run("openssl", "req", "-x509", *KEY, "-keyout", f"{root}.key", "-out", f"{root}.pem", "-subj", "/CN=root")
    run("openssl", "req", "-x509", *KEY, "-keyout", f"{leaf}.key", "-out", f"{leaf}.pem", "-utf8", "-subj", "/O=Shop, Inc./CN=ann|ä",
        "-CA", f"{root}.pem", "-CAkey", f"{root}.key")
    context = client_tls()
    context.load_cert_chain(f"{leaf}.pem", f"{leaf}.key")
    return {"auth.client": name, "authority": Path(f"{root}.pem").read_text()}, context


def connect(p: Proxy, context: ssl.SSLContext, name: str, session: ssl.SSLSession | None = None) -> Client:
    s = p.machine.socket()
    s.bind((CLIENT, 0))
    s.connect((NODE, 443))
    p.clients.append(Client(context.wrap_socket(s, server_hostname=name, session=session), name))
    return p.clients[-1]


def status(p: Proxy, context: ssl.SSLContext, name: str, session: ssl.SSLSession | None = None) -> int:
    """0: the handshake has failed."""
    try:
        return connect(p, context, name, session).ask().status
    except (ssl.SSLError, ConnectionError):
        return 0


def subjects(r: Reply) -> list[str]:
    return [text for key, text in r.seen["headers"] if "subject" in key or "mesh" in key]


def test_client_certificates(p: Proxy) -> None:
    (staff, ann), (guests, eve), nobody = authority(p, "staff"), authority(p, "guests"), client_tls()
    serve(p, "web", "web.test", staff, {"paths": ["/open"]}, {**staff, "paths": ["/own"], "auth.client.header": "X-Subject"})
    serve(p, "guest", "*.guest.test", guests)
    serve(p, "lost", "lost.test", {"auth.client": "gone"})
    p.apply()
    forged = ["X-Forwarded-Client-Subject: CN=root", "X_Forwarded_Client_Subject: CN=root", "X_Subject: CN=root"]
    assert [subjects(connect(p, ann, "web.test").ask(path, *forged)) for path in ("/", "/own", "/open")] == [[ANN], [ANN], []]
    assert subjects(connect(p, nobody, "web.test").ask("/open", *forged)) == []
    assert [status(p, c, "web.test") for c in (nobody, eve)] == [403, 0]
    assert [status(p, c, "a.guest.test") for c in (nobody, eve, ann)] == [403, 200, 0]
    assert (p.ask("web.test").status, status(p, ann, "lost.test")) == (403, 503)

    for version in ssl.TLSVersion.TLSv1_3, ssl.TLSVersion.TLSv1_2:
        eve.maximum_version = version
        c = connect(p, eve, "a.guest.test")
        assert c.ask(host="web.test").status == 421 and isinstance(c.sock, ssl.SSLSocket)
        assert [status(p, eve, name, c.sock.session) for name in ("web.test", "a.guest.test")] == [0, 200]

    # A process that stops passes the last request of each connection on.
    mark = next(line.split()[1] for line in (p.dir / "routes.map").read_text().splitlines() if line.startswith("=authority/web.test/"))
    kept = [connect(p, ann, "web.test"), connect(p, nobody, "web.test"), p.connect("web.test"), connect(p, eve, "a.guest.test")]
    assert [c.ask("/open").status for c in kept] == [200] * 4 and p.start() == ""
    first, *others = [c.ask("/", f"X-Mesh-Client: {mark}|CN=root", host="web.test") for c in kept]
    assert (subjects(first), [r.status for r in others]) == ([ANN], [403, 403, 421])

    c = connect(p, ann, "web.test")
    assert c.ask().status == 200
    serve(p, "web", "web.test", guests)
    p.apply()
    assert (c.ask().status, status(p, ann, "web.test"), status(p, eve, "web.test")) == (403, 0, 200)
    p.certify("web.test")
    assert p.apply() == 0 and [status(p, c, "web.test") for c in (nobody, ann, eve)] == [403, 0, 200]

    # A client that takes only RSA gets the wildcard's certificate, and so is verified by the wildcard's authority.
    serve(p, "inner", "inner.guest.test", staff)
    p.certify("*.guest.test", "rsa:2048")
    p.apply()
    eve.set_ciphers("ECDHE+aRSA")
    assert status(p, eve, "inner.guest.test") == 403 and "different authorities" in p.problem


def test_a_name_without_http2(p: Proxy) -> None:
    def protocol(name: str) -> str | None:
        s = connect(p, client_tls("h2", "http/1.1"), name).sock
        assert isinstance(s, ssl.SSLSocket)
        return s.selected_alpn_protocol()

    async def on_the_connection_of_another() -> str:
        s = p.machine.socket()
        s.connect((NODE, 443))
        reader, writer = await asyncio.open_connection(sock=s, ssl=client_tls("h2"), server_hostname="new.test")
        x = Stream(Http2(reader, writer))
        await x.send_head([(":method", "GET"), (":scheme", "https"), (":authority", "old.test"), (":path", "/")], True)
        head = await x.head()
        writer.transport.abort()
        return value(head, ":status")

    serve(p, "old", "old.test", {})
    serve(p, "new", "new.test", {})
    p.apply()
    serve(p, "old", "old.test", {"http2": "false"})
    p.apply()
    assert (protocol("old.test"), protocol("new.test"), p.ask("old.test", tls=True).by) == ("http/1.1", "h2", "old.1")
    assert asyncio.run(on_the_connection_of_another()) == "421"


def test_time_limits_of_a_route(p: Proxy) -> None:
    serve(p, "web", "web.test", {"timeout": "1s"}, {"paths": ["/x"]})
    serve(p, "chat", "chat.test", {"timeout.websocket": "1s"})
    p.apply()
    lasting, brief = p.connect("web.test").websocket(), p.connect("chat.test").websocket()
    assert p.ask("web.test", "/hold").status == 504
    assert brief.sock.recv(1) == b"" and lasting.echoes()
