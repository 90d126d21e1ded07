# SPDX-License-Identifier: GPL-2.0-or-later
"""Handshakes with clients and with tasks, and time limits, on a real HAProxy. support/bare_proxy.py has the picture;
the last tests have a whole cluster."""
import asyncio
import contextlib
import socketserver
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from bare_proxy import CLIENT, NODE, PORT, TCP_WMEM, Client, Proxy, Reply, Task, client_tls, id_of
from door import Door
from http_wire import Http2, Stream, value
from machines import Network
from meshlab import IMAGE, run, wait_for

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
    outer, fields = p.routes[service], {"paths", "authority", "roots", "earlier", "checks", "protocol", "port"}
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


def task_with_tls(p: Proxy, host: str) -> tuple[Task, dict[str, str]]:
    """A task of web with a new certificate, and a route that trusts it."""
    p.certify(host)
    pem = p.certs.pop(host)
    (p.dir / "task.pem").write_text(pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(p.dir / "task.pem")
    return p.task("web", context), {"backend.tls": "verify", "backend.tls.root": "root", "roots": pem[:pem.index("-----BEGIN PRIVATE")]}


def earlier(t: Task, route: dict[str, str]) -> dict[str, Any]:
    return {"tasks": [id_of(t.name)], "roots": route.get("roots"), "options": {k: v for k, v in route.items() if k != "roots"}}


def test_each_task_is_called_in_its_own_way(p: Proxy) -> None:
    def answering() -> set[str | int]:
        return {p.ask("web.test").by for _ in range(6)}

    plain, = p.route("web", "web.test")
    (first, old), (second, new) = task_with_tls(p, "web.test"), task_with_tls(p, "web.test")
    serve(p, "web", "web.test", {**new, "earlier": [earlier(plain, {}), earlier(first, old)]})
    p.apply()
    assert answering() == {"web.1", "web.2", "web.3"}

    second.state = "gone"
    serve(p, "web", "web.test", {"protocol": "h2c", "port": PORT + 1, "earlier": [earlier(plain, {}), earlier(first, {k: v for k, v in old.items() if k != "roots"})]})
    p.apply()
    assert answering() == {"web.1"} and first.requests == 2, "a task whose roots are gone is not called without them"

    p.route("web", "web.test", tasks=0, earlier=[earlier(first, old)])
    p.apply()
    assert answering() == {"web.1", "web.2"}


class Settings(socketserver.BaseRequestHandler):
    """Begins like a server of HTTP/2."""

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            self.request.recv(100)
            self.request.sendall(bytes.fromhex("000000040000000000"))
            self.request.recv(100)


def test_handshakes_with_new_tasks(p: Proxy) -> None:
    def passed() -> set[str]:
        """The tasks that pass, once each check has ended."""
        def results() -> list[list[str]]:
            rows = [line.split() for line in p.runtime("show servers state").splitlines() if " check-" in line]
            return rows if all(row[11] != "0" for row in rows if row[6] == "0") else []

        return {t.name for t in p.tasks for row in wait_for(results) if row[3].startswith(id_of(t.name)) and (row[6], row[11]) == ("0", "3")}

    plain, = p.route("web", "web.test")
    (misnamed, other), (right, route), _ = task_with_tls(p, "other.test"), task_with_tls(p, "web.test"), task_with_tls(p, "web.test")
    route["roots"] += other["roots"]
    checks = [{"task": id_of(t.name), "port": PORT} for t in p.tasks]
    serve(p, "web", "web.test", route)
    p.apply()
    serve(p, "web", "web.test", {**route, "checks": checks})
    assert p.apply() == 0
    p.follow(f"checked {id_of(right.name)} {PORT}")
    assert passed() == {right.name}
    serve(p, "web", "web.test", {**route, "backend.tls.name": "other.test", "checks": checks})
    p.apply()
    assert passed() == {misnamed.name} and not any(t.requests for t in p.tasks)

    h2 = p.task("web")
    h2.RequestHandlerClass = Settings
    serve(p, "web", "web.test", {"protocol": "h2c", "checks": [{"task": id_of(t.name), "port": PORT} for t in (plain, h2)]})
    p.apply()
    p.follow(f"checked {id_of(h2.name)} {PORT}")
    assert passed() == {h2.name}


def test_an_update_goes_on_after_the_handshake(door: Door) -> None:
    lab = door.lab
    script = r"printf '\0\0\0\4\0\0\0\0\0' >/tmp/settings; exec nc -ll -p 8000 -e sh -c 'cat /tmp/settings; cat >/dev/null'"
    lab.create("--name", "calls", "--stop-signal", "KILL", "--update-monitor", "1s", "-l", "mesh.http.host=calls.test", "-l", "mesh.http.protocol=h2c",
               IMAGE, "sh", "-c", script)
    pids = [wait_for(lambda k=k: door.pid(k)) for k in lab.nodes]
    lab.meshctl(1, "service", "update", "--force", "calls")
    assert any(" check-" in door.runtime(k, "show servers state") for k in lab.nodes)
    assert run("nsenter", "-t", str(pids[0]), "-n", "cat", "/proc/sys/net/ipv4/tcp_wmem").stdout.split() == TCP_WMEM.split()
    lab.meshctl(1, "service", "rm", "calls")


def test_why_names_an_authority_without_a_root(door: Door, tmp_path: Path) -> None:
    lab, root, middle = door.lab, tmp_path / "root", tmp_path / "middle"
    run("openssl", "req", "-x509", *KEY, "-keyout", f"{root}.key", "-out", f"{root}.pem", "-subj", "/CN=root")
    run("openssl", "req", "-x509", *KEY, "-keyout", f"{middle}.key", "-out", f"{middle}.pem", "-subj", "/CN=middle", "-CA", f"{root}.pem", "-CAkey", f"{root}.key")
    for path in root, middle:
        lab.meshctl(1, "secret", "create", path.name, f"{path}.pem")

    def why_after(*labels: str) -> str:
        lab.meshctl(1, "service", "update", "-d", *(f"--label-add=mesh.http.{label}" for label in labels), "devices")
        return str(lab.meshctl(1, "why", "devices", rc=None).stdout)

    lab.create("--name", "devices", "-l", "mesh.http.host=devices.test", "-l", "mesh.http.issuer=cluster", IMAGE)
    said = why_after("auth.client=middle")
    assert "can verify no client of devices.test" in said and "secret middle: it has no root" in said
    assert "can verify no" not in why_after("auth.client=middle,root")
    assert "can verify no task of devices.test" in why_after("backend.tls=verify", "backend.tls.root=middle")
